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

const passedRefill = "the server has transactions that are newer than the tables' rows"

// notePassedRefill records that MEMORY tables must be read again, if the applier has gone past their position. It
// never stops there if that position names a commit that was lost in a failover.
func (s *dataFiles) notePassedRefill(fl flavor.Flavor, executed gtid.Set) error {
	n, ok := s.refilled()
	if !ok || fl.Has(flavor.KeepsRelayLog) || n.Why != "" || n.At.IsEmpty() || n.At.Contains(executed) {
		return nil
	}
	n.Why = passedRefill
	return s.writeRefill(n)
}

// ignoreEmptied makes the applier ignore the MEMORY tables in n, if both threads are stopped. If one is
// running, this was done before it started.
func (s *replicaRole) ignoreEmptied(ctx context.Context, n refillRecord) error {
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
func (s *replicaRole) receiveToRefill(ctx context.Context) (started bool, err error) {
	fl := s.conn.flavor()
	n, ok := s.files.refilled()
	if !ok || fl.Has(flavor.KeepsRelayLog) {
		return false, nil
	}
	if n.Why != "" {
		return false, s.ignoreEmptied(ctx, n)
	}
	a, err := s.applier(ctx)
	if err != nil || a.Receivers > 0 {
		return true, err
	}
	if err := s.stopDrained(ctx); err != nil {
		return true, err
	}
	if a, err = s.applier(ctx); err != nil {
		return true, err
	}
	switch {
	case n.At.IsEmpty(): // see LogEmptiedTables
	case !n.At.Contains(a.Executed):
		n.Why = passedRefill
		if err := s.files.writeRefill(n); err != nil {
			return true, err
		}
		return false, s.ignoreEmptied(ctx, n)
	case !a.Executed.Contains(n.At):
		if reached, err := s.replicateUntil(ctx, n); err != nil || !reached {
			return true, err
		}
	}
	if err := s.conn.exec(ctx, fl.IgnoreTables(nil)); err != nil {
		return true, fmt.Errorf("resume replication of MEMORY tables: %w", err)
	}
	if err := s.files.forgetRefill(); err != nil {
		return true, err
	}
	return true, s.conn.exec(ctx, fl.StartReplica(flavor.BothThreads)) // only starting the applier clears the position to stop at
}

// stopDrained applies the relay log of a stopped receiver, and leaves the channel ready to start.
func (s *replicaRole) stopDrained(ctx context.Context) error {
	if err := s.finishRelayLog(ctx); err != nil {
		return err
	}
	return s.resumeByGTID(ctx)
}

// replicateUntil starts both threads, and waits briefly until they have stopped at the position of n.
func (s *replicaRole) replicateUntil(ctx context.Context, n refillRecord) (reached bool, err error) {
	if err := s.ignoreEmptied(ctx, n); err != nil {
		return false, err
	}
	if err := s.conn.exec(ctx, s.conn.flavor().StartApplierUntil(n.At)); err != nil {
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
