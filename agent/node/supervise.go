package node

import (
	"context"
	"errors"
	"fmt"
	"math/bits"
	"sync"
	"time"

	"ha/coded"
	"ha/mysqlctl"
	"ha/raftfsm"
	"ha/xtra"
)

const (
	restartFirst = time.Second      // before the first restart that follows a failed one
	restartMost  = 30 * time.Second // between two
	restartReset = time.Minute      // up for that long, a mysqld is not crash-looping
	// hearsay is how long a node may take to hear that a person has it now, who then ends its mysqld.
	hearsay      = 300 * time.Millisecond
	adoptTimeout = 5 * time.Second
	ownSessions  = time.Second // to end the sessions of an earlier agent
)

// supervisor knows whether mysqld runs. It alone starts it: an order that needs
// it up asks and waits, and may give up waiting while the start goes on.
type supervisor struct {
	mu       sync.Mutex
	up       bool // SQL has answered since this mysqld was started or found
	starting bool
	held     bool   // nobody may start it: its data are being swapped
	down     bool   // nor ever again: somebody has stopped it, or the host is being stopped
	ended    bool   // for that latter reason
	ordered  bool   // an order wants it up, whatever the role
	failed   uint64 // attempts that failed, ever
	inRow    uint64 // and since the last that did not
	err      error  // why it is not up; while it starts, why the last attempt failed
	upSince  time.Duration
	began    time.Duration // the attempt that lasts
	stopping bool          // its end is wanted: no news
	changed  chan struct{}
	wake     chan struct{}
}

func (s *supervisor) init() {
	s.changed = make(chan struct{})
	s.wake = make(chan struct{}, 1)
}

// change changes the state and tells all who wait for it.
func (s *supervisor) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
	close(s.changed)
	s.changed = make(chan struct{})
}

// mysqldState is how mysqld is, but for whether it answers.
func (n *Node) mysqldState() (raftfsm.MysqldState, error) {
	n.sup.mu.Lock()
	defer n.sup.mu.Unlock()
	switch {
	case n.sup.starting:
		return raftfsm.MysqldStarting, n.sup.err
	case !n.md.Alive():
		return raftfsm.MysqldDown, n.sup.err
	case n.sup.up:
		return raftfsm.MysqldRunning, nil
	case n.tokens.Now().Role == RolePrimary:
		return raftfsm.MysqldHung, n.sup.err
	case n.sup.inRow == 0 && !errors.As(n.sup.err, new(strangerError)):
		return raftfsm.MysqldStarting, nil // found alive in its crash recovery
	}
	return raftfsm.MysqldStarting, n.sup.err
}

// refusedFromTheStart is the error with which a living mysqld has refused every login of this agent.
func (n *Node) refusedFromTheStart() error {
	n.sup.mu.Lock()
	defer n.sup.mu.Unlock()
	if n.sup.up || n.sup.starting || !mysqlctl.Answered(n.sup.err) || !n.md.Alive() {
		return nil
	}
	return n.sup.err
}

// startingFor is how long the start lasts that is under way; 0: none is.
func (n *Node) startingFor() time.Duration {
	n.sup.mu.Lock()
	defer n.sup.mu.Unlock()
	if !n.sup.starting {
		return 0
	}
	return n.clock.Boottime() - n.sup.began
}

// isUp says that mysqld runs and that SQL has answered once.
func (n *Node) isUp() bool {
	s, _ := n.mysqldState()
	return s == raftfsm.MysqldRunning
}

// takeCharge is what an agent does first: it ends what an earlier agent left in
// the server, and fences a server that may be writable without a valid lease.
func (n *Node) takeCharge(ctx context.Context) {
	defer func() {
		if n.isOpen() {
			return
		}
		if n.cfg.Closed != nil {
			n.cfg.Closed(false) // what an earlier agent left
		}
		n.leave()
	}()
	n.adopt(ctx)
	n.endScratch(ctx)
	if !n.md.Alive() {
		return
	}
	epoch, left := n.lease.left()
	role := n.tokens.Now().Role
	st, err := n.status(ctx, lookTimeout)
	switch {
	case err == nil && st.SuperReadOnly:
		// The variable reads 1 while its SET still waits, but then that SET was
		// an earlier agent's and its session has been ended: it reads 0.
	case err != nil && role != RolePrimary:
		// It may be in its crash recovery. Once it answers it is looked at.
	case left > 0:
		n.fence.arm()
		n.log.Info("mysqld goes on serving under the lease", "epoch", epoch, "left", left)
		n.opened(n.lease.get())
		n.lead(epoch)
	case n.handsOff():
	default:
		n.log.Warn("mysqld may be writable and no lease lasts: fencing", "epoch", epoch)
		n.fence.arm()
		n.fenceNow(ctx, false)
	}
}

// startError marks a failure to initialize or start mysqld.
type startError struct{ error }

func (e startError) Unwrap() error { return e.error }

