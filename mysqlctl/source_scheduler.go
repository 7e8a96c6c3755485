// This file keeps MariaDB's event scheduler off while the server is read-only.

package mysqlctl

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"ha/internal/statefile"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/option"
)

// A server that lacks flavor.SuperReadOnly runs its enabled events while it is read-only, and an event whose definer
// is an administrator then writes. Events are still enabled on a former primary and on a copy of the primary.
// So ha keeps the event scheduler of such a server off until the server accepts writes.

// pausedScheduler remembers that the event scheduler is to run once the server accepts writes.
type pausedScheduler struct {
	now    atomic.Pointer[bool] // nil until it is set; the file has what an earlier run of the agent knew
	saving sync.Mutex
}

func (p *pausedScheduler) get(dataDir string) bool {
	if paused := p.now.Load(); paused != nil {
		return *paused
	}
	return statefile.Scheduler.In(dataDir).Marked()
}

// set saves the state in the background, because a fence must not wait for the disk.
func (p *pausedScheduler) set(dataDir string, paused bool) {
	p.now.Store(&paused)
	go p.save(dataDir)
}

// save ignores errors. Without the file, a restarted agent leaves the scheduler off, which `ha doctor` reports.
func (p *pausedScheduler) save(dataDir string) {
	p.saving.Lock()
	defer p.saving.Unlock()
	if path := filepath.Join(dataDir, statefile.Scheduler.Name); p.get(dataDir) {
		if f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL, 0o600); err == nil {
			_ = f.Close()
		}
	} else {
		_ = os.Remove(path)
	}
}

// startsPaused reports whether ha starts the server without the event scheduler that its options ask for.
func startsPaused(fl flavor.Flavor, configured option.Set) bool {
	o, named := configured["event_scheduler"]
	return named && datadir.SameValue(o.Value(), "ON") && !fl.Has(flavor.SuperReadOnly)
}

// SchedulerPaused reports whether the event scheduler is off only until the server accepts writes.
func (s *Primary) SchedulerPaused() bool {
	return !s.conn.flavor().Has(flavor.SuperReadOnly) && s.scheduler.get(s.cfg.DataDir)
}

// pauseScheduler stops the event scheduler of a server that has become read-only.
func (s *Primary) pauseScheduler(ctx context.Context) error {
	if s.conn.flavor().Has(flavor.SuperReadOnly) {
		return nil
	}
	var running bool
	if err := s.conn.readOne(ctx, []any{&running}, "SELECT @@global.event_scheduler = 'ON'"); err != nil || !running {
		return err
	}
	s.scheduler.set(s.cfg.DataDir, true)
	if err := s.conn.exec(ctx, "SET GLOBAL event_scheduler = OFF"); err != nil {
		return fmt.Errorf("stop the event scheduler: %w", err)
	}
	return nil
}

// resumeScheduler undoes pauseScheduler on a server that accepts writes.
func (s *Primary) resumeScheduler(ctx context.Context) error {
	if !s.SchedulerPaused() {
		return nil
	}
	if err := s.conn.exec(ctx, "SET GLOBAL event_scheduler = ON"); err != nil {
		return fmt.Errorf("start the event scheduler: %w", err)
	}
	s.scheduler.set(s.cfg.DataDir, false)
	return nil
}
