// Package supervisor starts, stops and kills mysqld, and tracks the state of its process. It restarts mysqld after an
// exit, and attaches to one that is already running. Start at supervisor.go. kill.go is the only code that kills
// mysqld.
//
// The command line and the steps of a start are in mysqlctl, and watching the process is in mysqlctl/process. Whether
// the cluster can spare the server for a planned stop is decided in agent/restart.
package supervisor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/bits"
	"sync"
	"time"

	"ha/agent/node/lease"
	"ha/agent/node/mysqld"
	"ha/internal/wait"
	"ha/mysqlctl/conn"
	"ha/raftfsm"
)

const (
	restartFirst = time.Second      // the initial backoff after a failed start
	restartMax   = 30 * time.Second // the longest backoff between two restarts
	// RestartReset is how long mysqld must stay up not to count as crash-looping.
	RestartReset = time.Minute
	// maintenanceDelay is the wait before a restart of mysqld. An operator may have just started maintenance
	// and stopped mysqld, and this node needs time to learn of that.
	maintenanceDelay = 300 * time.Millisecond
	// AdoptTimeout limits connecting to a mysqld that is already running.
	AdoptTimeout        = 5 * time.Second
	killSessionsTimeout = time.Second // timeout for killing the SQL sessions of the previous agent process
)

// Server is the part of mysqld that the supervisor uses.
type Server struct {
	mysqld.Lifecycle
	Process mysqld.Process
	Primary mysqld.Primary
}

// Config configures a [Supervisor]. All callbacks are required, and run without its locks.
type Config struct {
	Server       Server // nil on a witness
	Tokens       *lease.Tokens
	Clock        lease.Clock
	Log          *slog.Logger
	DataDir      string // the agent's data directory, not mysqld's
	StartTimeout time.Duration

	// InMaintenance reports whether mysqld must be neither started nor killed.
	InMaintenance func() bool
	// Start makes one attempt to start mysqld. AfterStart is called after each attempt, even a failed one.
	Start      func(context.Context) error
	AfterStart func()
	// OnAdopt is called when the agent has connected to a mysqld that was already running, before IsUp returns true.
	OnAdopt func()
	// OnDead is called as soon as mysqld has stopped working, and OnExit when its process has finished exiting.
	OnDead func()
	OnExit func(expected bool)
	// SafeShutdown, if set, reports whether mysqld shuts down without reporting success for unacknowledged commits.
	SafeShutdown func() bool
	// Trigger makes the node send a report to the coordinator at once.
	Trigger func()
}

// Supervisor tracks whether mysqld runs, and is the only component that starts it. An order that needs
// mysqld calls EnsureUp. If the order is cancelled, the start continues.
type Supervisor struct {
	cfg    Config
	md     Server
	tokens *lease.Tokens
	clock  lease.Clock
	log    *slog.Logger

	kills     *killLog
	stopped   stopped
	poisoning sync.WaitGroup

	mu           sync.Mutex
	up           bool // SQL has answered since this mysqld was started or found
	starting     bool
	held         bool   // no start is allowed while the data are being swapped
	down         bool   // no start is allowed: an operator stopped mysqld, or the host is shutting down
	hostShutdown bool   // the host is shutting down
	ordered      bool   // an order requires mysqld to start, even on a former primary
	failed       uint64 // total failed starts
	inRow        uint64 // consecutive failed starts
	err          error  // why mysqld is not up; during a start, why the previous attempt failed
	upSince      time.Duration
	began        time.Duration // when the current attempt began
	stopping     bool          // the next exit is expected
	changed      chan struct{}
	wake         chan struct{}
}

// New returns a supervisor. It does not touch mysqld.
func New(cfg Config) *Supervisor {
	s := &Supervisor{cfg: cfg, md: cfg.Server, tokens: cfg.Tokens, clock: cfg.Clock, log: cfg.Log,
		kills: openKillLog(cfg.DataDir, cfg.Log), changed: make(chan struct{}), wake: make(chan struct{}, 1)}
	s.down = s.StoppedBy() != ""
	return s
}

