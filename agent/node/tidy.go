package node

import (
	"context"
	"errors"
	"time"

	"ha/agent/node/internal/nodeutil"
	"ha/agent/node/lease"
	"ha/agent/node/observer"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// keepTidy does what is left to do when no order is being carried out. A primary: it
// takes away the replication channel of a server that is open. That is not in the
// promotion itself, where it would cost clients 30 ms. A look at the server asks for it,
// so that nothing is forgotten. A replica: it keeps its binary log short. Each MB of it
// would cost clients a millisecond of the failover to it: the other replicas acknowledge
// nothing until the server has looked through the log for their places. It also switches off
// the source side of semi-sync where somebody has switched it on.
func (e *executor) keepTidy(ctx context.Context) error {
	said, events := "", e.clock.Boottime()
	tick := time.NewTimer(wait.About(binlogEvery))
	defer tick.Stop()
	for {
		select {
		case <-e.tidy:
			// A barrier follows a promotion at once; let it pass.
			if !nodeutil.Sleep(ctx, tidyAfter) {
				return ctx.Err()
			}
		case <-tick.C:
			now := e.clock.Boottime()
			tick.Reset(wait.About(binlogEvery))
			last, _ := e.obs.LastStatus()
			if e.tokens.Now().Role == lease.RolePrimary && e.sup.IsUp() && now-events >= eventsEvery-wait.Beat {
				events = now
			} else if !e.binlogIsLong() && !appliesAsSource(e.tokens.Now().Role, last) {
				continue
			}
		case <-ctx.Done():
			return ctx.Err()
		}
		err := e.tidyUp(ctx)
		if err == nil || errors.Is(err, errSuperseded) || !e.md.Alive() {
			continue
		}
		if err.Error() != said && ctx.Err() == nil {
			said = err.Error()
			e.log.Warn("not tidied up", "err", err)
		}
		if !nodeutil.Sleep(ctx, observer.RefreshEvery) {
			return ctx.Err()
		}
	}
}

const (
	tidyAfter   = 500 * time.Millisecond
	binlogEvery = time.Second // a replica's is measured
	binlogLong  = 32 << 20    // bytes
	// eventsEvery is how often a primary notes which events are off: one that is
	// disabled within as long before a crash is on again at the next primary.
	eventsEvery = 2 * time.Second
	// flushTimeout is long: where the disk stalls the statement cannot be ended. An order does not wait for it.
	flushTimeout = time.Minute
)

// binlogIsLong says that a replica should begin a new binary log.
func (e *executor) binlogIsLong() bool {
	if e.tokens.Now().Role != lease.RoleReplica || !e.sup.IsUp() {
		return false
	}
	size, err := e.md.BinlogSize()
	return err == nil && size > binlogLong
}

// appliesAsSource says that a replica's applier waits for acknowledgements, which nobody gives.
func appliesAsSource(role lease.Role, st mysqlctl.Status) bool {
	return role == lease.RoleReplica && st.Source.Enabled && st.SuperReadOnly && st.Waiting == 0 && st.Replica != nil && st.Replica.SQLState == "Yes"
}

// tidyUp does it, if the server is what it was taken for. A new order ends it.
func (e *executor) tidyUp(ctx context.Context) error {
	select {
	case e.turn <- struct{}{}:
	default:
		return errSuperseded
	}
	defer func() { <-e.turn }()
	if !e.mu.TryLock() { // an order is being stored: it goes first
		return errSuperseded
	}
	newest := e.ctx
	e.mu.Unlock()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(newest, func() { cancel(errSuperseded) })()
	limited, stop := context.WithTimeout(ctx, limits[raftfsm.OpFollow])
	defer stop()
	st, err := e.statusToTidy(limited)
	switch {
	case err != nil:
	case e.tokens.Now().Role == lease.RolePrimary && !st.SuperReadOnly:
		err = e.tidyPrimary(limited, st)
	case appliesAsSource(e.tokens.Now().Role, st) && !e.inMaintenance():
		e.log.Warn("switching off the source side of semi-sync: on a replica it blocks the applier")
		if err = e.md.Fence(limited); err == nil { // no client's commit may be released by it
			err = e.md.ConfigureSource(limited, 0)
		}
	case e.binlogIsLong() && st.SuperReadOnly && st.Replica != nil && st.Replica.IOState == "Yes":
		// One that does not receive may be about to be promoted.
		flushing, stop := context.WithTimeout(ctx, flushTimeout)
		defer stop()
		err = e.md.FlushBinlog(flushing)
	}
	if err != nil && errors.Is(context.Cause(ctx), errSuperseded) {
		return errSuperseded
	}
	return err
}

// statusToTidy makes do with the last look at an open primary that has nothing left to remove.
func (e *executor) statusToTidy(ctx context.Context) (mysqlctl.Status, error) {
	st, seen := e.obs.LastStatus()
	if seen && e.fence.Armed() != 0 && !st.SuperReadOnly && st.Replica == nil && !st.ReplicaAckWanted {
		return st, nil
	}
	return e.md.Status(ctx)
}

// tidyPrimary removes what an open primary has of its time as a replica, the channel
// and the flag to acknowledge, and notes which events are off for the one after it.
func (e *executor) tidyPrimary(ctx context.Context, st mysqlctl.Status) error {
	if st.Replica != nil {
		if err := e.md.ResetReplica(ctx); err != nil {
			return err
		}
		e.log.Info("old replication channel removed")
	}
	if st.ReplicaAckWanted {
		if err := e.md.SetReplicaAck(ctx, false); err != nil {
			return err
		}
	}
	return e.md.NoteEvents(ctx) // for the server that is primary next
}
