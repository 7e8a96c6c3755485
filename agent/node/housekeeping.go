// This file does the work that can wait until no order is running, such as removing a new primary's old replication
// channel.

package node

import (
	"context"
	"errors"
	"time"

	"ha/agent/node/lease"
	"ha/agent/node/observer"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// runHousekeeping does deferred work while no order runs.
//
// On a writable primary it removes the old replication channel. Doing that during the promotion would make
// clients wait 30 ms longer. Every poll that finds the channel triggers the removal.
//
// On a replica it turns off the source side of semi-sync and rotates a large binary log. After a promotion, commits
// wait while the server scans its current binary log for the replicas' positions, which takes a millisecond per MB.
func (e *executor) runHousekeeping(ctx context.Context) error {
	lastErr, events := "", e.cfg.Clock.Boottime()
	tick := time.NewTimer(wait.About(binlogEvery))
	defer tick.Stop()
	for {
		select {
		case <-e.housekeeping:
			// Wait, so as not to delay the test commit (barrier) that follows a promotion.
			if !wait.Sleep(ctx, housekeepingDelay) {
				return ctx.Err()
			}
		case <-tick.C:
			now := e.cfg.Clock.Boottime()
			tick.Reset(wait.About(binlogEvery))
			last, _ := e.obs.LastStatus()
			if e.tokens.Now().Role == lease.RolePrimary && e.sup.IsUp() && now-events >= eventsEvery-wait.Beat {
				events = now
			} else if !e.replicaNeedsWork(last) {
				continue
			}
		case <-ctx.Done():
			return ctx.Err()
		}
		err := e.housekeep(ctx)
		if err == nil || errors.Is(err, errSuperseded) || !e.md.Process.Alive() {
			continue
		}
		if err.Error() != lastErr && ctx.Err() == nil {
			lastErr = err.Error()
			e.log.Warn("housekeeping failed", "err", err)
		}
		if !wait.Sleep(ctx, observer.RefreshEvery) {
			return ctx.Err()
		}
	}
}

const (
	housekeepingDelay = 500 * time.Millisecond
	binlogEvery       = time.Second // how often a replica's binary log is measured
	binlogLong        = 32 << 20    // size in bytes above which a replica rotates its binary log
	// eventsEvery is how often a primary records which scheduled events are disabled. If the primary crashes before it
	// has recorded that an event was disabled, the next primary enables that event again.
	eventsEvery = 2 * time.Second
	// flushTimeout is the timeout for rotating the binary log. It is long because FLUSH cannot be killed on a stalled disk.
	flushTimeout = time.Minute
)

func (e *executor) replicaNeedsWork(last mysqlctl.Status) bool {
	wrongSetting := appliesAsSource(e.tokens.Now().Role, last) || e.shouldRelax(last) || e.shouldOrderDomains(last)
	return wrongSetting || e.binlogIsLong() || e.shouldProbe()
}

// binlogIsLong reports whether a replica should rotate its binary log.
func (e *executor) binlogIsLong() bool {
	if e.tokens.Now().Role != lease.RoleReplica || !e.sup.IsUp() {
		return false
	}
	size, err := e.md.Binlogs.BinlogSize()
	return err == nil && size > binlogLong
}

// shouldProbe reports whether a replica should test its connection to the agent's log.
func (e *executor) shouldProbe() bool {
	due := e.md.AgentLog != nil && e.md.AgentLog.ProbeDue()
	return due && e.tokens.Now().Role == lease.RoleReplica && e.sup.IsUp() && !e.inMaintenance()
}

// appliesAsSource reports whether a replica has source-side semi-sync enabled, which would block its SQL thread.
func appliesAsSource(role lease.Role, st mysqlctl.Status) bool {
	applies := st.Replica != nil && st.Replica.SQLState == "Yes"
	return role == lease.RoleReplica && applies && st.Source.Enabled && st.SuperReadOnly && st.Waiting == 0
}

// housekeep rechecks the server's state and does one round of housekeeping. A new order cancels it.
func (e *executor) housekeep(ctx context.Context) error {
	select {
	case e.orderLock <- struct{}{}:
	default:
		return errSuperseded
	}
	defer e.unlockOrders()
	if !e.mu.TryLock() { // a new order is storing its token, and has priority
		return errSuperseded
	}
	newest := e.ctx
	e.mu.Unlock()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(newest, func() { cancel(errSuperseded) })()
	limited, stop := context.WithTimeout(ctx, orderTimeouts[raftfsm.OpFollow])
	defer stop()
	st, err := e.housekeepingStatus(limited)
	switch {
	case err != nil:
	case e.tokens.Now().Role == lease.RolePrimary && !st.SuperReadOnly:
		err = e.housekeepPrimary(limited, st)
	case appliesAsSource(e.tokens.Now().Role, st) && !e.inMaintenance():
		e.log.Warn("disabling source-side semi-sync on this replica, because it would block the replication SQL thread")
		if err = e.md.Primary.Fence(limited); err == nil { // read-only first, so that turning semi-sync off releases no waiting commit
			err = e.md.Primary.ConfigureSource(limited, 0)
		}
	case e.binlogIsLong() && st.SuperReadOnly && st.Replica != nil && st.Replica.IOState == "Yes":
		// Rotate only while the I/O thread runs: a replica with a stopped I/O thread may be about to be promoted.
		flushing, stop := context.WithTimeout(ctx, flushTimeout)
		defer stop()
		err = e.md.Binlogs.FlushBinlog(flushing)
	case e.shouldOrderDomains(st):
		err = e.md.Replica.OrderDomains(limited)
	case e.shouldProbe():
		err = e.md.AgentLog.Probe(limited)
	case e.shouldRelax(st):
		err = e.md.Replica.RelaxOrder(limited)
	}
	if err != nil && errors.Is(context.Cause(ctx), errSuperseded) {
		return errSuperseded
	}
	return err
}

// housekeepingStatus returns the server's status. For a primary that has no replica settings left, it
// reuses the last poll instead of querying mysqld.
func (e *executor) housekeepingStatus(ctx context.Context) (mysqlctl.Status, error) {
	st, seen := e.obs.LastStatus()
	if seen && e.fence.Armed() != 0 && !st.SuperReadOnly && st.Replica == nil && !st.ReplicaAckWanted {
		return st, nil
	}
	return e.md.Monitor.Status(ctx)
}

// housekeepPrimary removes the primary's old replication channel and semi-sync replica setting, and records
// the disabled scheduled events for its successor.
func (e *executor) housekeepPrimary(ctx context.Context, st mysqlctl.Status) error {
	if st.Replica != nil {
		if err := e.md.Replica.ResetReplica(ctx); err != nil {
			return err
		}
		e.log.Info("old replication channel removed")
	}
	if st.ReplicaAckWanted {
		if err := e.md.Replica.SetReplicaAck(ctx, false); err != nil {
			return err
		}
	}
	return e.md.Events.RecordEvents(ctx) // the next primary needs to know which scheduled events are disabled
}
