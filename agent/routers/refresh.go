package routers

import (
	"context"
	"time"

	"ha/internal/wait"
)

// refresh asks the routers for their status, and returns those that have owed an answer for longer than within.
func (s *Service) refresh(ctx context.Context, within time.Duration) (late []*router) {
	all := s.current()
	ids, since := make([]uint64, len(all)), make([]time.Time, len(all))
	for i, r := range all {
		ids[i], since[i] = r.queueRefresh()
	}
	for i, r := range all {
		if !r.awaitRefresh(ctx, ids[i], since[i].Add(within)) {
			late = append(late, r)
		}
	}
	return late
}

func (r *router) queueRefresh() (id uint64, owesSince time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.refreshed.Load() == r.refresh {
		r.owesSince = time.Now()
	}
	r.refresh++
	r.next.Refresh = r.refresh
	wait.Signal(r.queued)
	return r.refresh, r.owesSince
}

// awaitRefresh polls, because several callers may wait at once.
func (r *router) awaitRefresh(ctx context.Context, id uint64, deadline time.Time) bool {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	for r.refreshed.Load() < id {
		select {
		case <-time.After(time.Millisecond):
		case <-r.gone:
			return false
		case <-ctx.Done():
			return false
		}
	}
	return true
}
