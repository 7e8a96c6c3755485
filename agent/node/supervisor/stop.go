package supervisor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ha/agent/node/internal/nodeutil"
	"ha/coded"
	"ha/internal/wait"
	"ha/raftfsm"
)

const (
	// keptFile in the agent's data directory says who has stopped mysqld. It is not
	// started before that is taken back, by this agent or the next.
	keptFile = "mysqld-stopped"
	// ManualStartEvery is how often somebody else's start of a mysqld that is kept down is
	// looked for.
	ManualStartEvery = 2 * time.Second
)

// ErrStays is why a mysqld that somebody wants to stop goes on.
var ErrStays = errors.New("it goes on running")

func (s *Supervisor) stopFile() string { return filepath.Join(s.cfg.DataDir, keptFile) }

// StoppedBy returns who has stopped mysqld, or "" if nobody has.
func (s *Supervisor) StoppedBy() string {
	text, err := os.ReadFile(s.stopFile())
	if err != nil {
		return ""
	}
	if by := strings.TrimSpace(string(text)); by != "" {
		return by
	}
	return "somebody"
}

// Stop shuts mysqld down cleanly and keeps it down. Unless by is "", later agents keep it down too.
// beforeStop is called when no start is in progress any more.
func (s *Supervisor) Stop(ctx context.Context, by string, beforeStop func()) error {
	kept, down := s.StoppedBy() != "", false
	s.change(func() { down, s.down, s.ordered = s.down, true, false })
	alive := false
	err := s.betweenStarts(ctx, func() { // one that comes up now would be taken for somebody's
		alive = s.md.Alive()
		s.stopping = alive // else there is no end of it that would be noticed
	})
	if err == nil && by != "" {
		err = nodeutil.WriteDurably(s.stopFile(), by+"\n")
	}
	beforeStop()
	if err == nil && alive {
		err = s.md.Stop(ctx)
	}
	if err != nil {
		if !kept { // else it stays down, as it was
			_ = os.Remove(s.stopFile())
		}
		s.change(func() { s.down, s.stopping = down, false })
		nodeutil.Signal(s.wake)
		return fmt.Errorf("%w: %w", ErrStays, err)
	}
	return nil
}

// MarkHostShutdown records that mysqld was stopped because its host is shutting down.
func (s *Supervisor) MarkHostShutdown() { s.change(func() { s.ended = true }) }

// KeepDown prevents any further start of mysqld by this agent.
func (s *Supervisor) KeepDown() {
	s.change(func() { s.down, s.ended, s.ordered = true, true, false })
	nodeutil.Signal(s.wake)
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
	s.change(func() { s.down, s.ended, failed = false, false, s.failed })
	nodeutil.Signal(s.wake)
	s.cfg.Trigger()
	return failed
}

// AwaitUp waits until mysqld runs. It gives up after two more failed starts than before.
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
		case <-ctx.Done():
			return errors.Join(context.Cause(ctx), err)
		}
	}
}

// WatchManualStart cancels a Stop when somebody starts mysqld by other means.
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
			s.log.Warn("somebody has started mysqld, which was kept down", "pid", s.md.PID())
			_ = os.Remove(s.stopFile())
			s.change(func() { s.down = false })
			nodeutil.Signal(s.wake)
		}
	}
	return ctx.Err()
}

// stoppedProblem returns the problem to report while mysqld is kept down.
func (s *Supervisor) stoppedProblem() (raftfsm.Problem, bool) {
	by := s.StoppedBy()
	s.mu.Lock()
	ended := s.ended
	s.mu.Unlock()
	if by == "" && ended {
		return raftfsm.Problem{Code: coded.CodeKeptDown, Text: "mysqld was ended for a shutdown of this host, and stays down until `ha mysqld start` or until the agent is restarted"}, true
	}
	return raftfsm.Problem{Code: coded.CodeKeptDown, Text: "mysqld was stopped by " + by + " and stays down until `ha mysqld start`"}, by != ""
}

// errKeptDown is why mysqld is not started.
var errKeptDown = errors.New("mysqld is kept down, as somebody has stopped it or this host is being stopped")

// StopForReplace shuts down a mysqld whose data will be replaced, and kills it after timeout.
func (s *Supervisor) StopForReplace(ctx context.Context, timeout time.Duration) error {
	if !s.md.Alive() {
		return nil
	}
	s.mu.Lock()
	s.stopping = true
	s.mu.Unlock()
	limited, cancel := context.WithTimeout(ctx, timeout)
	err := s.md.StopFast(limited)
	cancel()
	if err == nil && !s.md.Alive() {
		return nil
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return s.KillFor(ctx, KillReplaced, errors.Join(errors.New("it does not shut down"), err))
}
