package mysqlctl

import (
	"context"
	"fmt"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// A server that lacks flavor.KeepsRelayLog changes its filters only while both replication threads are stopped,
// and it stops at a GTID only if both threads were started for that. This file takes such a replica to the
// position at which its MEMORY tables were read.

// startIgnoring only sets the filter. receiveToRefill does the rest.
func (p discardedRelayLog) startIgnoring(ctx context.Context, s *Replica, n refillRecord) error {
	if err := p.ignoreEmptied(ctx, s, n); err != nil {
		return err
	}
	return s.startThread(ctx, flavor.ApplierThread)
}

// missedRefill can be true because the applier never stops at a position that names a commit that was lost in a failover.
func (discardedRelayLog) missedRefill(n refillRecord, executed gtid.Set) bool {
	return !n.At.IsEmpty() && !n.At.Contains(executed)
}

func (discardedRelayLog) clearFilter(ctx context.Context, s *Replica) error {
	if _, ignoring := s.refills.refilled(); ignoring {
		if err := s.conn.exec(ctx, s.conn.flavor().IgnoreTables(nil)); err != nil {
			return fmt.Errorf("resume replication of MEMORY tables: %w", err)
		}
	}
	return nil
}

// endRefill keeps a record without a position, because the filter outlives the channel. That record makes
// receiveToRefill remove the filter.
func (discardedRelayLog) endRefill(refills *refillState, n refillRecord) error {
	return refills.writeRefill(refillRecord{PID: refills.proc.PID(), Tables: n.Tables})
}

// ignoreEmptied makes the applier ignore the MEMORY tables in n, if both threads are stopped. If one is
// running, this was done before it started.
func (discardedRelayLog) ignoreEmptied(ctx context.Context, s *Replica, n refillRecord) error {
	a, err := s.applier(ctx)
	if err != nil || a.Running > 0 || a.Receivers > 0 {
		return err
	}
	if err := s.conn.exec(ctx, s.conn.flavor().IgnoreTables(n.quoted())); err != nil {
		return fmt.Errorf("ignore MEMORY tables: %w", err)
	}
	return nil
}

// receiveToRefill replaces the start of the receiver while MEMORY tables are ahead of the other data. It replicates
// up to their position, and then starts both threads without the filter. If that takes too long, the threads
// stop there later, and the next call continues. started is false if the caller has to start the receiver.
func (p discardedRelayLog) receiveToRefill(ctx context.Context, s *Replica) (started bool, err error) {
	fl := s.conn.flavor()
	n, ok := s.refills.refilled()
	if !ok {
		return false, nil
	}
	if n.Why != "" {
		return false, p.ignoreEmptied(ctx, s, n)
	}
	a, err := s.applier(ctx)
	if err != nil || a.Receivers > 0 {
		return true, err
	}
	if err := p.stopDrained(ctx, s); err != nil {
		return true, err
	}
	if a, err = s.applier(ctx); err != nil {
		return true, err
	}
	switch {
	case n.At.IsEmpty(): // see endRefill
	case !n.At.Contains(a.Executed):
		n.Why = passedRefill
		if err := s.refills.writeRefill(n); err != nil {
			return true, err
		}
		return false, p.ignoreEmptied(ctx, s, n)
	case !a.Executed.Contains(n.At):
		if reached, err := p.replicateUntil(ctx, s, n); err != nil || !reached {
			return true, err
		}
	}
	if err := s.conn.exec(ctx, fl.IgnoreTables(nil)); err != nil {
		return true, fmt.Errorf("resume replication of MEMORY tables: %w", err)
	}
	if err := s.refills.forgetRefill(); err != nil {
		return true, err
	}
	return true, s.execStart(ctx, fl.StartReplica(flavor.BothThreads)) // only starting the applier clears the position to stop at
}

// stopDrained applies the relay log of a stopped receiver, and leaves the channel ready to start.
func (p discardedRelayLog) stopDrained(ctx context.Context, s *Replica) error {
	if err := p.finishRelayLog(ctx, s); err != nil {
		return err
	}
	return s.resumeByGTID(ctx)
}

// replicateUntil starts both threads, and waits briefly until they have stopped at the position of n.
func (p discardedRelayLog) replicateUntil(ctx context.Context, s *Replica, n refillRecord) (reached bool, err error) {
	if err := p.ignoreEmptied(ctx, s, n); err != nil {
		return false, err
	}
	if err := s.execStart(ctx, s.conn.flavor().StartApplierUntil(n.At)); err != nil {
		return false, err
	}
	for end := time.Now().Add(passRefillTimeout); time.Now().Before(end); {
		a, err := s.applier(ctx)
		if err != nil || a.Error.Number != 0 {
			return false, err
		}
		if a.Running == 0 && a.Receivers == 0 {
			return a.Executed.Contains(n.At), nil
		}
		if !wait.Sleep(ctx, drainSlice/10) {
			return false, ctx.Err()
		}
	}
	return false, nil
}
