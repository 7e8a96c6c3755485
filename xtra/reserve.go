// This file reserves free disk space for mysqld and Raft, and cancels a copy before the disk fills.

package xtra

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"ha/internal/fsutil"
)

// Large writes, such as clones and backups, must leave some disk space free for mysqld and the Raft store:
// the reserve. CheckSpace checks a write of known size in advance, a Meter checks from within a write
// loop, and Watch monitors the disk while another process writes.
const (
	reserveShare = 20 // 5% of the file system
	reserveMax   = 2 << 30
	// meterStep is the most bytes that a Meter lets the caller write between two checks of the free space.
	meterStep  = 1 << 20
	watchEvery = 20 * time.Millisecond
	// watchSamples is the number of free-space samples in one second, which is how long a writer may take to stop.
	watchSamples = int(time.Second / watchEvery)
)

// ErrNoSpace means that a write would use the disk space reserved for mysqld and the Raft store. Such errors
// also match ENOSPC, so code that handles a full disk handles them too.
var ErrNoSpace = errors.New("not enough disk space")

// Space describes a file system, in bytes.
type Space struct {
	Free    int64 // available to an unprivileged user
	Reserve int64 // how much of Free is reserved for mysqld and the Raft store

	unknown bool // the file system reports no size, as some FUSE mounts do
}

// SpaceOf describes the file system of dir, or of its nearest parent if dir does not exist.
func SpaceOf(dir string) (Space, error) {
	usage, err := fsutil.UsageOf(dir)
	if parent := filepath.Dir(dir); errors.Is(err, unix.ENOENT) && parent != dir {
		return SpaceOf(parent)
	}
	if err != nil {
		return Space{}, &fs.PathError{Op: "statfs", Path: dir, Err: err}
	}
	return Space{
		Free:    usage.Free,
		Reserve: min(usage.Size/reserveShare, reserveMax),
		unknown: usage.Size == 0,
	}, nil
}

// Fits reports whether need bytes can be written without using the reserved disk space.
func (s Space) Fits(need int64) bool { return s.unknown || s.Free-need >= s.Reserve }

type spaceError struct {
	dir   string
	space Space
	need  int64 // the bytes still to be written, or 0 if unknown
}

func (e *spaceError) Error() string {
	text := fmt.Sprintf("%v in %s: %s are free, and ha reserves %s for MySQL and the Raft store",
		ErrNoSpace, e.dir, megabytes(e.space.Free), megabytes(e.space.Reserve))
	if e.need >= meterStep {
		text += fmt.Sprintf("; this operation needs to write %s", megabytes(e.need))
	}
	return text
}

func (e *spaceError) Unwrap() []error { return []error{ErrNoSpace, unix.ENOSPC} }

func megabytes(n int64) string { return fmt.Sprintf("%.1f MB", float64(n)/1e6) }

// CheckSpace returns ErrNoSpace if writing need bytes to dir would use the reserved disk space.
func CheckSpace(dir string, need int64) error {
	_, err := spaceFor(dir, need)
	return err
}

// spaceFor is like CheckSpace, but also returns the file system's free and reserved space.
func spaceFor(dir string, need int64) (Space, error) {
	s, err := SpaceOf(dir)
	if err == nil && !s.Fits(need) {
		err = &spaceError{dir, s, need}
	}
	return s, err
}

// Meter checks the free disk space for a loop that writes to Dir. It makes only about one system call per
// megabyte, so it can be used while commits wait. It is not safe for concurrent use.
type Meter struct {
	Dir    string
	credit int64 // bytes that may be written before the next check
}

// Take must be called before n bytes are written. It returns ErrNoSpace if they would use the
// reserved disk space. Later calls succeed again once space has been freed.
func (m *Meter) Take(n int) error {
	m.credit -= int64(n)
	if m.credit > 0 {
		return nil
	}
	m.credit = 0
	s, err := spaceFor(m.Dir, int64(n))
	if err != nil {
		return err
	}
	m.credit = meterStep
	if !s.unknown {
		m.credit = min(meterStep, s.Reserve/4, s.Free-s.Reserve-int64(n))
	}
	return nil
}

// Watch runs the function write, which fills dir directly or through another process. If the free space is about to
// fall to the reserve, Watch cancels the function's context and returns ErrNoSpace. The caller removes the files.
//
// A writer keeps writing briefly after it is canceled, so Watch adds a safety margin to the reserve: the number of
// bytes written in the last second, but at most the size of the reserve.
func Watch(ctx context.Context, dir string, write func(context.Context) error) error {
	if err := CheckSpace(dir, 0); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go watch(ctx, dir, cancel) // do not wait for this goroutine, because statfs blocks on a hung mount
	err := write(ctx)
	if cause := context.Cause(ctx); err != nil && errors.Is(cause, ErrNoSpace) {
		return cause
	}
	return err
}

func watch(ctx context.Context, dir string, stop context.CancelCauseFunc) {
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	var free [watchSamples]int64 // ring of recent samples
	for i := 0; ; i = (i + 1) % watchSamples {
		if s, err := SpaceOf(dir); err == nil { // errors are ignored, because the writer will report a failing disk itself
			free[i] = s.Free
			var used int64
			for _, before := range free {
				used = max(used, before-s.Free)
			}
			if !s.Fits(min(used, s.Reserve)) {
				stop(&spaceError{dir: dir, space: s})
				return
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}
