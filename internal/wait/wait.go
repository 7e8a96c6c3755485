// Package wait waits, and no longer than somebody wants it.
package wait

import (
	"context"
	"time"
)

// For waits for d. The error is that of a ctx that ended first.
func For(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-t.C:
		return nil
	}
}

// Every calls f again and again with d between, until the function that it returns is called,
// which waits for a call that is under way.
func Every(d time.Duration, f func()) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for For(ctx, d) == nil {
			f()
		}
	}()
	return func() { cancel(); <-done }
}
