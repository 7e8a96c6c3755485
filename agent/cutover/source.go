// This file detects that the external source was left read-only, so that no server accepts writes.

package cutover

import (
	"context"
	"time"

	"ha/api/local"
	"ha/health/verify"
	"ha/internal/wait"
	"ha/raftfsm"
)

// sourceInterval is how often the agent checks whether the external source accepts writes.
const sourceInterval = 10 * time.Second

// watchSource periodically checks whether the external source, from which the cluster is migrating, accepts writes.
// If a failed cutover or an operator has left that source read-only, the application has no server to write to.
func (svc *Service) watchSource(ctx context.Context) {
	opened := "" // address of a source that was seen writable
	for before := false; wait.Idle(ctx, sourceInterval) == nil; {
		if svc.Node() == nil || svc.InMaintenance() {
			continue
		}
		closed := false
		if o := svc.Cluster.CachedState().External; o != nil && o.Receiver == svc.ID {
			var takes bool
			if closed, takes = probeWrites(ctx, *o, opened == o.Address()); takes {
				opened = o.Address()
			}
		}
		svc.sourceClosed.Store(closed && before) // require two checks in a row, because the source is briefly read-only in every cutover
		before = closed
	}
}

// probeWrites checks the external source. takes is true if the source is writable, and closed is true if it is
// read-only and is not itself a replica. If the account lacks the privilege to find out whether a read-only source
// is a replica, closed equals wasOpen, which tells whether the source was writable earlier.
func probeWrites(ctx context.Context, o raftfsm.ExternalSource, wasOpen bool) (closed, takes bool) {
	ctx, cancel := context.WithTimeout(ctx, local.AskTimeout)
	defer cancel()
	f, err := verify.ConnectExternal(ctx, &o, o.User, o.Password)
	if err != nil {
		return false, false // HA-NOT-RECEIVED reports an unreachable source
	}
	defer f.Close()
	if closed, err = f.IsReadOnly(ctx); err != nil || !closed {
		return false, err == nil
	}
	sources, err := f.Sources(ctx)
	return err == nil && len(sources) == 0 || err != nil && wasOpen, false
}
