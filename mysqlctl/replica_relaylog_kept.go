// This file has the relayPolicy of MySQL, which keeps its relay log.

package mysqlctl

import (
	"context"
	"fmt"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// keptRelayLog is the relayPolicy of a server that keeps its relay log while the replication threads are stopped.
type keptRelayLog struct{}

func (keptRelayLog) start(ctx context.Context, s *Replica, thread flavor.Threads) error {
	return s.execStart(ctx, s.conn.flavor().StartReplica(thread))
}

func (p keptRelayLog) resumeApplier(ctx context.Context, s *Replica, before Status) error {
	if before.Replica != nil && before.Replica.SQLState == "Yes" {
		return nil
	}
	if err := s.startApplier(ctx); err != nil {
		return err
	}
	return p.passRefill(ctx, s)
}

// keepReceived makes sure that the applier is running or has executed everything. Otherwise CHANGE
// REPLICATION SOURCE would discard received transactions.
func (keptRelayLog) keepReceived(ctx context.Context, s *Replica) error {
	a, err := s.applier(ctx)
	if err != nil || a.Running > 0 || a.Drained() {
		return err
	}
	if a.Error.Number != 0 && a.Error.Class() != flavor.ApplierInterrupted { // see StopApplier and removeLoadFile
		return retryApplier(ctx, s, a)
	}
	if err := s.startApplier(ctx); err != nil {
		return err
	}
	a, err = s.applier(ctx)
	if err != nil || a.Running > 0 || a.Drained() {
		return err
	}
	return fmt.Errorf("%w: %d %s", ErrApplier, a.Error.Number, a.Error.Text)
}

const (
	// applierRetryTime is how long a restarted applier is still watched after it has passed the transaction that failed.
	applierRetryTime = time.Second
	// applierRetryLimit is how long it may work on that transaction. The replica receives nothing meanwhile.
	applierRetryLimit = 10 * time.Second
)

// retryApplier restarts an applier that has failed, because an operator may have repaired the cause. It waits for the
// outcome, so that the source is not changed just as the applier fails again.
func retryApplier(ctx context.Context, s *Replica, failed flavor.ApplierStatus) error {
	if err := s.disableSemiSyncSource(ctx); err != nil {
		return err
	}
	if err := s.startApplier(ctx); err != nil {
		return err
	}
	began := time.Now()
	lastStuck := began
	for {
		a, err := s.applier(ctx)
		switch {
		case err != nil || a.Drained():
			return err
		case a.Running == 0:
			return fmt.Errorf("%w: %d %s", ErrApplier, a.Error.Number, a.Error.Text)
		case a.Executed.Equal(failed.Executed) && time.Since(began) > applierRetryLimit:
			return fmt.Errorf("%w: %d %s; it has been restarted", ErrApplier, failed.Error.Number, failed.Error.Text)
		case a.Executed.Equal(failed.Executed):
			lastStuck = time.Now()
		case time.Since(lastStuck) > applierRetryTime:
			return nil
		}
		if err := wait.For(ctx, drainSlice); err != nil {
			return fmt.Errorf("wait for the restarted applier: %w", err)
		}
	}
}

func (keptRelayLog) fetchesAgain(time.Duration) bool { return false }

func (keptRelayLog) stopForDelay() flavor.Threads { return flavor.ApplierThread }

// startIgnoring makes the applier stop at the position of reloaded tables. It must then be started again.
func (keptRelayLog) startIgnoring(ctx context.Context, s *Replica, n refillRecord) error {
	fl := s.conn.flavor()
	pos, err := s.Position(ctx)
	if err != nil {
		return err
	}
	if n.Why == "" && pos.Executed.Contains(n.At) {
		if err := s.conn.exec(ctx, fl.IgnoreTables(nil)); err != nil {
			return fmt.Errorf("resume replication of MEMORY tables: %w", err)
		}
		if err := s.refills.forgetRefill(); err != nil {
			return err
		}
		return s.startThread(ctx, flavor.ApplierThread)
	}
	if err := s.conn.exec(ctx, fl.IgnoreTables(n.quoted())); err != nil {
		return fmt.Errorf("ignore MEMORY tables: %w", err)
	}
	if n.Why == "" {
		return s.execStart(ctx, fl.StartApplierUntil(n.At))
	}
	return s.startThread(ctx, flavor.ApplierThread)
}

// passRefill waits briefly for the applier to stop at the position where the MEMORY tables were read
// from the primary, and then restarts it. If the applier stops later than that, a later call restarts it.
func (keptRelayLog) passRefill(ctx context.Context, s *Replica) error {
	for end := time.Now().Add(passRefillTimeout); time.Now().Before(end); {
		if n, ok := s.refills.refilled(); !ok || n.Why != "" {
			return nil
		}
		a, err := s.applier(ctx)
		if err != nil || a.Error.Number != 0 {
			return err
		}
		if a.Running == 0 {
			return s.startApplier(ctx)
		}
		if !wait.Sleep(ctx, drainSlice/10) {
			return ctx.Err()
		}
	}
	return nil
}

func (keptRelayLog) missedRefill(refillRecord, gtid.Set) bool { return false }

func (keptRelayLog) clearFilter(context.Context, *Replica) error { return nil }

func (keptRelayLog) endRefill(refills *refillState, _ refillRecord) error {
	return refills.forgetRefill()
}
