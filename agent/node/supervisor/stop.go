// This file shuts mysqld down on request and keeps it down, also across restarts of the agent.

package supervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"ha/internal/coded"
	"ha/internal/statefile"
	"ha/internal/wait"
	"ha/raftfsm"
)

// ManualStartEvery is how often to check whether a mysqld that is kept down was started by other means.
const ManualStartEvery = 2 * time.Second

// ErrStillRunning means that Stop failed and mysqld is still running.
var ErrStillRunning = errors.New("mysqld is still running")

// ErrLeftDown means that mysqld is not started before the node's maintenance ends.
var ErrLeftDown = errors.New("mysqld is not started during maintenance")

func (s *Supervisor) stopFile() string { return filepath.Join(s.cfg.DataDir, statefile.Stopped.Name) }

// StoppedBy returns who stopped mysqld, or "" if it was not stopped.
func (s *Supervisor) StoppedBy() string {
	by, found, _ := statefile.Stopped.At(s.stopFile()).Read() // a damaged file only lacks the name
	if !found {
		return ""
	}
	return cmp.Or(by, "somebody")
}

// Stop shuts mysqld down cleanly and keeps it down. If by (the operator's name) is set, mysqld also stays down when
// the agent restarts. beforeStop is called just before the shutdown, once mysqld is no longer starting.
func (s *Supervisor) Stop(ctx context.Context, by string, beforeStop func()) error {
	kept, down := s.StoppedBy() != "", false
	s.change(func() { down, s.down, s.ordered = s.down, true, false })
	alive := false
	err := s.betweenStarts(ctx, func() { // wait, or a start in progress would later be mistaken for a manual start
		alive = s.md.Process.Alive()
		s.stopping = alive // if mysqld is already down, no exit will clear the flag
	})
	if err == nil && by != "" {
		err = statefile.Stopped.At(s.stopFile()).Write([]byte(by + "\n"))
	}
	beforeStop()
	if err == nil && alive {
		err = s.md.Stop(ctx)
	}
	if err != nil {
		if !kept { // keep the file if an earlier Stop wrote it
			_ = os.Remove(s.stopFile())
		}
		s.change(func() { s.down, s.stopping = down, false })
		wait.Signal(s.wake)
		return fmt.Errorf("%w: %w", ErrStillRunning, err)
	}
	return nil
}

// MarkHostShutdown records that mysqld was stopped because its host is shutting down.
func (s *Supervisor) MarkHostShutdown() { s.change(func() { s.hostShutdown = true }) }

// KeepDown prevents any further start of mysqld by this agent.
func (s *Supervisor) KeepDown() {
	s.change(func() { s.down, s.hostShutdown, s.ordered = true, true, false })
	wait.Signal(s.wake)
}

// ExpectRestart announces that mysqld is about to exit and must then be started again.
func (s *Supervisor) ExpectRestart() {
	s.change(func() { s.stopping, s.ordered = true, true })
}

// Resume undoes Stop and waits until mysqld runs.
func (s *Supervisor) Resume(ctx context.Context) error {
	if err := os.Remove(s.stopFile()); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return s.AwaitUp(ctx, s.AllowStart())
}

// AllowStart lets mysqld start again. It returns the number of failed starts so far, for AwaitUp.
func (s *Supervisor) AllowStart() (failed uint64) {
	s.change(func() { s.down, s.hostShutdown, failed = false, false, s.failed })
	wait.Signal(s.wake)
	s.cfg.Trigger()
	return failed
}

// AwaitUp waits until mysqld runs, two more starts have failed, or maintenance prevents the start. before is the
// result of AllowStart.
func (s *Supervisor) AwaitUp(ctx context.Context, before uint64) error {
	for {
		s.mu.Lock()
		err, failed, changed := s.err, s.failed-before, s.changed
		s.mu.Unlock()
		if s.IsUp() {
			return nil
		}
		if failed > 1 {
			return fmt.Errorf("mysqld does not start: %w", err)
		}
		select {
		case <-changed:
		case <-time.After(2 * ManualStartEvery): // by then, a mysqld that was started by hand has been adopted
			if s.cfg.InMaintenance() && !s.md.Process.Alive() {
				return ErrLeftDown
			}
		case <-ctx.Done():
			return errors.Join(context.Cause(ctx), err)
		}
	}
}

// WatchManualStart resumes supervising a mysqld that was kept down, if it is started outside the agent.
func (s *Supervisor) WatchManualStart(ctx context.Context) error {
	for wait.Idle(ctx, ManualStartEvery) == nil {
		s.mu.Lock()
		stopping := s.stopping
		s.mu.Unlock()
		if s.StoppedBy() == "" || stopping {
			continue
		}
		found := s.IsUp()
		if !found {
			found, _ = s.md.Adopt(ctx)
		}
		if found {
			s.log.Warn("mysqld was meant to stay stopped, but has been started manually", "pid", s.md.Process.PID())
			_ = os.Remove(s.stopFile())
			s.change(func() { s.down = false })
			wait.Signal(s.wake)
		}
	}
	return ctx.Err()
}

// stoppedProblem returns the problem to report while mysqld is kept down.
func (s *Supervisor) stoppedProblem() (raftfsm.Problem, bool) {
	by := s.StoppedBy()
	s.mu.Lock()
	ended := s.hostShutdown
	s.mu.Unlock()
	if by == "" && ended {
		return raftfsm.Problem{
			Code: coded.CodeKeptDown,
			Text: "mysqld was stopped for a shutdown of this host, and stays down until `ha mysqld start` or until the agent is restarted",
		}, true
	}
	return raftfsm.Problem{Code: coded.CodeKeptDown, Text: "mysqld was stopped by " + by + " and stays down until `ha mysqld start`"}, by != ""
}

// errKeptDown is returned on an attempt to start a mysqld that must stay stopped.
var errKeptDown = errors.New("mysqld is kept down: an operator stopped it, or this host is shutting down")

// StopForReplace shuts down a mysqld whose data will be replaced, and kills it after timeout.
func (s *Supervisor) StopForReplace(ctx context.Context, timeout time.Duration) error {
	if !s.md.Process.Alive() {
		return nil
	}
	s.mu.Lock()
	s.stopping = true
	s.mu.Unlock()
	limited, cancel := context.WithTimeout(ctx, timeout)
	err := s.md.StopFast(limited)
	cancel()
	if err == nil && !s.md.Process.Alive() {
		return nil
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return s.KillFor(ctx, KillReplaced, errors.Join(errors.New("mysqld did not shut down"), err))
}
