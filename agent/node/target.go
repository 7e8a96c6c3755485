package node

import (
	"cmp"
	"context"
	"time"

	"ha/coded"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// What the target of a switchover does: while its primary serves still, and while clients wait for it.

const (
	// levelEnough is how soon an applier that is level executes what it has received: with its next commit.
	levelEnough = 20 * time.Millisecond
	// readyWithin is when a target stops drawing level, unless the order has less time. The coordinator waits 10 s for it.
	readyWithin = 8 * time.Second
)

// ready prepares a replica for a switchover to it, while its primary serves still.
// In a new binary log the others find their places at once.
func (e *executor) ready(ctx context.Context, o raftfsm.Order) error {
	limited, cancel := context.WithTimeout(ctx, min(readyWithin, cmp.Or(o.Within, readyWithin)))
	defer cancel()
	if _, err := e.md.WaitExecuted(ctx, o.Await); err != nil {
		return err
	}
	if err := e.md.FlushBinlog(ctx); err != nil {
		return err
	}
	e.drawLevel(limited)
	return context.Cause(ctx)
}

// drawLevel waits for the applier for as long as it gains on the primary: what it still lacks when that
// becomes read-only, clients wait for.
func (e *executor) drawLevel(ctx context.Context) {
	for before := readyWithin; ; {
		began := time.Now()
		pos, err := e.md.Position(ctx)
		if err == nil {
			_, err = e.md.WaitExecuted(ctx, pos.Received)
		}
		took := time.Since(began)
		if err != nil || took <= levelEnough || took >= before {
			return
		}
		before = took
	}
}

// sealAfter has a server that was not sealed stop receiving once it has the last rows of the primary before
// it. That takes as long as to execute them, so it is done meanwhile.
func (e *executor) sealAfter(ctx context.Context, last gtid.Set) error {
	if last.IsEmpty() || e.sealed {
		return nil
	}
	if err := e.md.WaitReceived(ctx, last); err != nil {
		return err
	}
	_, err := e.md.SealReplica(ctx)
	return err
}

// catchUp has a server that was not sealed execute the last rows of the primary before it.
func (e *executor) catchUp(ctx context.Context, last gtid.Set) error {
	if last.IsEmpty() {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, awaitTimeout)
	defer cancel()
	_, err := e.md.WaitExecuted(limited, last)
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil:
		return coded.Refused(coded.CodeBehind, "it has not executed the last rows within %s: %v", awaitTimeout, err)
	}
	return nil
}
