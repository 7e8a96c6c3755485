package stream

import (
	"context"
	"sync"
	"time"

	"ha/internal/wait"
)

// Pace is a rate limiter that concurrent transfers can share. Its zero value is unlimited.
type Pace struct {
	Limit int64 // bytes per second; 0 means no limit
	mu    sync.Mutex
	began time.Time
	done  int64
}

// Wait is called before sending n bytes, and sleeps as long as needed to keep the rate within Limit.
// An idle period does not allow a burst afterwards.
func (p *Pace) Wait(ctx context.Context, n int) error {
	if p.Limit <= 0 {
		return ctx.Err()
	}
	p.mu.Lock()
	now := time.Now()
	due := p.began.Add(time.Duration(float64(p.done) / float64(p.Limit) * float64(time.Second)))
	if now.Sub(due) > time.Second {
		p.began, p.done = now, 0
	}
	p.done += int64(n)
	p.mu.Unlock()
	if !due.After(now) {
		return ctx.Err()
	}
	return wait.For(ctx, due.Sub(now))
}
