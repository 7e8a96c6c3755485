package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"ha/mysqlctl/binlog"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// Binlog is one file of the server's binary log.
type Binlog struct {
	Name   string // without a directory
	Size   int64
	Closed time.Time // when it was last written to
}

// Binlogs lists the binary logs, the oldest first; the last is being written to. No
// SQL: SHOW BINARY LOGS hangs behind a rotation that waits for commits.
func (s *binaryLogs) Binlogs() ([]Binlog, error) {
	names, err := s.files.binlogFiles()
	if err != nil {
		return nil, err
	}
	files := make([]Binlog, 0, len(names))
	for _, name := range names {
		st, err := os.Stat(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue // somebody has removed it by hand: the index has it still
		}
		if err != nil {
			return nil, err
		}
		files = append(files, Binlog{filepath.Base(name), st.Size(), st.ModTime()})
	}
	return files, nil
}

// BinlogSize is how long the binary log is that is being written to, in bytes. No SQL.
func (s *binaryLogs) BinlogSize() (int64, error) {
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

// BinlogRoom is how large the file system of the binary logs is, and what of it is
// free, in bytes.
func (s *binaryLogs) BinlogRoom() (size, free int64, err error) {
	var st unix.Statfs_t
	dir, err := s.files.binlogDir()
	if err != nil {
		return 0, 0, err
	}
	if err := unix.Statfs(dir, &st); err != nil {
		return 0, 0, err
	}
	return int64(st.Blocks) * st.Bsize, int64(st.Bavail) * st.Bsize, nil
}

// BinlogBefore returns what is in the binary logs before this one, and was before them.
// The server is asked, as the file may be encrypted.
func (s *binaryLogs) BinlogBefore(ctx context.Context, name string) (gtid.Set, error) {
	fl, err := s.conn.flavor()
	if err != nil {
		return gtid.Set{}, err
	}
	set, found, err := fl.PreviousGTIDs(ctx, s.conn.read, name)
	if err == nil && !found {
		err = fmt.Errorf("%w: it has no Previous_gtids", binlog.ErrUnreadable)
	}
	if err != nil {
		return gtid.Set{}, fmt.Errorf("binary log %s: %w", name, err)
	}
	return set, nil
}

// TakePurging sees to it that the server purges no binary logs by itself, and returns
// after how long it would: 0 is never. ErrUnsupported before 8.0.29: it goes on then.
// ErrBusy: an earlier statement hangs in the server, as a PURGE does on a full disk,
// where no KILL ends it; more would pile up.
func (s *binaryLogs) TakePurging(ctx context.Context) (after time.Duration, err error) {
	fl, err := s.conn.flavor()
	if err != nil {
		return 0, err
	}
	r, err := fl.Retention(ctx, s.conn.read, s.cfg.Account.User)
	switch autoPurge := fl.Name(flavor.BinlogAutoPurge); {
	case err != nil:
		return 0, fmt.Errorf("retention of binary logs: %w", err)
	case r.Stuck != "":
		return 0, fmt.Errorf("%w: %s", ErrBusy, r.Stuck)
	case !r.Switchable:
		return 0, fmt.Errorf("%w: %s", ErrUnsupported, autoPurge)
	case r.AutoPurge:
		if err := s.conn.exec(ctx, "SET GLOBAL "+autoPurge+" = OFF"); err != nil {
			return 0, fmt.Errorf("%s: %w", autoPurge, err)
		}
	}
	return r.After, nil
}

// PurgeTo removes the binary logs before this one, but for the first that a replica is
// reading and those after it. What happens late harms nobody.
func (s *binaryLogs) PurgeTo(ctx context.Context, name string) error {
	return s.conn.exec(ctx, "PURGE BINARY LOGS TO "+flavor.Quote(name))
}
