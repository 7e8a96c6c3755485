package routers

import (
	"context"
	"slices"
	"time"

	"ha/api/routing"
)

// longLockWait is how long a wait for locks may take before its result is in doubt. The routers that were done first
// allow new locks after a while, and the target has yet to apply what the holders wrote.
const longLockWait = 500 * time.Millisecond

// Drain has all routers wait for their sessions' locks, for at most locks. If that takes long, it returns false, and
// is to be called again. Otherwise it has them prepare for a switchover, and then hold transactions back, for at most
// within each. It does not wait a second time for a router that has missed a deadline.
func (s *Service) Drain(ctx context.Context, epoch, request uint64, locks, within time.Duration) bool {
	locksEnd := time.Now().Add(locks)
	late := s.refresh(ctx, within) // a frozen router must not be taken for one that waits for a lock
	began := time.Now()
	if left := locksEnd.Sub(began); left > 0 {
		s.runStep(ctx, routing.Step{Epoch: epoch, Request: request, Locks: true, Within: left}, late)
		if took := time.Since(began); took > longLockWait {
			s.env.Log.Info("the switchover has waited for sessions that hold locks", "took", took.Round(time.Millisecond))
			return false
		}
	}
	step := routing.Step{Epoch: epoch, Request: request, Within: within}
	late = append(late, s.runStep(ctx, step, late)...)
	prepared := time.Now()
	step.Hold = true
	late = append(late, s.runStep(ctx, step, late)...)
	if ctx.Err() != nil {
		return false
	}
	for _, r := range late {
		s.env.Log.Warn("the switchover continues without a router that did not answer", "router", r.status.Load().Name, "host", r.host, "within", within)
	}
	s.env.Log.Info("routers drained", "prepare", prepared.Sub(began).Round(time.Millisecond), "hold", time.Since(prepared).Round(time.Millisecond))
	return true
}

// runStep sends a step to all routers, waits for those that are not in skip, and returns those that did not finish.
func (s *Service) runStep(ctx context.Context, step routing.Step, skip []*router) (late []*router) {
	if ctx.Err() != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, step.Within)
	defer cancel()
	step.ID = s.steps.Add(1)
	all := s.all()
	if step.Locks {
		all = s.current()
	}
	s.push(all, &step)
	return slices.DeleteFunc(all, func(r *router) bool { return slices.Contains(skip, r) || r.awaitStep(ctx, step.ID) })
}

// awaitStep reports whether the router finishes a step before ctx or its connection ends.
func (r *router) awaitStep(ctx context.Context, id uint64) bool {
	for r.done.Load() != id {
		select {
		case <-r.progress:
		case <-r.gone:
			return false
		case <-ctx.Done():
			return false
		}
	}
	return true
}
