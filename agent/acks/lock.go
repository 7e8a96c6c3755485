// This file lets an order cancel a switch between the agent's and mysqld's acknowledgements.

package acks

import (
	"context"
	"sync"

	"ha/internal/wait"
)

// orderLock ensures that acknowledging is switched between the agent and mysqld by one goroutine at a time.
// An order from the coordinator has priority, and cancels any switch that the agent began on its own.
type orderLock struct {
	busy wait.Mutex

	mu     sync.Mutex
	orders int // number of orders that hold or wait for the lock
	cancel context.CancelFunc
}

// acquire takes the lock on behalf of a coordinator's order, and cancels any function that tryStep is running.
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

// stepRunning reports whether a function passed to tryStep is running.
func (t *orderLock) stepRunning() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.cancel != nil
}

// tryStep calls f with the lock held. It skips f if an order holds or awaits the lock, and cancels f if one arrives.
func (t *orderLock) tryStep(ctx context.Context, f func(ctx context.Context)) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	t.mu.Lock()
	if t.orders > 0 {
		t.mu.Unlock()
		return
	}
	t.busy.Lock() // does not block: no order holds or waits for the lock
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
