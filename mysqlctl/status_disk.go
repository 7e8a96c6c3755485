package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

const (
	probeSize = 4096
	// fullBelow is the free space at which a disk is called full: mysqld stops
	// committing before the last byte is gone.
	fullBelow = 1 << 20
	// heldUpFor is how long a commit takes that is asked about.
	heldUpFor = time.Second
	// heldUpSlack: the second question comes after the first, and a commit meets the disk
	// a moment after its beginning.
	heldUpSlack = time.Second
	// fullRetry is when mysqld looks for room again.
	fullRetry = time.Minute
)

// syncTakes is how much longer a sync takes: `make bench-writes` links a slower disk in.
var syncTakes string

// diskProbe lets one probe run at a time: one that hangs would pile up.
type diskProbe struct {
	mu    sync.Mutex
	hung  bool
	syncs []time.Duration // how long they took, the last syncsKept
}

const (
	syncsKept  = 120
	syncsKnown = 30 // with fewer nothing is said
)

// SyncTime is how long a sync takes as a rule, by the probes of the last minutes; 0: not known yet.
func (s *statusMonitor) SyncTime() time.Duration {
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	if len(s.disk.syncs) < syncsKnown {
		return 0
	}
	sorted := slices.Sorted(slices.Values(s.disk.syncs))
	return sorted[len(sorted)/2]
}

// ProbeDisk writes a block to a scratch file on the data's file system, and on that
// of the binary log if it is another, and syncs it: ErrDiskHung if that does not
// return before ctx ends, ErrDiskFull, ErrDiskReadOnly. The block is preallocated,
// so a probe needs no space. ErrDiskWait: the disk is well, and mysqld does not know yet.
// ErrDataRemoved: the data are gone.
func (s *statusMonitor) ProbeDisk(ctx context.Context) error {
	s.disk.mu.Lock()
	if s.disk.hung {
		s.disk.mu.Unlock()
		return fmt.Errorf("%w: an earlier probe still writes", ErrDiskHung)
	}
	s.disk.hung = true
	s.disk.mu.Unlock()
	done := make(chan error, 1)
	go func() {
		took, err := time.Duration(0), ErrDataRemoved
		if there, unknown := s.files.Initialized(); there || unknown != nil || !s.proc.Alive() {
			took, err = probeDisk(s.cfg.DataDir)
		}
		if logs, unknown := s.files.binlogDir(); err == nil && unknown == nil && otherDevice(logs, s.cfg.DataDir) {
			_, err = probeDisk(logs)
		}
		s.disk.mu.Lock()
		s.disk.hung = false
		if err == nil {
			s.disk.syncs = append(s.disk.syncs[max(0, len(s.disk.syncs)-syncsKept+1):], took)
		}
		s.disk.mu.Unlock()
		done <- err
	}()
	select {
	case err := <-done:
		if err == nil {
			err = s.waitsForRoom(ctx)
		}
		return err
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrDiskHung, ctx.Err())
	}
}

// waitsForRoom is ErrDiskWait while commits, or the receiver, are held up that have met a
// full disk. mysqld looks for room again a minute later, however soon there is some, and
// nothing ends that but its death. Commits that wait for acknowledgements have one of
// them that says so. A server that cannot be asked, or is older than 8.0.22 and keeps no
// log that can be, is taken for well.
func (s *statusMonitor) waitsForRoom(ctx context.Context) error {
	fl, err := s.conn.flavor()
	if err != nil {
		return nil //nolint:nilerr // see above
	}
	stalls, err := fl.Stalls(ctx, s.conn.read)
	held, what := stalls.Longest, "commits have been"
	switch {
	case err != nil:
		return nil //nolint:nilerr // see above
	case stalls.Commits > 0 && stalls.AwaitingAck == 0 && held >= heldUpFor:
	case stalls.SilentReceivers > 0:
		held, what = fullRetry, "its receiver is"
	default:
		return nil
	}
	if full, err := fl.DiskWasFull(ctx, s.conn.read, held+heldUpSlack); err != nil || !full {
		return nil //nolint:nilerr // see above
	}
	return fmt.Errorf("%w: %s held up", ErrDiskWait, what)
}

func otherDevice(a, b string) bool {
	var sa, sb unix.Stat_t
	return unix.Stat(a, &sa) == nil && unix.Stat(b, &sb) == nil && sa.Dev != sb.Dev
}

// probeDisk says how long the sync took.
func probeDisk(dir string) (took time.Duration, err error) {
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		return 0, diskError(dir, err)
	}
	if fs.Flags&unix.ST_RDONLY != 0 {
		return 0, fmt.Errorf("%w: %s", ErrDiskReadOnly, dir)
	}
	if fs.Bavail*uint64(fs.Bsize) < fullBelow {
		return 0, fmt.Errorf("%w: %d bytes are free in %s", ErrDiskFull, fs.Bavail*uint64(fs.Bsize), dir)
	}
	f, err := os.OpenFile(filepath.Join(dir, ".ha_probe"), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return 0, diskError(dir, err)
	}
	defer f.Close()
	if _, err := f.WriteAt(make([]byte, probeSize), 0); err != nil {
		return 0, diskError(dir, err)
	}
	began := time.Now()
	err = unix.Fdatasync(int(f.Fd()))
	if d, err := time.ParseDuration(syncTakes); err == nil {
		time.Sleep(d)
	}
	return time.Since(began), diskError(dir, err)
}

// diskError names what can be named.
func diskError(dir string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, unix.EROFS):
		return fmt.Errorf("%w: %s: %w", ErrDiskReadOnly, dir, err)
	case errors.Is(err, unix.ENOSPC), errors.Is(err, unix.EDQUOT):
		return fmt.Errorf("%w: %s: %w", ErrDiskFull, dir, err)
	}
	return fmt.Errorf("probe %s: %w", dir, err)
}
