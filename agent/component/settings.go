package component

import (
	"cmp"
	"context"
	"reflect"
	"sync"

	"ha/config"
	"ha/internal/contain"
)

// effective is the configuration with the cluster-wide settings.
type effective struct {
	mu      sync.Mutex
	config  *config.Config
	changed chan struct{}
}

// Effective returns the host's configuration with the cluster's values for [http] and [notify], and a channel that is
// closed when it may have changed.
func (e *Env) Effective() (*config.Config, <-chan struct{}) {
	e.effective.mu.Lock()
	defer e.effective.mu.Unlock()
	if e.effective.changed == nil {
		e.effective.changed = make(chan struct{})
	}
	return cmp.Or(e.effective.config, e.Config), e.effective.changed
}

// SetEffective replaces the result of [Env.Effective].
func (e *Env) SetEffective(c *config.Config) {
	e.effective.mu.Lock()
	defer e.effective.mu.Unlock()
	if e.effective.changed != nil {
		close(e.effective.changed)
	}
	e.effective.config, e.effective.changed = c, nil
}

// RunWith calls run with a part of the effective configuration until ctx ends. When that part changes, it cancels the
// call, waits for it, and makes another.
func RunWith[T any](ctx context.Context, e *Env, part func(*config.Config) T, run func(context.Context, T)) {
	for ctx.Err() == nil {
		c, changed := e.Effective()
		used := part(c)
		running, cancel := context.WithCancel(ctx)
		var wg sync.WaitGroup
		wg.Go(contain.Func(ctx, func() { run(running, used) }))
		for ctx.Err() == nil && reflect.DeepEqual(used, part(c)) {
			select {
			case <-changed:
				c, changed = e.Effective()
			case <-ctx.Done():
			}
		}
		cancel()
		wg.Wait()
	}
}