// reportError records in a report why mysqld is not running. While mysqld is starting, any error
// but its exit is that of the previous attempt.
func reportError(r *raftfsm.Report, err error) {
	r.MysqldErr = err.Error()
	failed := errors.As(err, new(startError))
	if failed {
		r.MysqldErr = raftfsm.StartFailedText(err)
	}
	if r.Mysqld == raftfsm.MysqldDown && failed || r.Mysqld == raftfsm.MysqldStarting && !errors.Is(err, errExited) {
		r.StartError = &raftfsm.StartError{Text: raftfsm.ShortStartError(r.MysqldErr)}
	}
}

// strangerError is about a mysqld that was there before its agent, with its process id.
type strangerError int

func (e strangerError) Error() string {
	return fmt.Sprintf("one that somebody else has started runs on its data already (process %d): stop it, and keep the init system from starting it (systemctl disable --now mysql)", int(e))
}

// adopt connects to a mysqld that runs already, if there is one.
func (n *Node) adopt(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, adoptTimeout)
	defer cancel()
	found, err := n.md.Adopt(ctx)
	if found && mysqlctl.Denied(err) && n.tokens.Now().Role == RoleNone {
		err = startError{strangerError(n.md.PID())}
	}
	if found && err == nil {
		n.lookInside()
		own, cancel := context.WithTimeout(ctx, ownSessions)
		err = n.md.KillOwnSessions(own)
		cancel()
	}
	n.sup.change(func() {
		n.sup.up, n.sup.err = found && err == nil, err
		if n.sup.up || found && n.sup.upSince == 0 {
			n.sup.upSince = n.clock.Boottime()
		}
	})
	if found && err == nil {
		n.log.Info("mysqld found running", "pid", n.md.PID())
	}
}

// supervise starts mysqld when it may be started, and notices its end.
func (n *Node) supervise(ctx context.Context) error {
	fails := 0
	for ctx.Err() == nil {
		up := n.isUp()
		switch {
		case n.md.Alive() && !up: // found, but SQL does not answer yet
			if n.adopt(ctx); !n.isUp() {
				n.waitFor(ctx, n.md.Exited(), restartFirst)
			}
		case up:
			select {
			case <-n.dead():
				n.noteDead()
			case <-ctx.Done():
			}
			select {
			case <-n.md.Exited():
				fails = n.exited(fails)
				if fails == 0 { // else it is waited anyway
					n.waitFor(ctx, nil, hearsay)
				}
			case <-ctx.Done():
			}
		case n.handsOff(): // a person may start it, and ends that some day
			n.waitFor(ctx, nil, keptEvery)
			_, _ = n.md.Adopt(ctx)
		case !n.mayStart():
			n.waitFor(ctx, nil, 0)
		case n.backoff(fails) > 0 && !n.orderedUp():
			if woken := n.waitFor(ctx, nil, n.backoff(fails)); woken && !n.orderedUp() || n.handsOff() || !n.mayStart() {
				continue // it may be another matter now whether it may start
			}
			fallthrough
		default:
			if n.start(ctx) {
				continue
			}
			fails++
		}
	}
	return ctx.Err()
}

func (n *Node) backoff(fails int) time.Duration {
	if fails == 0 {
		return 0
	}
	return min(restartFirst<<min(fails-1, 10), restartMost)
}

// waitFor waits for a wake, for ch or for d (0: for ever); true if woken.
func (n *Node) waitFor(ctx context.Context, ch <-chan struct{}, d time.Duration) bool {
	var after <-chan time.Time
	if d > 0 {
		t := time.NewTimer(d)
		defer t.Stop()
		after = t.C
	}
	select {
	case <-n.sup.wake:
		return true
	case <-ch:
	case <-after:
	case <-ctx.Done():
	}
	return false
}

// handsOff reports whether the node is under maintenance. A deposed primary can be put under
// maintenance while it is cut off and still writable: it is fenced first.
func (n *Node) handsOff() bool {
	return n.cfg.HandsOff != nil && n.cfg.HandsOff() && !n.fence.served.Load()
}

func (n *Node) orderedUp() bool {
	n.sup.mu.Lock()
	defer n.sup.mu.Unlock()
	return n.sup.ordered
}

// mayStart: a mysqld that was never opened as primary is started by the agent
// itself; a former primary only by an order, as its last transactions may have
// to be cut off before they are recovered.
func (n *Node) mayStart() bool {
	role := n.tokens.Now().Role
	n.sup.mu.Lock()
	defer n.sup.mu.Unlock()
	return !n.sup.held && !n.sup.down && (n.sup.ordered || role != RolePrimary)
}

// exited takes note of mysqld's end. One that was up for long, or was ended by
// the agent itself, is no failure to be backed off from.
func (n *Node) exited(fails int) int {
	now := n.clock.Boottime()
	var wanted bool
	n.sup.change(func() {
		wanted = n.sup.stopping
		switch {
		case now-n.sup.upSince > restartReset:
			fails = 0
		case !wanted:
			fails++
		}
		n.sup.up, n.sup.stopping = false, false
		n.sup.upSince, n.sup.err = 0, errExited
	})
	n.fence.disarm(n.fence.armed())
	if !wanted {
		n.log.Warn("mysqld exited")
	}
	n.closed(true)
	n.stopReading()
	n.Trigger()
	return fails
}

