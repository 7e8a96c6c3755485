// This file removes a MariaDB replica's own statements that change no rows from its binary log.

package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// A statement such as FLUSH PRIVILEGES takes the sequence number of one of the primary's next transactions, so the
// primary cannot adopt its GTID as it does on MySQL. The applier passes it (see replica_order.go) or stops there. In
// both cases, the log is replaced by a copy without that statement.

// ErrApplierBusy means that RemoveNoOps must be repeated when the applier has finished a long transaction.
var ErrApplierBusy = errors.New("the applier is in the middle of a long transaction")

// busyAfter is how long RemoveNoOps waits for the end of the applier's transaction.
const busyAfter = 2 * time.Second

// removeTimeout limits the steps of RemoveNoOps that are completed even if its context ends.
const removeTimeout = 15 * time.Second

// RemoveNoOps removes this server's own transactions in errant, and its later ones, from the binary log of a
// read-only server, and restarts its applier. The receiver keeps acknowledging, and clients keep reading. If one of
// the transactions may have changed a row, the error is binlog.ErrNotRemovable. Their GTIDs will be used again, so
// no other member may have them.
func (s *Replica) RemoveNoOps(ctx context.Context, errant gtid.Set) error {
	own := errant.Only(s.conn.lastInfo().UUID)
	last := own.State()
	return s.removeNoOps(ctx, func(g gtid.DomainGTID) bool {
		return slices.ContainsFunc(last, func(l gtid.DomainGTID) bool {
			return l.Domain == g.Domain && l.ServerID == g.ServerID && (g.Number > l.Number || own.Has(g.Parts()))
		})
	})
}

func (s *Replica) removeNoOps(ctx context.Context, errant func(gtid.DomainGTID) bool) error {
	fl, ok := s.conn.flavor().(flavor.Privileged)
	if !ok {
		return fmt.Errorf("%w: removing a transaction from the binary log", ErrUnsupported)
	}
	if err := s.resumeRewrite(ctx); err != nil {
		return err
	}
	logged, applied, err := fl.LogState(ctx, s.conn.read)
	if err != nil || !slices.ContainsFunc(logged.Union(applied).State(), errant) {
		return err
	}
	if !slices.ContainsFunc(logged.State(), errant) {
		return fmt.Errorf("a transaction that only the applier's position names %w", binlog.ErrNotRemovable)
	}
	if _, _, err := s.monitor.files.noOpTail(ctx, errant); err != nil {
		return err
	}
	release, err := s.monitor.files.lockRewrite()
	if err != nil {
		return err
	}
	defer release()
	st, err := s.quiesce(ctx)
	if err != nil {
		return err
	}
	unlock, err := s.conn.lockWrites(ctx)
	if err != nil {
		return err
	}
	plan, err := s.monitor.files.planRewrite(ctx, errant)
	if err != nil {
		unlock()
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), removeTimeout)
	defer cancel()
	ctx, end := s.monitor.files.beginRewrite(ctx)
	defer end()
	err = s.replaceLogs(ctx, fl, plan.Kept)
	unlock()
	if err != nil {
		return fmt.Errorf("remove statements from the binary log: %w", err)
	}
	s.log.Info("removed this replica's own statements from its binary log, because they change no rows", "gtid", logged.Beyond(plan.Kept))
	if err := s.rewindApplier(ctx, fl, errant, plan.Kept); err != nil || st.Replica == nil {
		return err
	}
	return s.startApplier(ctx)
}

// awaitProgress waits until the applier is idle or has committed something beyond executed. Stopping it would take as
// long as its transaction, which may be an ALTER TABLE of hours.
func (s *Replica) awaitProgress(ctx context.Context, executed gtid.Set) error {
	for end := time.Now().Add(busyAfter); time.Now().Before(end); {
		a, err := s.applier(ctx)
		if err != nil || a.Running == 0 || a.Drained() || !executed.Contains(a.Executed) {
			return err
		}
		if busy, err := s.conn.flavor().Applying(ctx, s.conn.read); err != nil || !busy {
			return err
		}
		if err := wait.For(ctx, drainSlice); err != nil {
			return err
		}
	}
	return ErrApplierBusy
}

