package departure

import (
	"context"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/raftfsm"
)

const eventsInterval = time.Second

// Run disables the scheduled events that a replica has from a copy of the primary, or from its own time as the primary.
// It checks once after each start of mysqld and each change of primary.
func (svc *service) Run(ctx context.Context) error {
	type term struct {
		pid   int
		epoch uint64
	}
	var done term
	for {
		s, changed := svc.Cluster.Watch()
		if server, err := svc.server(); err == nil && s.Phase == raftfsm.PhaseSettled && s.Primary != svc.ID && s.Request == nil {
			if now := (term{server.Process.PID(), s.Epoch}); now != done && !svc.InMaintenance() && svc.disableEvents(ctx, server) {
				done = now
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-time.After(wait.About(eventsInterval)):
		}
	}
}

// disableEvents reports whether no enabled event is left.
func (svc *service) disableEvents(ctx context.Context, server *mysqlctl.Server) bool {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	enabled, err := server.Events.DisableOnReplica(ctx)
	if err != nil {
		svc.Log.Debug("cannot disable the replica's scheduled events yet", "err", err)
	}
	return err == nil && len(enabled) == 0
}
