package departure

import (
	"context"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/raftfsm"
)

const (
	eventsInterval = time.Second
	// lastCheckTimeout is shorter than the time that a stopping agent waits for its components.
	lastCheckTimeout = 500 * time.Millisecond
)

// term is a run of mysqld under one primary.
type term struct {
	pid   int
	epoch uint64
}

// Run disables the scheduled events that a replica has from a copy of the primary, or from its own time as the primary.
// It checks once after each start of mysqld and each change of primary. A check that is still due is made when the
// agent stops, because mysqld may next be started without it.
func (svc *service) Run(ctx context.Context) error {
	var checked term
	for {
		s, changed := svc.Cluster.Watch()
		checked = svc.checkEvents(ctx, &s, checked)
		select {
		case <-ctx.Done():
			last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastCheckTimeout)
			defer cancel()
			s = svc.Cluster.CachedState()
			svc.checkEvents(last, &s, checked)
			return nil
		case <-changed:
		case <-time.After(wait.About(eventsInterval)):
		}
	}
}

// checkEvents disables a replica's events unless that was done in this term. It returns the last term in which it was done.
func (svc *service) checkEvents(ctx context.Context, s *raftfsm.State, checked term) term {
	server, err := svc.server()
	isReplica := s.Phase == raftfsm.PhaseSettled && s.Primary != svc.ID && s.Request == nil
	if err != nil || !isReplica {
		return checked
	}
	now := term{server.Process.PID(), s.Epoch}
	if now == checked || svc.InMaintenance() || !svc.disableEvents(ctx, server) {
		return checked
	}
	return now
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