// quiesce checks that the binary log may be replaced, and stops the applier.
func (s *Replica) quiesce(ctx context.Context) (Status, error) {
	st, err := s.monitor.Status(ctx)
	switch {
	case err != nil:
		return st, err
	case !st.ReadOnly:
		return st, ErrNotFenced
	case slices.ContainsFunc(st.DumpThreads, func(d DumpThread) bool {
		return st.Replica != nil && strings.HasPrefix(d.User, flavor.ReplicationUserPrefix)
	}):
		return st, errors.New("another member replicates from this server, and may have received its statements")
	}
	if err := s.disableSemiSyncSource(ctx); err != nil {
		return st, err
	}
	if err := s.awaitProgress(ctx, st.Executed); err != nil {
		return st, err
	}
	if err := s.StopApplier(ctx); err != nil {
		return st, err
	}
	return st, s.checkRepeatable(ctx, st.EnforcesOrder)
}

// checkRepeatable refuses a replica whose strict applier was overtaken in the middle of a change that it cannot roll back,
// such as ALTER TABLE. That change has no GTID here, and would be applied twice. Another start of the applier
// replaces the error that shows this, so the data are marked as unverified. Other reasons for that mark do not matter
// here, because a comparison follows in any case.
func (s *Replica) checkRepeatable(ctx context.Context, strict bool) error {
	if mark, _ := datadir.ReadUnverified(s.cfg.DataDir); mark.Has(datadir.Unrecorded) {
		return fmt.Errorf("a statement that has interrupted a nontransactional change %w", binlog.ErrNotRemovable)
	}
	a, err := s.conn.flavor().ApplierStatus(ctx, s.conn.read)
	if fl, ok := s.conn.flavor().(flavor.Privileged); err != nil || !strict || a.Error.Number == 0 || ok && fl.RefusedAtStart(a.Error) {
		return err
	}
	relay, err := s.relay.readRelay(a.Executed)
	if err != nil || relay.NextIsRepeatable() {
		return err
	}
	if _, err := datadir.MarkUnverified(s.cfg.DataDir, datadir.Unrecorded, "it may have applied a change without recording its GTID"); err != nil {
		return err
	}
	return fmt.Errorf("a statement that has interrupted a nontransactional change %w: %s", binlog.ErrNotRemovable, a.Error.Text)
}

// replaceLogs carries out the stored plan while writes are locked.
func (s *Replica) replaceLogs(ctx context.Context, fl flavor.Privileged, kept gtid.Set) error {
	err := s.source.endAll(ctx, "readers of the binary log", func() ([]uint64, error) { return fl.LogReaders(ctx, s.conn.read) })
	if err == nil {
		err = s.monitor.files.writeBase(kept) // first, so that the position can be read from disk after a crash
	}
	if err == nil {
		err = s.conn.exec(ctx, fl.RestartLog(kept))
	}
	return errors.Join(err, s.finishRewrite(ctx))
}

// rewindApplier corrects a position that was copied from the binary log while that had the errant transactions. The
// source has refused that position, so nothing was received since.
func (s *Replica) rewindApplier(ctx context.Context, fl flavor.Privileged, errant func(gtid.DomainGTID) bool, kept gtid.Set) error {
	_, applied, err := fl.LogState(ctx, s.conn.read)
	if err != nil || !slices.ContainsFunc(applied.State(), errant) {
		return err
	}
	if err := s.stopReceiver(ctx); err != nil {
		return err
	}
	for _, g := range slices.DeleteFunc(applied.State(), errant) {
		kept = kept.Union(g.Through())
	}
	return s.monitor.skips.resume(s.conn.flavor(), s.conn.lastInfo().UUID, true, func() error { return s.changeChannel(ctx, fl.SetApplied(kept)) })
}