// change updates the state and wakes all waiters.
func (s *Supervisor) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
	close(s.changed)
	s.changed = make(chan struct{})
}

// State returns the state of the mysqld process as the supervisor last saw it. It does not query mysqld.
func (s *Supervisor) State() (raftfsm.MysqldState, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.starting:
		return raftfsm.MysqldStarting, s.err
	case !s.md.Process.Alive():
		return raftfsm.MysqldDown, s.err
	case s.up:
		return raftfsm.MysqldRunning, nil
	case s.tokens.Now().Role == lease.RolePrimary:
		return raftfsm.MysqldHung, s.err
	case s.inRow == 0 && !errors.As(s.err, new(unmanagedError)):
		return raftfsm.MysqldStarting, nil // mysqld was found running and is probably in crash recovery
	}
	return raftfsm.MysqldStarting, s.err
}

// RefusedFromStart returns the login error if mysqld is running but has never accepted this agent's login, or nil.
func (s *Supervisor) RefusedFromStart() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.up || s.starting || !conn.IsServerError(s.err) || !s.md.Process.Alive() {
		return nil
	}
	return s.err
}

// StartingFor returns how long mysqld has been starting, or 0 if it is not starting.
func (s *Supervisor) StartingFor() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.starting {
		return 0
	}
	return s.clock.Boottime() - s.began
}

// IsUp reports whether mysqld is running and has answered at least one query since it started.
func (s *Supervisor) IsUp() bool {
	state, _ := s.State()
	return state == raftfsm.MysqldRunning
}

// startError marks a failure to initialize or start mysqld.
type startError struct{ error }

func (e startError) Unwrap() error { return e.error }

// StartFailed marks err as a failure to initialize or start mysqld, for [ReportError].
func StartFailed(err error) error { return startError{err} }

// ReportError records in a report why mysqld is not running. If mysqld is starting, any err other than ErrExited
// is reported as the reason why the previous attempt to start it failed.
func ReportError(r *raftfsm.Report, err error) {
	r.MysqldErr = err.Error()
	failed := errors.As(err, new(startError))
	if failed {
		r.MysqldErr = raftfsm.StartFailedText(err)
	}
	lastStartFailed := r.Mysqld == raftfsm.MysqldDown && failed
	startIsBlocked := r.Mysqld == raftfsm.MysqldStarting && !errors.Is(err, ErrExited)
	if lastStartFailed || startIsBlocked {
		r.StartError = &raftfsm.StartError{Text: raftfsm.ShortStartError(r.MysqldErr)}
	}
}

// unmanagedError reports a running mysqld that the agent did not start. Its value is the process ID.
type unmanagedError int

func (e unmanagedError) Error() string {
	return fmt.Sprintf("a mysqld that the agent did not start already runs on this data directory (process %d): "+
		"stop it, and keep the init system from starting it (systemctl disable --now mysql)", int(e))
}

// Adopt connects to a mysqld that is already running, if there is one.
func (s *Supervisor) Adopt(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, AdoptTimeout)
	defer cancel()
	found, err := s.md.Adopt(ctx)
	if found && conn.Denied(err) && s.tokens.Now().Role == lease.RoleNone {
		err = startError{unmanagedError(s.md.Process.PID())}
	}
	if found && err == nil {
		s.cfg.OnAdopt()
		own, cancel := context.WithTimeout(ctx, killSessionsTimeout)
		err = s.md.Primary.KillOwnSessions(own)
		cancel()
	}
	s.change(func() {
		s.up = found && err == nil
		s.err = err
		if s.up && !s.stopping {
			s.ordered = false // the order must not also allow the start after the next crash
		}
		if s.up || found && s.upSince == 0 {
			s.upSince = s.clock.Boottime()
		}
	})
	if found && err == nil {
		s.log.Info("mysqld is already running", "pid", s.md.Process.PID())
	}
}

