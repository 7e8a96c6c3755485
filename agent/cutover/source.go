package cutover

import (
	"context"
	"time"

	"ha/api/local"
	"ha/internal/wait"
	"ha/raftfsm"
	"ha/verify"
)

// sourceEvery is how often the receiver looks whether its source takes writes.
const sourceEvery = 10 * time.Second

// watchSource checks whether the external source takes writes. If a failed cutover or an operator left it
// read-only, no server does.
func (svc *Service) watchSource(ctx context.Context) {
	opened := "" // a source that has taken writes
	for before := false; wait.Idle(ctx, sourceEvery) == nil; {
		if svc.Node() == nil || svc.HandsOff() {
			continue
		}
		closed := false
		if o := svc.Cluster.State().Outside; o != nil && o.Receiver == svc.ID {
			var takes bool
			if closed, takes = lookAtWrites(ctx, *o, opened == o.Address()); takes {
				opened = o.Address()
			}
		}
		svc.sourceClosed.Store(closed && before) // for longer than a cutover takes
		before = closed
	}
}

// lookAtWrites says whether a source is closed, or takes writes. One that is a replica itself is
// read-only and not closed; an account may be too small to see that, and then it counts whether
// it has been open.
func lookAtWrites(ctx context.Context, o raftfsm.Outside, wasOpen bool) (closed, takes bool) {
	ctx, cancel := context.WithTimeout(ctx, local.AskTimeout)
	defer cancel()
	f, err := verify.ConnectExternal(ctx, &o, o.User, o.Password)
	if err != nil {
		return false, false // HA-NOT-RECEIVED says that it does not answer
	}
	defer f.Close()
	if closed, err = f.Closed(ctx); err != nil || !closed {
		return false, err == nil
	}
	sources, err := f.Sources(ctx)
	return err == nil && len(sources) == 0 || err != nil && wasOpen, false
}
