package acks

import (
	"context"
	"sync"
)

// orderLock serializes changes of who acknowledges. Orders take priority and cancel the agent's own steps.
type orderLock struct {
	busy sync.Mutex

	mu     sync.Mutex
	orders int // holding or waiting for the lock
	cancel context.CancelFunc
}

// acquire acquires the lock for an order.
func (t *orderLock) acquire() (release func()) {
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

// ordered reports whether an order holds or waits for the lock.
func (t *orderLock) ordered() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.orders > 0
}

// stepRunning reports whether one of the agent's own steps is running.
func (t *orderLock) stepRunning() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.cancel != nil
}

// tryStep calls f under the lock, unless an order holds or waits for it. A later order cancels f.
func (t *orderLock) tryStep(ctx context.Context, f func(ctx context.Context)) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	t.mu.Lock()
	if t.orders > 0 {
		t.mu.Unlock()
		return
	}
	t.busy.Lock() // does not block: only orders hold it for long, and there is none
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