// Run starts mysqld whenever that is allowed, and notices when it exits.
func (s *Supervisor) Run(ctx context.Context) error {
	fails := 0
	for ctx.Err() == nil {
		s.mu.Lock()
		up := s.up // unlike IsUp, this stays true until the exit has been handled
		s.mu.Unlock()
		switch {
		case s.md.Process.Alive() && !up: // the process exists, but does not answer queries yet
			s.Adopt(ctx)
			if !s.IsUp() {
				s.waitFor(ctx, s.md.Process.Exited(), restartFirst)
			}
		case up:
			select {
			case <-s.md.Process.Dead():
				s.cfg.OnDead()
			case <-ctx.Done():
			}
			s.endCrash(ctx)
			select {
			case <-s.md.Process.Exited():
				fails = s.exited(fails)
				if fails == 0 { // otherwise the backoff already waits
					s.waitFor(ctx, nil, maintenanceDelay)
				}
			case <-ctx.Done():
			}
		case s.cfg.InMaintenance(): // do not start mysqld, but notice if an operator does
			s.waitFor(ctx, nil, ManualStartEvery)
			_, _ = s.md.Adopt(ctx)
		case !s.mayStart():
			if woken := s.waitFor(ctx, nil, ManualStartEvery); !woken {
				s.findFormerPrimary(ctx)
			}
		case fails > 0 && !s.orderedUp():
			woken := s.waitFor(ctx, nil, wait.Backoff(fails, restartFirst, restartMax))
			wokenWithoutOrder := woken && !s.orderedUp()
			if wokenWithoutOrder || s.cfg.InMaintenance() || !s.mayStart() {
				continue // check again whether it may start
			}
			fallthrough
		default:
			if s.start(ctx) {
				continue
			}
			fails++
		}
	}
	return ctx.Err()
}

// findFormerPrimary notices if an operator or the init system has started a former primary that waits for an order.
// An unknown process would be neither fenced nor sealed, and that order might never come.
func (s *Supervisor) findFormerPrimary(ctx context.Context) {
	s.mu.Lock()
	waits := !s.held && !s.down
	s.mu.Unlock()
	if waits && ctx.Err() == nil {
		ctx, cancel := context.WithTimeout(ctx, AdoptTimeout)
		defer cancel()
		_, _ = s.md.Adopt(ctx) // Run connects to it, and reports any error
	}
}

// waitFor waits for a signal on s.wake or ch, for at most d. It returns true for s.wake only.
func (s *Supervisor) waitFor(ctx context.Context, ch <-chan struct{}, d time.Duration) bool {
	select {
	case <-s.wake:
		return true
	case <-ch:
	case <-time.After(d):
	case <-ctx.Done():
	}
	return false
}

func (s *Supervisor) orderedUp() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ordered
}

// mayStart reports whether mysqld may start. A former primary starts only on an order, because its last
// transactions may have to be truncated before crash recovery commits them.
func (s *Supervisor) mayStart() bool {
	role := s.tokens.Now().Role
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.held && !s.down && (s.ordered || role != lease.RolePrimary)
}

// exited records that mysqld has exited, and returns the updated count of crashes, which sets the restart delay.
func (s *Supervisor) exited(fails int) int {
	now := s.clock.Boottime()
	var wanted bool
	s.change(func() {
		wanted = s.stopping
		switch {
		case now-s.upSince > RestartReset:
			fails = 0
		case !wanted:
			fails++
		}
		s.up = false
		s.stopping = false
		s.upSince = 0
		s.err = ErrExited
	})
	s.cfg.OnExit(wanted)
	return fails
}

