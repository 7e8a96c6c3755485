package node

import (
	"cmp"
	"context"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// This file holds the steps that the target of a switchover runs.

const (
	// caughtUpWithin is the time within which a replica must apply everything received to count as caught up.
	caughtUpWithin = 20 * time.Millisecond
	// readyWithin is how long a switchover target may take to catch up. It is below the coordinator's 10 s timeout.
	readyWithin = 8 * time.Second
)

// ready prepares the target of a switchover while the primary is still serving. It rotates the binary
// log, so that the other replicas find their positions quickly.
func (e *executor) ready(ctx context.Context, o raftfsm.Order) error {
	limited, cancel := context.WithTimeout(ctx, min(readyWithin, cmp.Or(o.Within, readyWithin)))
	defer cancel()
	if _, err := e.md.Replica.WaitExecuted(ctx, o.Await); err != nil {
		return err
	}
	if err := e.md.Binlogs.FlushBinlog(ctx); err != nil {
		return err
	}
	e.reduceLag(limited)
	if err := e.refuseUnverifiedTarget(ctx, coded.CodeUnverified); err != nil {
		return err
	}
	if err := e.readyInOrder(ctx, o.Await); err != nil {
		return err
	}
	e.readied = true
	return context.Cause(ctx)
}

// reduceLag waits until the replica's lag stops shrinking. Any lag that remains when the primary becomes
// read-only lengthens the write outage.
func (e *executor) reduceLag(ctx context.Context) {
	for before := readyWithin; ; {
		began := time.Now()
		pos, err := e.md.Replica.Position(ctx)
		if err == nil {
			_, err = e.md.Replica.WaitExecuted(ctx, pos.Received)
		}
		took := time.Since(began)
		if err != nil || took <= caughtUpWithin || took >= before {
			return
		}
		before = took
	}
}

// sealAfter waits until the switchover target has received the old primary's last transactions, and then stops
// its replication I/O thread. It runs in parallel with catchUp, which takes about as long. It returns what the
// thread has received, or nothing if an earlier order has stopped it.
func (e *executor) sealAfter(ctx context.Context, last gtid.Set) (received gtid.Set, err error) {
	if last.IsEmpty() || e.sealed {
		return received, nil
	}
	if err := e.md.Replica.WaitReceived(ctx, last); err != nil {
		return received, err
	}
	pos, err := e.md.Replica.SealReplica(ctx)
	return pos.Received, err
}

// applyLateWrites waits for the result of sealAfter and applies it, if administrators can write to a read-only
// server. The target may then have acknowledged transactions that follow the old primary's final position. Its
// applier would refuse them once the target has committed a transaction of its own.
func (e *executor) applyLateWrites(ctx context.Context, sealed <-chan gtid.Set) error {
	if !e.obs.AdminsWrite() {
		return nil
	}
	select {
	case received := <-sealed:
		return e.catchUp(ctx, received)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// catchUpRounds is how many times awaitTimeout a target may take if it makes good progress.
const catchUpRounds = 3

// catchUp waits until the switchover target has applied the old primary's last transactions. It goes on waiting while the
// rest will be done in time, because a return to the old primary would keep clients waiting for longer.
func (e *executor) catchUp(ctx context.Context, last gtid.Set) error {
	if last.IsEmpty() {
		return nil
	}
	limit := e.slow.Stretch(awaitTimeout)
	before := last.Beyond(e.obs.LastReport().Executed).Count() // clients would wait for a query
	for round := uint64(1); ; round++ {
		missing, err := e.applyFor(ctx, last, limit)
		left := missing.Count()
		applied := before - min(left, before)
		before = left
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err == nil:
			return nil
		case left == 0 || left > applied*(catchUpRounds-round):
			return coded.Refused(coded.CodeBehind, "the switchover target has not applied the old primary's last transactions within %s: %v",
				limit*time.Duration(round), err)
		}
	}
}

// applyFor waits for some time until a set is executed. After an error, it returns what is missing, if that is known.
func (e *executor) applyFor(ctx context.Context, set gtid.Set, limit time.Duration) (missing gtid.Set, err error) {
	wait := func() error {
		limited, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		_, err := e.md.Replica.WaitExecuted(limited, set)
		return err
	}
	if err = wait(); err == nil {
		return missing, nil
	}
	pos, unknown := e.md.Replica.Position(ctx)
	if unknown != nil {
		return missing, err
	}
	if missing = set.Beyond(pos.Executed); missing.IsEmpty() {
		return missing, wait()
	}
	return missing, err
}
