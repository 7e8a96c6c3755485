// This file removes a MariaDB replica's own statements that change no rows from its binary log.

package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ha/internal/fsutil"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// A statement such as FLUSH PRIVILEGES takes the sequence number of the primary's next transaction, and strict mode
// then stops the applier. The primary cannot adopt that GTID as it does on MySQL. But the statement then ends the
// replica's log, so the log can be cut there. If it does not end the log, it has split a group commit of the parallel
// applier: one transaction has failed and later ones are committed, so the replica lacks rows and must stay errant.

// removeTimeout limits the steps of RemoveNoOps that are completed even if its context ends.
const removeTimeout = 15 * time.Second

// RemoveNoOps removes this server's own transactions in errant, and its later ones, from the binary log of a
// read-only server, and restarts its applier. The receiver keeps acknowledging, and clients keep reading. If one of
// the transactions may have changed a row, the error is binlog.ErrNotRemovable. Their GTIDs will be used again, so
// no other member may have them.
func (s *Replica) RemoveNoOps(ctx context.Context, errant gtid.Set) error {
	own := errant.Only(s.conn.lastInfo().UUID)
	last := own.State()
	_, err := s.removeNoOps(ctx, func(g gtid.DomainGTID) bool {
		return slices.ContainsFunc(last, func(l gtid.DomainGTID) bool {
			return l.Domain == g.Domain && l.ServerID == g.ServerID && (g.Number > l.Number || own.Has(g.Parts()))
		})
	})
	return err
}

// removeObstacle reports whether it has removed no-ops that this server had logged after the last applied transaction.
func (s *Replica) removeObstacle(ctx context.Context) bool {
	fl, ok := s.conn.flavor().(flavor.Privileged)
	if !ok {
		return false
	}
	_, applied, err := fl.LogState(ctx, s.conn.read)
	if err != nil {
		return false
	}
	self, _ := gtid.ServerIDOf(s.conn.lastInfo().UUID)
	latest := applied.Latest()
	removed, err := s.removeNoOps(ctx, func(g gtid.DomainGTID) bool {
		return g.ServerID == self && slices.ContainsFunc(latest, func(l gtid.DomainGTID) bool { return l.Domain == g.Domain && g.Number > l.Number })
	})
	if err != nil {
		s.log.Warn("this replica's own transactions keep it from applying its relay log", "err", err)
	}
	return removed
}

func (s *Replica) removeNoOps(ctx context.Context, errant func(gtid.DomainGTID) bool) (removed bool, err error) {
	fl, ok := s.conn.flavor().(flavor.Privileged)
	if !ok {
		return false, fmt.Errorf("%w: removing a transaction from the binary log", ErrUnsupported)
	}
	logged, _, err := fl.LogState(ctx, s.conn.read)
	if err != nil || !slices.ContainsFunc(logged.State(), errant) {
		return false, err
	}
	if _, err := s.monitor.files.noOpTail(ctx, errant); err != nil {
		return false, err
	}
	st, err := s.quiesce(ctx)
	if err != nil {
		return false, err
	}
	unlock, err := s.conn.lockWrites(ctx)
	if err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), removeTimeout)
	defer cancel()
	ctx, end := s.monitor.files.beginRewrite(ctx)
	defer end()
	kept, err := s.cutLog(ctx, fl, errant)
	unlock()
	if err != nil {
		return false, fmt.Errorf("remove statements from the binary log: %w", err)
	}
	s.log.Info("removed this replica's own statements from its binary log, because they change no rows", "gtid", logged.Beyond(kept))
	if err := s.rewindApplier(ctx, fl, errant, kept); err != nil || st.Replica == nil {
		return true, err
	}
	return true, s.startApplier(ctx)
}

// quiesce checks that the binary log may be cut, and stops the applier.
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
	if err := s.StopApplier(ctx); err != nil {
		return st, err
	}
	return st, s.checkRepeatable(ctx)
}

// checkRepeatable refuses a replica whose applier was overtaken in the middle of a change that it cannot roll back,
// such as ALTER TABLE. That change has no GTID here, and would be applied twice. Another start of the applier
// replaces the error that shows this, so the data are marked as unverified.
func (s *Replica) checkRepeatable(ctx context.Context) error {
	if fsutil.Exists(s.monitor.files.inDir(datadir.UnverifiedFile)) {
		return fmt.Errorf("a statement on unverified data %w", binlog.ErrNotRemovable)
	}
	a, err := s.conn.flavor().ApplierStatus(ctx, s.conn.read)
	if fl, ok := s.conn.flavor().(flavor.Privileged); err != nil || a.Error.Number == 0 || ok && fl.RefusedAtStart(a.Error) {
		return err
	}
	relay, err := s.relay.readRelay(a.Executed)
	if err != nil || relay.NextIsRepeatable() {
		return err
	}
	if _, err := s.monitor.files.markUnverified("it may have applied a change without recording its GTID"); err != nil {
		return err
	}
	return fmt.Errorf("a statement that has interrupted a nontransactional change %w: %s", binlog.ErrNotRemovable, a.Error.Text)
}

// cutLog removes the errant transactions while writes are locked, and returns the GTIDs that remain.
func (s *Replica) cutLog(ctx context.Context, fl flavor.Privileged, errant func(gtid.DomainGTID) bool) (gtid.Set, error) {
	files := s.monitor.files
	tail, err := files.noOpTail(ctx, errant) // it may have grown
	if err == nil {
		err = s.source.endAll(ctx, "readers of the binary log", func() ([]uint64, error) { return fl.LogReaders(ctx, s.conn.read) })
	}
	if err == nil {
		err = files.keepLogs(tail, func() error { return s.conn.exec(ctx, fl.RestartLog(tail.Before)) })
	}
	if err == nil {
		err = s.conn.exec(ctx, "FLUSH NO_WRITE_TO_BINLOG BINARY LOGS") // opens the index again
	}
	if err == nil {
		err = files.writeBase(tail.Before)
	}
	return tail.Before, err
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
