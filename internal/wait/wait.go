// Package wait provides cancelable sleeps and periodic calls.
package wait

import (
	"context"
	"time"
)

// For waits for d. It returns ctx.Err() if ctx is done first.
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

// Every calls f repeatedly, pausing d before each call, until stop is called.
// stop waits for a running call to return.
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
