// Package wait provides cancelable sleeps, backoff, wake-up signals and periodic calls.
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

// Sleep waits for d. It returns false if ctx is done first.
func Sleep(ctx context.Context, d time.Duration) bool { return For(ctx, d) == nil }

// Backoff returns the delay after n consecutive failures. The delay is 0 without failures, starts at
// first, and doubles with each further failure up to limit.
func Backoff(n int, first, limit time.Duration) time.Duration {
	if n <= 0 {
		return 0
	}
	return min(first<<min(n-1, 10), limit)
}

// Signal sends on ch, a channel of capacity one, without blocking. It does nothing if a signal is already pending.
func Signal(ch chan<- struct{}) {
	select {
	case ch <- struct{}{}:
	default:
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
