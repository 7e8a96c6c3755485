// This file cuts unacknowledged transactions off the binary log of a stopped former primary.

package mysqlctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ha/internal/fsutil"
	"ha/internal/wait"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/memtable"
	"ha/mysqlctl/process"
)

const (
	cutPrefix = ".ha_cut." // name prefix of the files that keep truncated transactions; mysqld ignores these files
	cutCopies = 2          // how many files with truncated transactions are kept
)

// Truncation describes what TruncateBinlog removed from a binary log. If Removed is empty, the log is unchanged.
type Truncation struct {
	Removed      gtid.Set `json:"removed"`
	Transactions int      `json:"transactions"`
	// Torn reports whether a partly written transaction at the end of the file was removed too.
	Torn  bool   `json:"torn"`
	File  string `json:"file"`  // the binary log
	Bytes int64  `json:"bytes"` // bytes removed
	// Copy is the path of a file that holds the log's header and the removed bytes. mysqlbinlog can read it. To
	// undo the truncation, append the removed bytes to the log. The two newest such files are kept.
	Copy string `json:"copy"`
	// AtStart is true if the log is still unchanged, and the next Start has mysqld truncate it.
	AtStart bool `json:"at_start,omitempty"`
}

// TruncateBinlog removes the transactions that are not in keep from the end of the last binary log
// before mysqld starts. Recovery then rolls them back, because it commits only what is in the log.
// The server gets a new server_uuid, since it would reuse the removed GTIDs for other content. keep
// is the current executed set of the new primary, once its promotion is complete. The caller must know that no client received
// OK for the removed transactions; no file records that.
//
// If keep contains all of the server's transactions, nothing is removed. ErrNoTruncation means that
// truncating might not undo the extra transactions; nothing was changed, and they appear in gtid_executed
// after a start. It returns ErrRunning while mysqld runs. After any other error it may be retried.
//
// It truncates only if all of these hold:
//   - The last log was never closed or recovered: its "in use" flag is set and it has no Rotate or
//     Stop event. Otherwise the engine has committed all of it.
//   - Everything that keep lacks is in the last log. A rotation waits for prepared commits, so all
//     earlier files, which Previous_gtids describes, are committed. keep must also contain the executed
//     set at the last start (see OfflinePosition): it adds what came from a clone or gtid_purged, and
//     is committed even where it appears in the last log.
//   - After the first transaction that is not in keep, no later transaction is in keep.
//   - mysqld rolls back each of them: it ends in an XID event or XA PREPARE, is logged with an XID
//     (atomic DDL), or is an XA COMMIT, which leaves the transaction prepared. A compressed one is
//     unpacked to check. A transaction with nothing to roll back also qualifies: it changes no row
//     (FLUSH), or only MEMORY tables, which the start empties.
//   - The rest of the file is readable, except for a partly written last transaction. No replica has
//     received that one, because dump threads read only what is synced.
//
// The "in use" flag is never changed: without it mysqld would treat the transactions as committed,
// without their rows.
//
// After a power loss at any point it can be rerun, or mysqld started. The copy is made durable first,
// then the UUID is removed (a new UUID with an intact log is merely a diverged server), and only then
// is the log truncated. The time depends on the size of the last log, not of the data.
//
// A server with the feature TruncatesOwnLog truncates the log itself, in the next Start that begins before ctx
// ends. Its transactions may span several logs, but may only change rows of transactional tables. It keeps those
// that its engine has committed, which are then errant. It may also remove the last transactions of keep, so it must
// replicate from the new primary before it is used.
func (s *Server) TruncateBinlog(ctx context.Context, keep gtid.Set) (Truncation, error) {
	for !s.starting.TryLock() { // keeps Start from running during the truncation
		if !wait.Sleep(ctx, time.Millisecond) {
			return Truncation{}, fmt.Errorf("truncate binary log: %w", ctx.Err())
		}
	}
	defer s.starting.Unlock()
	s.Files.rollback.Store(nil)
	fl, err := s.Options.installed(ctx)
	if err != nil {
		return Truncation{}, fmt.Errorf("truncate binary log: %w", cmp.Or(ctx.Err(), err))
	}
	cut, err := s.Binlogs.truncateTail(ctx, fl, keep)
	if err != nil {
		return Truncation{}, fmt.Errorf("truncate binary log: %w", err)
	}
	return cut, nil
}

