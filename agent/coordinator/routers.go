package coordinator

import (
	"context"
	"time"

	"ha/raftfsm"
)

// Routers are the routers that are connected to this agent.
type Routers interface {
	// Connected reports whether there are any.
	Connected() bool
	// Drain has them prepare for the switchover with the given request index, and then hold transactions back. It waits
	// at most within for each of the two steps. Before them, it waits at most locks for sessions that hold locks.
	// If that takes long, it stops there and returns false.
	Drain(ctx context.Context, epoch, request uint64, locks, within time.Duration) bool
}

// drainValidFor is how long routers count as drained. It is shorter than the time after which they end a hold
// themselves, so a switchover that is held up by something else drains them again.
const drainValidFor = 2 * time.Second

// routerDrain is one call of [Routers.Drain]. Coordinator.mu guards it.
type routerDrain struct {
	request  uint64
	cancel   context.CancelFunc
	ended    time.Time
	drained  bool
	locksEnd time.Time // shared by all calls for the request
}

// routerProgress returns how far the routers are with the pending request. The caller holds c.mu.
func (c *Coordinator) routerProgress(s *raftfsm.State) raftfsm.RouterProgress {
	if c.Routers == nil || s.Request == nil {
		return raftfsm.RoutersAbsent
	}
	asked := c.drain != nil && c.drain.request == s.Request.Index
	switch {
	case asked && c.drain.ended.IsZero():
		return raftfsm.RoutersDraining
	case asked && c.drain.drained && c.Now().Sub(c.drain.ended) < drainValidFor:
		return raftfsm.RoutersDrained
	case c.Routers.Connected():
		return raftfsm.RoutersUnasked
	}
	return raftfsm.RoutersAbsent
}

// drainRouters cancels a drain that s has overtaken, and starts one in the background if within is positive.
func (c *Coordinator) drainRouters(ctx context.Context, s *raftfsm.State, locks, within time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if d := c.drain; d != nil && (s.Phase != raftfsm.PhaseSettled || s.Request == nil || s.Request.Index != d.request) {
		d.cancel()
		c.drain = nil
	}
	if within <= 0 {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	d, epoch := &routerDrain{request: s.Request.Index, cancel: cancel, locksEnd: c.Now().Add(locks)}, s.Epoch
	if c.drain != nil {
		d.locksEnd = c.drain.locksEnd
	}
	c.drain = d
	c.orderWG.Go(func() {
		defer cancel()
		drained := c.Routers.Drain(ctx, epoch, d.request, d.locksEnd.Sub(c.Now()), within)
		c.mu.Lock()
		d.ended, d.drained = c.Now(), drained
		c.mu.Unlock()
		c.wake()
	})
}
