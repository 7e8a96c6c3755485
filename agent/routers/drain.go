package routers

import (
	"context"
	"slices"
	"time"

	"ha/internal/api/routing"
)

// Drain has all routers prepare for a switchover, and then hold transactions back. It waits at most within for each
// step, and does not wait a second time for a router that has missed the first deadline.
func (s *Service) Drain(ctx context.Context, epoch, request uint64, within time.Duration) {
	step := routing.Step{Epoch: epoch, Request: request, Within: within}
	began := time.Now()
	late := s.runStep(ctx, step, nil)
	prepared := time.Now()
	step.Hold = true
	late = append(late, s.runStep(ctx, step, late)...)
	if ctx.Err() != nil {
		return
	}
	for _, r := range late {
		s.env.Log.Warn("the switchover continues without a router that did not answer", "router", r.status.Load().Name, "host", r.host, "within", within)
	}
	s.env.Log.Info("routers drained", "prepare", prepared.Sub(began).Round(time.Millisecond), "hold", time.Since(prepared).Round(time.Millisecond))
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
