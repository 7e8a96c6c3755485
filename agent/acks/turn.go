package acks

import (
	"context"
	"sync"
)

// turn lets one at a time change who acknowledges. What is ordered goes before what the agent does by
// itself, and ends that.
type turn struct {
	busy sync.Mutex

	mu     sync.Mutex
	orders int // that have the turn, or wait for it
	cancel context.CancelFunc
}

// take is for an order.
func (t *turn) take() (release func()) {
	t.mu.Lock()
	t.orders++
	if t.cancel != nil {
		t.cancel()
	}
	t.mu.Unlock()
	t.busy.Lock()
	return func() {
		t.busy.Unlock()
		t.mu.Lock()
		defer t.mu.Unlock()
		t.orders--
	}
}

// ordered says that an order waits for its turn, or has it.
func (t *turn) ordered() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.orders > 0
}

// changes says that the agent is changing by itself who acknowledges.
func (t *turn) changes() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.cancel != nil
}

// aside calls f, unless there is an order.
func (t *turn) aside(ctx context.Context, f func(ctx context.Context)) {
	ctx, cancel := context.WithTimeout(ctx, stepBound)
	defer cancel()
	t.mu.Lock()
	if t.orders > 0 {
		t.mu.Unlock()
		return
	}
	t.busy.Lock() // at once: only orders hold it for long, and there is none
	t.cancel = cancel
	t.mu.Unlock()
	defer func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.cancel = nil
		t.busy.Unlock()
	}()
	f(ctx)
}