// start makes one attempt, and says whether it did not fail.
func (n *Node) start(ctx context.Context) bool {
	held := false
	n.sup.change(func() {
		if held = n.sup.held; held { // since it was looked at
			return
		}
		n.sup.starting, n.sup.up, n.sup.stopping = true, false, false
		n.sup.began = n.clock.Boottime()
		if n.sup.inRow == 0 { // else it says why the last attempt failed, until one does not
			n.sup.err = nil
		}
	})
	if held {
		return true
	}
	n.Trigger()
	limited, cancel := n.starting(ctx, n.md)
	err := n.tryStart(limited)
	late := limited.Err() != nil
	cancel()
	// After any other failure, and if it refuses the agent, it is adopted when that is possible.
	if err != nil && late && ctx.Err() == nil && !mysqlctl.Answered(err) {
		err = errors.Join(err, n.kill(ctx, KillStartTimeout, err))
	}
	n.sup.change(func() {
		n.sup.starting, n.sup.ordered = false, false
		if err == nil {
			n.sup.up, n.sup.upSince = true, n.clock.Boottime()
			n.sup.inRow, n.sup.err = 0, nil
			return
		}
		n.sup.failed++
		n.sup.inRow++
		// A mysqld that never starts is announced each time the number of
		// attempts doubles.
		if bits.OnesCount64(n.sup.inRow) == 1 && ctx.Err() == nil {
			n.log.Warn("mysqld does not start", "attempts", n.sup.inRow, "err", err)
		}
		n.sup.err = err
	})
	n.obs.forget()
	n.Trigger()
	return err == nil
}

func (n *Node) tryStart(ctx context.Context) error {
	n.sup.mu.Lock()
	down := n.sup.down
	n.sup.mu.Unlock()
	if down { // since it was looked at
		return errKeptDown
	}
	// No copy is being made while one is half in place. What is there may look like a
	// directory for a new server then.
	if !n.copy.active() || n.place.Interrupted() {
		swapped, err := n.place.Recover()
		if errors.Is(err, xtra.ErrAway) {
			return fmt.Errorf("%s: nothing is started: %w", coded.CodeNotMounted, err)
		}
		if err != nil {
			return fmt.Errorf("nothing is started before the data are in order: %w", err)
		}
		if swapped {
			n.log.Info("an interrupted swap of the data was finished")
			if err := n.tokens.SetRole(n.tokens.Now().Token, RoleNone); err != nil {
				return err
			}
		}
	}
	ok, err := n.md.Initialized()
	if err != nil {
		return err
	}
	if !ok {
		if n.tokens.Now().Role == RolePrimary {
			return errors.New("the data of a former primary are gone")
		}
		if err := n.md.Initialize(ctx); err != nil {
			return startError{err}
		}
		n.log.Info("data directory initialised", "dir", n.cfg.MysqlDir)
	}
	n.lookInside()
	uuid, err := n.md.ServerUUIDOnDisk()
	if err != nil {
		return err
	}
	n.fetchRows(ctx, uuid == "")
	err = n.md.Start(ctx)
	if errors.Is(err, mysqlctl.ErrRunning) { // started by somebody else meanwhile
		_, err = n.md.Adopt(ctx)
	} else if err != nil {
		return startError{err}
	}
	if err == nil && uuid == "" {
		// The data are a copy: a channel in them is the donor's, its relay logs
		// were not copied, and it cannot be started or repointed (error 1872).
		err = n.md.DiscardReceived(ctx)
	}
	return err
}

// ensureUp has mysqld started if it is down, on behalf of an order, and waits
// until it is up, the attempt failed, or ctx ends.
func (n *Node) ensureUp(ctx context.Context) error {
	first := true
	var failed uint64
	for {
		if n.isUp() {
			return nil
		}
		n.sup.mu.Lock()
		if first {
			failed, first = n.sup.failed, false
			n.sup.ordered = true
			signal(n.sup.wake)
		}
		err, changed, now, down := n.sup.err, n.sup.changed, n.sup.failed, n.sup.down
		n.sup.mu.Unlock()
		if down || n.handsOff() {
			return errKeptDown
		}
		if now > failed {
			return fmt.Errorf("start mysqld: %w", err)
		}
		if n.isUp() {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("wait for mysqld: %w", context.Cause(ctx))
		}
	}
}

// hold keeps mysqld from being started until release.
func (n *Node) hold(ctx context.Context) error {
	return n.betweenStarts(ctx, func() { n.sup.held = true })
}

// betweenStarts waits until no start of mysqld is under way, and changes the state then.
func (n *Node) betweenStarts(ctx context.Context, change func()) error {
	for {
		n.sup.mu.Lock()
		starting, changed := n.sup.starting, n.sup.changed
		if !starting {
			change()
		}
		n.sup.mu.Unlock()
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

func (n *Node) release() {
	n.sup.change(func() { n.sup.held = false })
	signal(n.sup.wake)
}
