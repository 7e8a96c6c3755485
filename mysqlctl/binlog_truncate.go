package mysqlctl

import (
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

	"golang.org/x/sys/unix"

	"ha/mysqlctl/binlog"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/gtid"
)

const (
	cutPrefix = ".ha_cut." // of copies; mysqld takes no file of this name for a log
	cutCopies = 2          // that are kept
)

// Truncation says what TruncateBinlog removed. Nothing if Removed is empty.
type Truncation struct {
	Removed      gtid.Set `json:"removed"`
	Transactions int      `json:"transactions"`
	// Torn: after them stood a part of one more, which went with them.
	Torn  bool   `json:"torn"`
	File  string `json:"file"`  // the binary log
	Bytes int64  `json:"bytes"` // that it lost
	// Copy is a binary log file of its own, beside File, with the head of File and
	// the bytes that were removed: mysqlbinlog reads it, and appended to File
	// without the head they are what was there. The newest two are kept.
	Copy string `json:"copy"`
}

// TruncateBinlog removes from the end of the last binary log the transactions that keep
// lacks, before mysqld is started: it then rolls them back, for recovery commits what
// is in the log and rolls back what is not. The server gets a new server_uuid, since
// it will give the removed GTIDs out again, for other content. keep is what the
// settled primary has executed, read now; that nobody was told OK for what it lacks
// is for the caller to know, no file says it.
//
// No error and nothing removed: keep has all that is there. ErrNoTruncation: keep lacks
// something which a cut would not undo, or it cannot be seen whether it would;
// nothing was touched, and a start shows the divergence in its executed set. Any
// other error: it was not finished, and may be tried again. ErrRunning while mysqld
// runs.
//
// It cuts only if
//   - the last log was never closed, nor recovered: its flag "in use" stands, and no
//     Rotate or Stop event is in it. Otherwise the engine has committed it all.
//   - what keep lacks is in the last log. A rotation waits for prepared commits, so
//     what waits never spans files: all in earlier files is committed.
//     Previous_gtids of the last log say what was logged before it. What came with a
//     clone or by gtid_purged is not in them; that is in the executed set at the
//     last start ([Server.OfflinePosition] uses it too), which keep must have as well,
//     for it is committed also where it stands in the last log.
//   - keep lacks all of the rest, from the first that it lacks.
//   - mysqld rolls back each of them: it ends in an XID event or XA PREPARE, or is a
//     statement that is logged with an XID (atomic DDL), or XA COMMIT, which leaves
//     the transaction prepared. A compressed one is unpacked to see. Or there is nothing to
//     roll back: it changes no row (FLUSH), or only MEMORY tables, which the start empties.
//   - everything from there on can be read, to the end of the file or into a last
//     transaction that was written in part. That one went to no replica: dump threads
//     read what is synced.
//
// The flag "in use" is never written: with it gone mysqld would take the
// transactions for committed, without their rows.
//
// A power loss at any point leaves a state from which it can be run again, or mysqld
// started: first the copy is made durable, then the uuid removed (a new uuid with an
// uncut log is a server that has diverged, no more), and only then the log cut.
//
// It reads the last log, and writes what it removes; the size of the data does not
// matter.
func (s *Server) TruncateBinlog(ctx context.Context, keep gtid.Set) (Truncation, error) {
	for !s.starting.TryLock() { // no Start meanwhile
		if !sleep(ctx, time.Millisecond) {
			return Truncation{}, fmt.Errorf("cut binary log: %w", ctx.Err())
		}
	}
	defer s.starting.Unlock()
	cut, err := s.cutTail(ctx, keep)
	if err != nil {
		return Truncation{}, fmt.Errorf("cut binary log: %w", err)
	}
	return cut, nil
}

func (s *binaryLogs) cutTail(ctx context.Context, keep gtid.Set) (Truncation, error) {
	if s.proc.Alive() || s.proc.findRunning() != 0 || s.files.dataLocked() {
		return Truncation{}, ErrRunning
	}
	if keep.IsEmpty() {
		return Truncation{}, fmt.Errorf("%w: the set to keep is empty", ErrNoTruncation)
	}
	base, err := s.files.readBase()
	if err != nil {
		return Truncation{}, noCut(err)
	}
	if lacking := base.Minus(keep); !lacking.IsEmpty() {
		return Truncation{}, fmt.Errorf("%w: when ha last started the server it had executed %s already", ErrNoTruncation, lacking)
	}
	files, err := s.files.binlogFiles()
	if err != nil {
		return Truncation{}, noCut(err)
	}
	memory, err := s.files.MemoryTables()
	if err != nil {
		return Truncation{}, noCut(err)
	}
	inMemory := func(schema, table string) bool {
		return slices.ContainsFunc(memory, func(t MemoryTable) bool { return t.Schema == schema && t.Name == table })
	}
	// A file that was only just begun has no Previous_gtids yet: then the one before
	// it tells what there is, and has been closed.
	for i := len(files) - 1; i >= 0; i-- {
		t, err := binlog.ReadTail(ctx, files[i], keep, inMemory)
		switch {
		case err != nil && ctx.Err() != nil:
			return Truncation{}, ctx.Err()
		case err != nil:
			return Truncation{}, noCut(fmt.Errorf("%s: %w", filepath.Base(files[i]), err))
		case !t.Begun:
			continue
		case t.Lacking.IsEmpty():
			return Truncation{File: files[i]}, nil
		case t.Refused != nil:
			return Truncation{}, fmt.Errorf("%w: %s: %w: %s", ErrNoTruncation, filepath.Base(files[i]), t.Refused, t.Lacking)
		case i < len(files)-1:
			return Truncation{}, fmt.Errorf("%w: %s, which is not the last, has %s", ErrNoTruncation, filepath.Base(files[i]), t.Lacking)
		}
		return s.cut(files[i], t)
	}
	return Truncation{}, fmt.Errorf("%w: no binary log", ErrNoTruncation)
}

