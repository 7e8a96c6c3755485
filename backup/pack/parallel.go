package pack

import (
	"context"

	"golang.org/x/sync/errgroup"

	"ha/internal/contain"
)

// InParallel calls do for all items, Workers at a time, and stops at the first error.
func InParallel[T any](ctx context.Context, items []T, do func(context.Context, T) error) error {
	g, running := errgroup.WithContext(ctx)
	g.SetLimit(Workers)
	for _, item := range items {
		if running.Err() == nil {
			g.Go(contain.Err(ctx, func() error { return do(running, item) }))
		}
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}