// start makes one attempt to start mysqld, and returns false if it failed.
func (s *Supervisor) start(ctx context.Context) bool {
	held := false
	s.change(func() {
		if held = s.held; held { // Hold was called since the last check
			return
		}
		s.starting = true
		s.up = false
		s.stopping = false
		s.began = s.clock.Boottime()
		if s.inRow == 0 { // otherwise keep the last error until a start succeeds
			s.err = nil
		}
	})
	if held {
		return true
	}
	s.cfg.Trigger()
	limited, cancel := s.md.Process.Starting(ctx, s.cfg.StartTimeout)
	err := s.startUnlessStopped(limited)
	late := limited.Err() != nil
	cancel()
	// Kill mysqld only if the start timed out. After other errors Run keeps trying to connect to it.
	if err != nil && late && ctx.Err() == nil && !conn.IsServerError(err) {
		err = errors.Join(err, s.KillFor(ctx, KillStartTimeout, err))
	}
	s.change(func() {
		s.starting = false
		s.ordered = false
		if err == nil {
			s.up, s.upSince = true, s.clock.Boottime()
			s.inRow = 0
			s.err = nil
			return
		}
		s.failed++
		s.inRow++
		// Log repeated failures only each time the number of attempts doubles.
		if bits.OnesCount64(s.inRow) == 1 && ctx.Err() == nil {
			s.log.Warn("mysqld does not start", "attempts", s.inRow, "err", err)
		}
		s.err = err
	})
	s.cfg.AfterStart()
	s.cfg.Trigger()
	return err == nil
}

func (s *Supervisor) startUnlessStopped(ctx context.Context) error {
	s.mu.Lock()
	down := s.down
	s.mu.Unlock()
	if down { // Stop was called after the check in mayStart
		return errKeptDown
	}
	return s.cfg.Start(ctx)
}

// EnsureUp starts mysqld for an order if it is down. It waits until mysqld is up, the attempt has failed,
// or ctx ends.
func (s *Supervisor) EnsureUp(ctx context.Context) error {
	first := true
	var failed uint64
	for {
		if s.IsUp() {
			return nil
		}
		s.mu.Lock()
		if first {
			failed, first = s.failed, false
			s.ordered = true
			wait.Signal(s.wake)
		}
		err, changed, now, down := s.err, s.changed, s.failed, s.down
		s.mu.Unlock()
		if down || s.cfg.InMaintenance() {
			return errKeptDown
		}
		if now > failed {
			return fmt.Errorf("start mysqld: %w", err)
		}
		if s.IsUp() {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("wait for mysqld: %w", context.Cause(ctx))
		}
	}
}

// Hold prevents starts of mysqld until Release. It waits for a start that is in progress.
func (s *Supervisor) Hold(ctx context.Context) error {
	return s.betweenStarts(ctx, func() { s.held = true })
}

// betweenStarts waits until no start of mysqld is in progress, and then changes the state.
func (s *Supervisor) betweenStarts(ctx context.Context, change func()) error {
	for {
		s.mu.Lock()
		starting, changed := s.starting, s.changed
		if !starting {
			change()
		}
		s.mu.Unlock()
		if !starting {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// Release allows mysqld to start again after Hold.
func (s *Supervisor) Release() {
	s.change(func() { s.held = false })
	wait.Signal(s.wake)
}

// UpSince returns when the agent started mysqld or found it running, as time since the host booted.
func (s *Supervisor) UpSince() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.upSince
}

// ErrExited is the reason reported for a mysqld that has exited.
var ErrExited = errors.New(raftfsm.MysqldExitedText)

// IsDead reports whether mysqld has stopped working. Its process may still be exiting.
func (s *Supervisor) IsDead() bool {
	select {
	case <-s.md.Process.Dead():
		return true
	default:
		return false
	}
}

// CheckDead checks whether mysqld has crashed or died, which the kernel may report only once it has fully exited.
func (s *Supervisor) CheckDead() {
	if !s.IsDead() {
		s.md.Process.CheckDead()
	}
}
