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

	"ha/internal/fsutil"
	"ha/internal/platform"
	"ha/mysqlctl/binlog"
)

const (
	probeSize = 4096
	// fullBelow is the free space below which a disk counts as full. mysqld stops committing before the
	// free space reaches 0.
	fullBelow = 1 << 20
	// heldUpFor is how long a commit must be stalled before the error log is checked for a full disk.
	heldUpFor = time.Second
	// heldUpSlack is how long before a stall a "disk full" entry in the error log may be dated and still explain
	// the stall. It allows for the delay between the agent's queries, and between a commit's start and its write.
	heldUpSlack = time.Second
	// fullRetry is how long mysqld waits before it retries a write to a full disk.
	fullRetry = time.Minute
)

// syncTakes is an extra delay per sync. TestSlowDisk sets it at link time to simulate a slow disk.
var syncTakes string

// diskProbe allows one probe at a time, so that hung probes do not pile up.
type diskProbe struct {
	mu    sync.Mutex
	hung  bool
	syncs []time.Duration // durations of the last syncsKept syncs
}

const (
	syncsKept  = 120
	syncsKnown = 30 // SyncTime returns 0 until this many syncs have been measured
)

// SyncTime returns the median sync time of the recent probes, or 0 if there are too few.
func (s *Monitor) SyncTime() time.Duration {
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	if len(s.disk.syncs) < syncsKnown {
		return 0
	}
	sorted := slices.Sorted(slices.Values(s.disk.syncs))
	return sorted[len(sorted)/2]
}

// ProbeDisk tests the file systems of the data directory and the binary log by writing and syncing one
// block, which it reuses each time. It returns ErrDiskFull, ErrDiskReadOnly or ErrDataRemoved for those
// conditions, ErrDiskHung if ctx ends first, and ErrDiskWait if mysqld still waits although space was freed.
func (s *Monitor) ProbeDisk(ctx context.Context) error {
	s.disk.mu.Lock()
	if s.disk.hung {
		s.disk.mu.Unlock()
		return fmt.Errorf("%w: an earlier test write has not returned", ErrDiskHung)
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
			err = s.checkDiskWait(ctx)
		}
		return err
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrDiskHung, ctx.Err())
	}
}

// checkDiskWait returns ErrDiskWait while commits or the receiver are stalled after hitting a full disk.
// mysqld retries only after a minute, however soon space is freed, and only killing it ends the wait.
// Commits are not counted if one of them reports waiting for an acknowledgement. A server that cannot be
// queried, or is older than 8.0.22 and so has no error log table, counts as healthy.
func (s *Monitor) checkDiskWait(ctx context.Context) error {
	fl := s.conn.flavor()
	stalls, err := fl.Stalls(ctx, s.conn.read)
	held, what := stalls.Longest, "commits have been"
	switch {
	case err != nil:
		return nil // a server that cannot be queried counts as healthy
	case stalls.Commits > 0 && stalls.AwaitingAck == 0 && held >= heldUpFor:
	case stalls.SilentReceivers > 0:
		held, what = fullRetry, "the replication I/O thread is"
	default:
		return nil
	}
	if full, err := fl.DiskWasFull(ctx, s.conn.read, held+heldUpSlack); err != nil || !full {
		return nil // a server whose error log cannot be queried counts as healthy
	}
	return fmt.Errorf("%w: %s held up", ErrDiskWait, what)
}

func otherDevice(a, b string) bool {
	var sa, sb unix.Stat_t
	return unix.Stat(a, &sa) == nil && unix.Stat(b, &sb) == nil && sa.Dev != sb.Dev
}

// probeDisk writes a block in dir and returns how long the sync took.
func probeDisk(dir string) (took time.Duration, err error) {
	usage, err := fsutil.UsageOf(dir)
	if err != nil {
		return 0, diskError(dir, err)
	}
	if usage.ReadOnly {
		return 0, fmt.Errorf("%w: %s", ErrDiskReadOnly, dir)
	}
	if usage.Free < fullBelow {
		return 0, fmt.Errorf("%w: %d bytes are free in %s", ErrDiskFull, usage.Free, dir)
	}
	f, err := os.OpenFile(filepath.Join(dir, probeFile), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return 0, diskError(dir, err)
	}
	defer f.Close()
	if _, err := f.WriteAt(make([]byte, probeSize), 0); err != nil {
		return 0, diskError(dir, err)
	}
	began := time.Now()
	err = platform.Fdatasync(int(f.Fd()))
	if d, err := time.ParseDuration(syncTakes); err == nil {
		time.Sleep(d)
	}
	return time.Since(began), diskError(dir, err)
}

// diskError wraps err in ErrDiskReadOnly or ErrDiskFull where one applies.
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

// SlowSync is the sync time above which a disk counts as slow. On such a disk, commits are twice as fast if the
// replica's agent sends the semi-sync acknowledgements instead of its mysqld.
const SlowSync = 800 * time.Microsecond

// probeFile is written by each probe, so its time is the agent's last sign of life on that disk.
const probeFile = ".ha_probe"

// CommittedAfterProbe reports whether the server may have committed a transaction more than d after the last disk probe.
func (s *Files) CommittedAfterProbe(d time.Duration) bool {
	probe, err := os.Stat(s.inDir(probeFile))
	if err != nil { // no agent has run with this server
		return false
	}
	limit := probe.ModTime().Add(d)
	names, _ := s.binlogFiles()
	if len(names) == 0 {
		return false
	}
	// A commit that has waited was logged long before, and changes only the redo log. So does a slow shutdown.
	if s.lastRedoWrite().After(limit) {
		if inUse, err := binlog.InUse(names[len(names)-1]); inUse || err != nil {
			return true
		}
	}
	if !s.lastLogged().After(limit) {
		return false
	}
	for _, name := range slices.Backward(names) { // a shutdown or a start changes a file without a transaction
		_, at, err := binlog.ReadEnd(name)
		if err != nil || !at.IsZero() {
			return err != nil || at.After(limit)
		}
	}
	return false
}

// lastRedoWrite returns when InnoDB last wrote its redo log, or the zero time if that is not in the data directory.
func (s *Files) lastRedoWrite() (last time.Time) {
	for _, pattern := range []string{"ib_logfile*", "#innodb_redo/*"} {
		paths, _ := filepath.Glob(filepath.Join(fsutil.GlobQuoted(s.cfg.DataDir), pattern))
		for _, path := range paths {
			if info, err := os.Stat(path); err == nil && info.ModTime().After(last) {
				last = info.ModTime()
			}
		}
	}
	return last
}
