package agent

import (
	"context"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// sourceEvery is how often the receiver looks whether its source takes writes.
const sourceEvery = 10 * time.Second

// connectOutside logs in to a server that the cluster follows, or has followed.
func connectOutside(ctx context.Context, o *raftfsm.Outside, user, password string) (*mysqlctl.Foreign, error) {
	return mysqlctl.ConnectForeign(ctx, mysqlctl.Source{Host: o.Host, Port: o.Port, User: user, Password: password, NoTLS: o.Plain})
}

// keepSource looks again and again after what this node follows: a follower's delay, and whether an
// outside source takes writes. Where a cutover or a person has closed it and nothing came of that,
// nobody does.
func (a *Agent) keepSource(ctx context.Context) {
	opened := "" // a source that has taken writes
	for before := false; wait.Idle(ctx, sourceEvery) == nil; {
		a.keepDescribed(ctx)
		if a.handsOff() {
			continue
		}
		a.keepDelay(ctx)
		closed := false
		if o := a.fsm.State().Outside; o != nil && o.Receiver == a.id {
			var takes bool
			if closed, takes = lookAtWrites(ctx, *o, opened == o.Address()); takes {
				opened = o.Address()
			}
		}
		a.sourceClosed.Store(closed && before) // for longer than a cutover takes
		before = closed
	}
}

// lookAtWrites says whether a source is closed, or takes writes. One that is a replica itself is
// read-only and not closed; an account may be too small to see that, and then it counts whether
// it has been open.
func lookAtWrites(ctx context.Context, o raftfsm.Outside, wasOpen bool) (closed, takes bool) {
	ctx, cancel := context.WithTimeout(ctx, askBound)
	defer cancel()
	f, err := connectOutside(ctx, &o, o.User, o.Password)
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
