// This file has MariaDB truncate its binary log at one start.

package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"os"

	"ha/internal/fsutil"
	"ha/internal/statefile"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/gtid"
)

// This file truncates the binary log of a server with the feature TruncatesOwnLog. Cutting its file would
// remove the GTID of a transaction that the engine has committed, and keep the rows. So mysqld does it, at one start.

// plannedRollback is a truncation that the next Start asks mysqld for. It is never stored on disk: mysqld may
// take back acknowledged transactions too, which is safe only while the caller knows that a successor has them.
type plannedRollback struct {
	keep       gtid.Set
	spansFiles bool
	expired    <-chan struct{}
}

// valid reports whether the plan exists and the context under which it was made has not ended.
func (p *plannedRollback) valid() bool {
	if p == nil {
		return false
	}
	select {
	case <-p.expired:
		return false
	default:
		return true
	}
}

// planRollback checks that mysqld would roll back the transactions that are not in keep, saves a copy of them,
// and deletes auto.cnf so that the server gets a new server_id. It leaves the binary logs unchanged.
func (s *Binlogs) planRollback(ctx context.Context, files []string, keep gtid.Set, inMemory func(schema, table string) bool) (Truncation, error) {
	b, err := binlog.ReadRollback(ctx, files, keep, inMemory)
	switch {
	case err != nil && ctx.Err() != nil:
		return Truncation{}, ctx.Err()
	case err != nil:
		return Truncation{}, refuseUnreadable(err)
	case !b.Lacking.IsEmpty() && b.Refused != nil:
		return Truncation{}, fmt.Errorf("%w: %w: %s", ErrNoTruncation, b.Refused, b.Lacking)
	}
	if !b.Unfinished.IsEmpty() {
		if err := s.files.markCrashed(b.Unfinished); err != nil {
			return Truncation{}, err
		}
	}
	if b.Lacking.IsEmpty() {
		return Truncation{File: files[len(files)-1]}, nil
	}
	saved, err := s.saveTail(b.Head, b.Parts...)
	if err != nil {
		return Truncation{}, err
	}
	if err := s.files.forgetIdentity(); err != nil {
		return Truncation{}, err
	}
	pruneCopies(saved)
	s.files.rollback.Store(&plannedRollback{keep: keep, spansFiles: b.SpansFiles, expired: ctx.Done()})
	cut := Truncation{Removed: b.Lacking, Transactions: b.Transactions, Torn: b.Torn, File: b.Parts[0].File, Copy: saved, AtStart: true}
	for _, p := range b.Parts {
		cut.Bytes += p.Size
	}
	s.log.Warn("mysqld will truncate its binary log when it starts", "remove", cut.Removed, "transactions", cut.Transactions, "copy", saved)
	return cut, nil
}

// markCrashed marks the data as unverified because crash recovery may have lost the changes of some logged transactions.
func (s *Files) markCrashed(unfinished gtid.Set) error {
	why := "mysqld crashed just after it had logged " + unfinished.String() +
		", and crash recovery does not restore changes to accounts, to MyISAM or Aria tables, or by XA"
	s.log.Warn("this server's data must be compared with the primary's", "why", why)
	marked, err := s.markUnverified(datadir.Other, why)
	if marked {
		err = statefile.Crashed.In(s.cfg.DataDir).Write(nil)
	}
	return err
}

// DoubtsRecovery reports whether the data are unverified because crash recovery may have lost a logged change. Once
// they are verified, it forgets that crash.
func (s *Binlogs) DoubtsRecovery() bool {
	name := s.files.inDir(statefile.Crashed.Name)
	if fsutil.MayExist(name) && !s.files.isUnverified() {
		_ = os.Remove(name)
		return false
	}
	return fsutil.MayExist(name)
}

// TakeKilledCommits returns, once, the transactions that the last truncation could not roll back. They were committed
// without an acknowledgement, so something had ended their wait.
func (s *Files) TakeKilledCommits() (set gtid.Set) {
	if found := s.killedCommits.Swap(nil); found != nil {
		set = *found
	}
	return set
}

// startRollingBack starts mysqld so that it truncates its binary log. If mysqld refuses that, it is
// started as usual, and commits the transactions.
func (s *Server) startRollingBack(ctx context.Context, plan *plannedRollback) error {
	// mysqld rolls back first, then removes the later files, and then truncates. If it dies before the last step,
	// the log may still list transactions that are rolled back, and none that would show the server as errant.
	earlier, _ := datadir.ReadUnverified(s.cfg.DataDir)
	wasInterrupted := earlier.Has(datadir.Truncating) // this start does not make up for that
	if plan.spansFiles {
		if _, err := s.Files.markUnverified(datadir.Truncating, "mysqld was interrupted while it truncated its binary log"); err != nil {
			return err
		}
	}
	err := s.start(ctx, true)
	if errors.Is(err, ErrExited) {
		s.log.Warn("mysqld did not truncate its binary log: starting it with all its transactions", "err", err)
		return s.start(ctx, false)
	}
	if err != nil {
		return err
	}
	if !wasInterrupted {
		if err := datadir.Withdraw(s.cfg.DataDir, datadir.Truncating); err != nil {
			s.log.Warn("this server's data stay marked as unverified", "err", err)
		}
	}
	switch executed, err := s.Files.readBase(); {
	case err != nil: // saveBase has logged why
	case plan.keep.Contains(executed):
		s.log.Warn("binary log truncated", "executed", executed)
	default:
		s.Files.killedCommits.Store(new(executed.Beyond(plan.keep)))
		s.log.Warn("mysqld had already committed some unacknowledged transactions, for example after KILL QUERY: they are errant",
			"gtid", executed.Beyond(plan.keep))
	}
	return nil
}

// markUnverified makes the agent compare this server's data with the primary's before it trusts them. marked
// is false if the data were unverified already.
func (s *Files) markUnverified(kind datadir.Kind, why string) (marked bool, err error) {
	already := s.isUnverified()
	_, err = datadir.MarkUnverified(s.cfg.DataDir, kind, why)
	if already { // the mark holds without the new reason, which a full disk may have refused
		return false, nil
	}
	return err == nil, err
}