func (s *Binlogs) truncateTail(ctx context.Context, fl flavor.Flavor, keep gtid.Set) (Truncation, error) {
	if s.dataInUse() {
		return Truncation{}, ErrRunning
	}
	if keep.IsEmpty() {
		return Truncation{}, fmt.Errorf("%w: the GTID set to keep is empty", ErrNoTruncation)
	}
	base, err := s.files.readBase()
	if err != nil {
		return Truncation{}, refuseUnreadable(err)
	}
	if lacking := base.Beyond(keep); !lacking.IsEmpty() {
		return Truncation{}, fmt.Errorf("%w: the server had already executed %s when ha last started it, so those transactions cannot be rolled back",
			ErrNoTruncation, lacking)
	}
	files, err := s.files.binlogFiles()
	if err != nil {
		return Truncation{}, refuseUnreadable(err)
	}
	memory, err := s.files.MemoryTables()
	if err != nil {
		return Truncation{}, refuseUnreadable(err)
	}
	inMemory := oneOf(memory)
	if fl.Has(flavor.TruncatesOwnLog) {
		return s.planRollback(ctx, files, keep, inMemory)
	}
	// A log file that was just created has no Previous_gtids event yet, so the previous file is read instead.
	for i, file := range slices.Backward(files) {
		t, err := binlog.ReadTail(ctx, file, keep, inMemory)
		switch {
		case err != nil && ctx.Err() != nil:
			return Truncation{}, ctx.Err()
		case err != nil:
			return Truncation{}, refuseUnreadable(fmt.Errorf("%s: %w", filepath.Base(file), err))
		case !t.Begun:
			continue
		case t.Lacking.IsEmpty():
			return Truncation{File: file}, nil
		case t.Refused != nil:
			return Truncation{}, fmt.Errorf("%w: %s: %w: %s", ErrNoTruncation, filepath.Base(file), t.Refused, t.Lacking)
		case i < len(files)-1:
			return Truncation{}, fmt.Errorf("%w: %s contains %s, but only the last binary log can be truncated",
				ErrNoTruncation, filepath.Base(file), t.Lacking)
		}
		return s.truncate(file, t)
	}
	return Truncation{}, fmt.Errorf("%w: no binary log", ErrNoTruncation)
}

// refuseUnreadable wraps a read error as ErrNoTruncation and ErrUnreadable.
func refuseUnreadable(err error) error {
	if !errors.Is(err, binlog.ErrUnreadable) {
		err = fmt.Errorf("%w: %w", binlog.ErrUnreadable, err)
	}
	return fmt.Errorf("%w: %w", ErrNoTruncation, err)
}

// dataInUse reports whether a mysqld runs on the data directory. InnoDB's file lock also shows one in another PID namespace.
func (s *Binlogs) dataInUse() bool {
	if s.proc.anyRunning() {
		return true
	}
	_, locked := process.DataLockedBy(s.cfg.DataDir)
	return locked
}

// truncate saves the bytes to be removed, deletes auto.cnf so that the server gets a new server_uuid,
// and truncates the log. Each step is synced to disk before the next.
func (s *Binlogs) truncate(name string, t binlog.Tail) (Truncation, error) {
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return Truncation{}, err
	}
	defer f.Close()
	saved, err := s.saveTail(t.Head, binlog.Part{File: name, Offset: t.Offset, Size: t.Size - t.Offset})
	if err != nil {
		return Truncation{}, err
	}
	if s.dataInUse() { // a mysqld that was started while the log was read commits these transactions
		return Truncation{}, errors.Join(ErrRunning, os.Remove(saved))
	}
	if err := s.files.forgetIdentity(); err != nil {
		return Truncation{}, err
	}
	if err := f.Truncate(t.Offset); err != nil {
		return Truncation{}, err
	}
	if err := f.Sync(); err != nil {
		return Truncation{}, err
	}
	s.orphanMu.Lock()
	s.orphanSchemas = t.Databases
	s.orphanMu.Unlock()
	cut := Truncation{Removed: t.Lacking, Transactions: t.Transactions, Torn: t.Torn, File: name, Bytes: t.Size - t.Offset, Copy: saved}
	s.log.Warn("binary log truncated", "removed", cut.Removed, "transactions", cut.Transactions, "file", name, "copy", saved)
	pruneCopies(saved)
	return cut, nil
}

