// This file checks that a replica has applied what it received. Package applied does most of that.

package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	gomysql "github.com/go-mysql-org/go-mysql/mysql"

	"ha/internal/statefile"
	"ha/mysqlctl/applied"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// relogging returns the flavor if its applier can log other transactions than it has received.
func (s *Replica) relogging() (flavor.Privileged, bool) {
	fl, ok := s.conn.flavor().(flavor.Privileged)
	return fl, ok && !s.cfg.InspectOnly
}

// CheckApplied marks the data as unverified if the applier may have done something else than its source. It reports
// whether they are unverified, for this or any other reason.
func (s *Replica) CheckApplied(ctx context.Context) (unverified bool, err error) {
	err = s.monitor.cutoffs.unseen.check(ctx)
	if !s.cfg.InspectOnly && err == nil {
		err = errors.Join(s.applied.Check(ctx), s.awaitStream(ctx))
	}
	return s.monitor.files.isUnverified(), err
}

// WatchApplied is CheckApplied for regular calls. It also records its progress.
func (s *Replica) WatchApplied(ctx context.Context) error {
	if err := s.monitor.cutoffs.unseen.check(ctx); err != nil {
		return err
	}
	if s.cfg.InspectOnly {
		return nil
	}
	if err := s.applied.Check(ctx); err != nil {
		return err
	}
	if m, found := s.applied.Mismatch(); found && !s.monitor.files.isUnverified() {
		return s.monitor.files.markMisapplied(datadir.Other, m.Why)
	}
	return s.applied.Save(ctx)
}

// WatchEncrypted stands in for WatchApplied's scan if the binary log is encrypted: it has mysqld send the log. It runs
// while wanted returns true.
func (s *Binlogs) WatchEncrypted(ctx context.Context, wanted func() bool) error {
	executed, purged, err := s.History(ctx)
	if err != nil {
		return err
	}
	stream, have, err := s.replica.applied.ResumeStream(ctx, executed, purged)
	if err != nil {
		return err
	}
	err = s.dumpAs(ctx, watchServerID, have, func(e binlog.Event) error {
		if (e.Idle || e.Format) && !wanted() {
			return context.Canceled
		}
		return stream.Examine(ctx, e)
	})
	if isUnreadableLog(err) {
		return errors.Join(err, stream.GiveUp(ctx, executed, err))
	}
	return err
}

// isUnreadableLog reports whether a stream has ended at an event that is damaged, or that the server cannot send.
func isUnreadableLog(err error) bool {
	refusal, refused := errors.AsType[*gomysql.MyError](err)
	return errors.Is(err, binlog.ErrUnreadable) || refused && refusal.Code == gomysql.ER_MASTER_FATAL_ERROR_READING_BINLOG
}

// awaitStream suspects the data if WatchEncrypted has not examined the whole log in time, as just after the agent's start.
func (s *Replica) awaitStream(ctx context.Context) error {
	examined, err := s.applied.AwaitStream(ctx, func() (gtid.Set, error) {
		executed, purged, err := s.conn.flavor().History(ctx, s.conn.read)
		return executed.Minus(purged), err
	})
	if err != nil || examined {
		return err
	}
	return datadir.Suspect(s.cfg.DataDir, "its encrypted binary log had not been checked to the end", time.Now())
}

// PassEncrypted notes that WatchEncrypted need not examine the transactions in executed.
func (s *Binlogs) PassEncrypted(ctx context.Context, executed gtid.Set) error {
	return s.replica.applied.PassStream(ctx, executed)
}

// Mismatch reports whether the binary log has other transactions than the source has under the same GTIDs.
func (s *Replica) Mismatch() (applied.Mismatch, bool) { return s.applied.Mismatch() }

// Confirm fails unless the data and the binary log are known to have the source's transactions up to set. It returns how
// far that is known.
func (s *Binlogs) Confirm(ctx context.Context, set gtid.Set) (confirmed gtid.Set, err error) {
	if _, ok := s.replica.relogging(); ok {
		confirmed, err = s.replica.applied.Confirm(ctx, set)
	} else {
		confirmed = set
		_, err = s.replica.CheckApplied(ctx)
	}
	if err == nil && s.DoubtsRecovery() {
		return gtid.Set{}, errors.New("this replica's data must first be compared with the primary's")
	}
	return confirmed, err
}

