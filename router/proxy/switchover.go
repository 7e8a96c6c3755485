package proxy

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"ha/internal/wait"
)

const (
	// longIdle is how long a session must have been idle to be inspected before the hold.
	longIdle = time.Second
	// maxOptional is how many such sessions are inspected during the hold although they are clean.
	maxOptional = 128
	// longRunning is the age from which a switchover does not expect a statement or a transaction to end in time.
	longRunning = 10 * time.Second
	// followUpTime is how long a switchover waits for a statement such as SHOW WARNINGS.
	followUpTime = 20 * time.Millisecond
	pollInterval = time.Millisecond
)

// Prepare does ahead of a switchover what need not be done during the hold. It delays no client. next is the server that
// is to become the primary, or nil if that is unknown.
func (p *Proxy) Prepare(ctx context.Context, next *Server) {
	var logins sync.WaitGroup
	defer logins.Wait()
	if next != nil {
		logins.Go(func() { p.openStandbys(ctx, *next) })
	}
	p.inspect(ctx, slices.DeleteFunc(p.onPrimary(), func(s *session) bool { return s.idleFor() < longIdle }), math.MaxInt)
}

// Hold makes the primary's sessions ready to be moved: it holds new transactions back, lets open ones finish, and inspects
// the sessions. It returns by the deadline of ctx. The hold lasts until [Proxy.Release].
func (p *Proxy) Hold(ctx context.Context) {
	p.routing.update(func(v *view) { v.gate = gateDraining })
	deadline, _ := ctx.Deadline()
	budget := time.Until(deadline)
	draining, cancel := context.WithTimeout(ctx, budget-min(budget/4, time.Second)) // the rest is for the inspection
	defer cancel()
	sessions := p.onPrimary()
	poll(draining, slices.Clone(sessions), func(s *session) bool { return s.drained(max(longRunning, budget)) })
	p.routing.update(func(v *view) { v.gate = gateClosed })
	p.inspect(ctx, sessions, maxOptional)
}

// Release ends a hold. The sessions go on with the primary of the current routes.
func (p *Proxy) Release() {
	p.lockGate.until.Store(0)
	if p.routing.view().gate != gateOpen {
		p.routing.update(func(v *view) { v.gate = gateOpen })
		wait.Signal(p.wakeMover)
	}
}

func (p *Proxy) onPrimary() []*session {
	address := p.routing.view().primaryAddress
	return p.sessions.filter(func(s *session, b *backend) bool { return b.Address == address && s.account.Load() != nil })
}

// poll calls done for each session until it returns true, the session has ended, or ctx ends. It modifies the slice.
func poll(ctx context.Context, sessions []*session, done func(*session) bool) {
	for {
		sessions = slices.DeleteFunc(sessions, func(s *session) bool { return s.ended.Load() || done(s) })
		if len(sessions) == 0 || !wait.Sleep(ctx, pollInterval) {
			return
		}
	}
}

// drained reports whether a switchover need not wait for the session any more. It does not wait for work older than maxAge.
func (s *session) drained(maxAge time.Duration) bool {
	drained := s.idleFor() > maxAge
	s.ifIdle(func() {
		if s.state.Unfinished() != "" {
			drained = clock()-s.unfinishedSince > maxAge
		} else {
			drained = s.waiting.Load() || !s.state.ExpectsFollowUp() || s.idleFor() > followUpTime
		}
	})
	return drained
}
