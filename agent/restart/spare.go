// This file announces a shutdown to the coordinator, and waits for a spare to replace this node in the ack set.

package restart

import (
	"context"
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
	if s := svc.Cluster.CachedState(); s.IsAcker(svc.ID) && raftfsm.KeepsSpares(&s) {
		for ctx.Err() == nil && Survey(ctx, svc.Env).awaitsSpare(svc.ID) {
			wait.Sleep(ctx, restartPoll)
		}
	}
	return end
}

func (c Cluster) awaitsSpare(id raftfsm.NodeID) bool {
	return raftfsm.AwaitsSpare(&c.State, c.view(), id)
}