// noCut: what cannot be read is not cut.
func noCut(err error) error {
	if !errors.Is(err, binlog.ErrUnreadable) {
		err = fmt.Errorf("%w: %w", binlog.ErrUnreadable, err)
	}
	return fmt.Errorf("%w: %w", ErrNoTruncation, err)
}

// dataLocked reports whether a process has InnoDB's files open: one that cannot be
// seen otherwise, as it is in another pid namespace.
func (s *dataFiles) dataLocked() bool {
	f, err := os.Open(filepath.Join(s.cfg.DataDir, "ibdata1"))
	if err != nil {
		return false
	}
	defer f.Close() // would drop our own locks on it: we have none
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	err = unix.FcntlFlock(f.Fd(), unix.F_GETLK, &lock)
	return err == nil && lock.Type != unix.F_UNLCK
}

// cut does it. Each step is durable before the next begins.
func (s *binaryLogs) cut(name string, t binlog.Tail) (Truncation, error) {
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return Truncation{}, err
	}
	defer f.Close()
	aside := filepath.Join(filepath.Dir(name), fmt.Sprintf("%s%s.%d", cutPrefix, filepath.Base(name), t.Offset))
	if err := s.copyAside(f, t, aside); err != nil {
		return Truncation{}, fmt.Errorf("copy aside: %w", err)
	}
	if err := os.Remove(filepath.Join(s.cfg.DataDir, "auto.cnf")); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Truncation{}, err
	}
	if err := datadir.SyncDir(s.cfg.DataDir); err != nil {
		return Truncation{}, err
	}
	if err := f.Truncate(t.Offset); err != nil {
		return Truncation{}, err
	}
	if err := f.Sync(); err != nil {
		return Truncation{}, err
	}
	s.unmadeMu.Lock()
	s.unmade = t.Databases
	s.unmadeMu.Unlock()
	cut := Truncation{Removed: t.Lacking, Transactions: t.Transactions, Torn: t.Torn, File: name, Bytes: t.Size - t.Offset, Copy: aside}
	s.log.Warn("binary log cut", "removed", cut.Removed, "transactions", cut.Transactions, "file", name, "copy", aside)
	pruneCopies(aside)
	return cut, nil
}

// copyAside writes the head of a binary log and its tail to a file of its own.
func (s *binaryLogs) copyAside(f *os.File, t binlog.Tail, aside string) error {
	part := aside + ".new"
	to, err := os.OpenFile(part, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, io.MultiReader(io.NewSectionReader(f, 0, t.Head), io.NewSectionReader(f, t.Offset, t.Size-t.Offset)))
	if err == nil {
		err = to.Sync()
	}
	if err = errors.Join(err, to.Close()); err == nil {
		err = s.cfg.chown(part)
	}
	if err == nil {
		err = os.Rename(part, aside)
	}
	if err != nil {
		_ = os.Remove(part)
		return err
	}
	return datadir.SyncDir(filepath.Dir(aside))
}

// pruneCopies removes all copies but the newest, of which last is one.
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

// schemaDir is the directory of a schema; "" for a name with letters that are not in ASCII.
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

// removeUnmade removes what a CREATE DATABASE leaves behind that was cut off the binary
// log: before MySQL 9 its directory stays, and the next CREATE DATABASE of that name fails,
// which would stop the applier. Only an empty directory goes, and only if there is no such
// schema.
func (s *binaryLogs) removeUnmade(ctx context.Context) {
	s.unmadeMu.Lock()
	names := s.unmade
	s.unmade = nil
	s.unmadeMu.Unlock()
	for _, name := range names {
		var there int
		err := s.conn.readOne(ctx, []any{&there}, "SELECT COUNT(*) FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = ?", name)
		if dir := schemaDir(name); err == nil && there == 0 && dir != "" {
			err = os.Remove(filepath.Join(s.cfg.DataDir, dir))
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.log.Warn("a database that was never made may have left its directory behind", "database", name, "err", err)
		}
	}
}
