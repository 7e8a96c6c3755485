// This file has the lock on the log's files, which detects a hung disk and times out.

package agentlog

import (
	"errors"
	"sync/atomic"
	"time"

	"ha/internal/wait"
)

// stallAfter is how long one operation on the files may take before the log counts as stalled.
const stallAfter = 2 * time.Second

var errStalled = errors.New("the disk is not responding")

// diskLock is a mutex for the log's files that tracks how long it has been held. A write to a hung disk cannot be
// interrupted, so other goroutines use that time to detect the hang and give up waiting.
type diskLock struct {
	mu    wait.Mutex
	since atomic.Pointer[time.Time] // nil while it is free
}

func (d *diskLock) Lock() {
	d.mu.Lock()
	d.since.Store(new(time.Now()))
}

func (d *diskLock) Unlock() {
	d.since.Store(nil)
	d.mu.Unlock()
}

// heldFor returns how long the current operation on the files has lasted, or 0 if there is none.
func (d *diskLock) heldFor() time.Duration {
	if since := d.since.Load(); since != nil {
		return time.Since(*since)
	}
	return 0
}

func (d *diskLock) stalled() bool { return d.heldFor() > stallAfter }

// within runs f under the lock, and returns errStalled if that takes longer than limit.
// If f has not begun by then, it never runs.
func (d *diskLock) within(limit time.Duration, f func() error) error {
	if d.stalled() {
		return errStalled
	}
	var abandoned atomic.Bool
	done := make(chan error, 1)
	go func() {
		d.Lock()
		defer d.Unlock()
		if !abandoned.Load() {
			done <- f()
		}
	}()
	select {
	case err := <-done:
		return err
	case <-time.After(limit):
		abandoned.Store(true)
		return errStalled
	}
}
