// This file announces a shutdown to the coordinator, and waits for a spare to replace this node in the ack set.

package restart

import (
	"context"
	"slices"
	"time"

	"ha/internal/wait"
	"ha/raftfsm"
)

// spareTimeout is how long a stop waits for a spare to take this node's place in the ack set.
const spareTimeout = 10 * time.Second

// BeginShutdown reports to the coordinator that mysqld is about to stop. If commits depend on this node and a spare can
// replace it, it waits until the spare acknowledges. The caller calls end when mysqld has stopped.
func (svc *Service) BeginShutdown(ctx context.Context) (end func()) {
	end = svc.stops.begun.add()
	svc.Node().Trigger()
	ctx, cancel := context.WithTimeout(ctx, spareTimeout)
	defer cancel()
	if s := svc.Cluster.State(); s.IsAcker(svc.ID) && raftfsm.KeepsSpares(&s) {
		for ctx.Err() == nil && svc.Survey(ctx).awaitsSpare(svc.ID) {
			wait.Sleep(ctx, restartPoll)
		}
	}
	return end
}

// awaitsSpare reports whether commits would wait without a member, and another one is about to acknowledge them.
func (c Cluster) awaitsSpare(id raftfsm.NodeID) bool {
	s := &c.State
	staying := 0
	for _, a := range s.Ackers {
		if a.Node != id && !c.Stopping[a.Node] && c.acknowledges(a.Node) {
			staying++
		}
	}
	return c.acknowledges(id) && staying < s.K && !c.Stopping[s.Primary] && slices.ContainsFunc(s.Members, func(m raftfsm.Member) bool {
		return !c.Stopping[m.ID] && !c.acknowledges(m.ID) && (c.spare(m.ID) || s.IsAcker(m.ID) && c.returning(m.ID))
	})
}
