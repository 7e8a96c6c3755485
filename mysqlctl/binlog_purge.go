package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"ha/internal/fsutil"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// Binlog is one file of the server's binary log.
type Binlog struct {
	Name   string // without a directory
	Size   int64
	Closed time.Time // when the file was last written to
}

// List lists the binary logs, oldest first; the last is the active one. It runs no SQL, because
// SHOW BINARY LOGS blocks behind a rotation that waits for commits.
func (s *Binlogs) List() ([]Binlog, error) {
	names, err := s.files.binlogFiles()
	if err != nil {
		return nil, err
	}
	files := make([]Binlog, 0, len(names))
	for _, name := range names {
		st, err := os.Stat(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue // deleted by hand, but still in the index
		}
		if err != nil {
			return nil, err
		}
		files = append(files, Binlog{filepath.Base(name), st.Size(), st.ModTime()})
	}
	return files, nil
}

// Paths returns the paths of the binary logs, oldest first.
func (s *Binlogs) Paths() ([]string, error) { return s.files.binlogFiles() }

// BinlogSize returns the size of the active binary log in bytes. It runs no SQL.
func (s *Binlogs) BinlogSize() (int64, error) {
	names, err := s.files.binlogFiles()
	if err != nil || len(names) == 0 {
		return 0, err
	}
	st, err := os.Stat(names[len(names)-1])
	if err != nil {
		return 0, err
	}
	return st.Size(), nil
}

// BinlogSpace returns the size and the free space of the binary logs' file system in bytes.
func (s *Binlogs) BinlogSpace() (size, free int64, err error) {
	dir, err := s.files.binlogDir()
	if err != nil {
		return 0, 0, err
	}
	usage, err := fsutil.UsageOf(dir)
	return usage.Size, usage.Free, err
}

// BinlogBefore returns the Previous_gtids of a binary log. It asks the server, because the file may
// be encrypted.
func (s *Binlogs) BinlogBefore(ctx context.Context, name string) (gtid.Set, error) {
	set, err := previousGTIDs(ctx, s.conn.flavor(), s.conn.read, name)
	if err != nil {
		return gtid.Set{}, fmt.Errorf("binary log %s: %w", name, err)
	}
	return set, nil
}

func previousGTIDs(ctx context.Context, fl flavor.Flavor, q flavor.Querier, name string) (gtid.Set, error) {
	set, found, err := fl.PreviousGTIDs(ctx, q, name)
	if err == nil && !found {
		err = fmt.Errorf("%w: the file has no Previous_gtids event", binlog.ErrUnreadable)
	}
	return set, err
}

// PurgeTo removes the binary logs older than the named one, but stops at the first log that a replica
// is reading. The statement does no harm if it finishes after ctx has ended.
func (s *Binlogs) PurgeTo(ctx context.Context, name string) error {
	return s.conn.exec(ctx, "PURGE BINARY LOGS TO "+flavor.Quote(name))
}

// flushMinFree is the free space required to rotate a replica's binary log. It leaves room for what the
// applier writes meanwhile.
const flushMinFree = 16 << 20

// FlushBinlog rotates the binary log on a replica, so that replicas that attach later find their
// position at once instead of scanning a long file. It refuses where the statement could hang and
// ignore KILL: if commits may wait for acknowledgements (ErrWaitingCommits) or the disk is nearly full
// (ErrDiskFull).
func (s *Binlogs) FlushBinlog(ctx context.Context) error {
	st, err := s.monitor.Status(ctx)
	if err != nil {
		return err
	}
	if st.Source.On || st.Source.Enabled {
		return fmt.Errorf("flush binary log: %w", ErrWaitingCommits)
	}
	if _, free, err := s.BinlogSpace(); err == nil && free < flushMinFree {
		return fmt.Errorf("flush binary log: %w", ErrDiskFull)
	}
	return s.conn.exec(ctx, "FLUSH NO_WRITE_TO_BINLOG BINARY LOGS")
}