// PurgeMismatched purges the binary logs after a [Replica.Mismatch]. The server's data must be known to be right.
func (s *Binlogs) PurgeMismatched(ctx context.Context) error {
	return s.replica.applied.Clear(ctx, func(ctx context.Context) error {
		s.log.Warn("purging this server's binary logs, because they differ from its source's")
		if err := s.FlushBinlog(ctx); err != nil {
			return err
		}
		return s.purgeClosed(ctx)
	})
}

// settlePosition must run before a replication thread starts, and before the relay log is discarded. It moves a stopped
// applier past a transaction that it has logged but not recorded, if the relay log proves that it is the received one.
func (s *Replica) settlePosition(ctx context.Context) error {
	fl, ok := s.relogging()
	if !ok {
		return nil
	}
	resumeAt, err := s.applied.CheckStopped(ctx)
	if err != nil {
		return fmt.Errorf("check what the applier has logged: %w", err)
	}
	if resumeAt.IsEmpty() {
		return nil
	}
	return s.monitor.skips.resume(s.conn.flavor(), s.conn.lastInfo().UUID, true, func() error {
		return s.changeChannel(ctx, fl.SetApplied(resumeAt))
	})
}

// resumeStatements returns the flavor's statements for ResumeByGTID. They take no position from a mismatched log.
func (s *Replica) resumeStatements(ctx context.Context) ([]string, error) {
	statements, err := s.conn.flavor().ResumeByGTID(ctx, s.conn.read)
	if _, mismatched := s.Mismatch(); mismatched {
		statements = slices.DeleteFunc(statements, setsPosition)
	}
	return statements, err
}

func setsPosition(statement string) bool { return flavor.EffectOf(statement)&flavor.SetsPosition != 0 }

func (s *Files) isUnverified() bool { return statefile.Unverified.In(s.cfg.DataDir).Marked() }

// markMisapplied marks the data as unverified. If they differ, the primary's are right, so the replica is then rebuilt as
// after a crash, unless it was in doubt already. The mark is always written, because a running comparison is now outdated.
func (s *Files) markMisapplied(kind datadir.Kind, why string) error {
	if s.cfg.InspectOnly {
		return nil
	}
	already := s.isUnverified()
	added, err := datadir.MarkUnverified(s.cfg.DataDir, kind, why)
	if added {
		s.log.Warn("this server's data must be compared with the primary's", "why", why)
	}
	if err != nil || already {
		return err
	}
	return statefile.Crashed.In(s.cfg.DataDir).Write(nil)
}

// checkedServer implements [applied.Server].
type checkedServer struct{ *Replica }

func (s checkedServer) Applier(ctx context.Context) (a flavor.ApplierStatus, err error) {
	err = s.monitor.files.betweenRewrites(ctx, func() (err error) {
		a, err = s.conn.flavor().ApplierStatus(ctx, s.conn.read)
		return err
	})
	if err == nil && a.Partial && a.Running > 0 {
		a.Received, err = s.relay.completeReceived(a.Received, a.Executed)
	}
	return a, err
}

func (s checkedServer) WithBinaryLogs(ctx context.Context, read func([]string) error) error {
	return s.monitor.files.betweenRewrites(ctx, func() error {
		files, err := s.monitor.files.binlogFiles()
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // a server without a binary log is reported as such
			return err
		}
		return read(files)
	})
}

func (s checkedServer) RelayLogs() ([]string, error) { return s.relay.list() }

func (s checkedServer) Distrust(why string) error {
	return s.monitor.files.markMisapplied(datadir.Other, why)
}

func (s checkedServer) NoteSkip(how string) error {
	s.log.Warn("this server's data must be compared with the primary's", "why", skippedByHand+how)
	_, err := datadir.MarkUnverified(s.cfg.DataDir, datadir.Skipped, skippedByHand+how)
	return err
}

func (s checkedServer) LacksPrimaryKey(ctx context.Context, schema, table string) (lacks bool, err error) {
	const ofTable = " WHERE TABLE_SCHEMA = ? AND TABLE_NAME = ?"
	const query = "SELECT EXISTS (SELECT 1 FROM information_schema.TABLES" + ofTable + ")" +
		" AND NOT EXISTS (SELECT 1 FROM information_schema.STATISTICS" + ofTable + " AND INDEX_NAME = 'PRIMARY')"
	err = s.conn.readOne(ctx, []any{&lacks}, query, schema, table, schema, table)
	return lacks, err
}