// saveTail copies the bytes that will be truncated to a separate file, and returns its name. The file begins with
// the first head bytes of the log that holds the first part.
func (s *Binlogs) saveTail(head int64, parts ...binlog.Part) (string, error) {
	first := parts[0]
	saved := filepath.Join(filepath.Dir(first.File), fmt.Sprintf("%s%s.%d", cutPrefix, filepath.Base(first.File), first.Offset))
	unfinished := saved + ".new"
	to, err := os.OpenFile(unfinished, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err == nil {
		err = copyParts(to, slices.Concat([]binlog.Part{{File: first.File, Size: head}}, parts))
		err = errors.Join(err, to.Sync(), to.Close())
	}
	if err == nil {
		err = s.cfg.chown(unfinished)
	}
	if err == nil {
		err = os.Rename(unfinished, saved)
	}
	if err == nil {
		err = fsutil.SyncDir(filepath.Dir(saved))
	}
	if err != nil {
		_ = os.Remove(unfinished)
		return "", fmt.Errorf("save the removed transactions: %w", err)
	}
	return saved, nil
}

func copyParts(to io.Writer, parts []binlog.Part) error {
	for _, p := range parts {
		f, err := os.Open(p.File)
		if err != nil {
			return err
		}
		_, err = io.Copy(to, io.NewSectionReader(f, p.Offset, p.Size))
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
	return nil
}

// pruneCopies deletes old files of truncated transactions. It keeps cutCopies files, including the one just saved.
func pruneCopies(last string) {
	names, err := filepath.Glob(filepath.Join(filepath.Dir(last), cutPrefix+"*"))
	if err != nil {
		return
	}
	age := make(map[string]time.Time, len(names))
	for _, name := range names {
		if st, err := os.Stat(name); err == nil {
			age[name] = st.ModTime()
		}
	}
	names = slices.DeleteFunc(names, func(name string) bool { return name == last })
	slices.SortFunc(names, func(a, b string) int { return age[b].Compare(age[a]) })
	for _, name := range names[min(cutCopies-1, len(names)):] {
		_ = os.Remove(name)
	}
}

// schemaDir returns the directory name of a schema, or "" if the name is not ASCII.
func schemaDir(name string) string {
	var b strings.Builder
	for _, c := range name {
		switch {
		case c > 0x7f:
			return ""
		case c == '_' || c >= '0' && c <= '9' || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z':
			b.WriteRune(c)
		default:
			fmt.Fprintf(&b, "@%04x", c)
		}
	}
	return b.String()
}

// removeOrphanSchemaDirs removes the empty directory that a CREATE DATABASE leaves behind, before MySQL 9, when
// it is cut off the binary log. That directory would make the next CREATE DATABASE of the same name fail and stop
// the applier. A directory is removed only if the server has no schema of that name.
func (s *Binlogs) removeOrphanSchemaDirs(ctx context.Context) {
	s.orphanMu.Lock()
	names := s.orphanSchemas
	s.orphanSchemas = nil
	s.orphanMu.Unlock()
	for _, name := range names {
		var there int
		err := s.conn.readOne(ctx, []any{&there}, "SELECT COUNT(*) FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = ?", name)
		if dir := schemaDir(name); err == nil && there == 0 && dir != "" {
			err = os.Remove(filepath.Join(s.cfg.DataDir, dir))
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.log.Warn("cannot remove the directory of a rolled-back CREATE DATABASE", "database", name, "err", err)
		}
	}
}

// oneOf returns a function that reports whether a table is in the list.
func oneOf(memory []memtable.Table) func(schema, table string) bool {
	return func(schema, table string) bool {
		return slices.ContainsFunc(memory, func(t memtable.Table) bool { return t.Schema == schema && t.Name == table })
	}
}
