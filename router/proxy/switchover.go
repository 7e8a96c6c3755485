package proxy

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"ha/internal/wait"
	"ha/router/state"
)

const (
	// longIdle is how long a session must have been idle to be inspected before the hold.
	longIdle = time.Second
	// longRunning is the age from which a switchover does not expect a statement or a transaction to end in time.
	longRunning = 10 * time.Second
	// followUpTime is how long a switchover waits for a statement such as SHOW WARNINGS.
	followUpTime = 20 * time.Millisecond
	pollInterval = time.Millisecond
)

// Prepare inspects the idle sessions ahead of a switchover, which shortens the hold. It delays no client.
func (p *Proxy) Prepare(ctx context.Context) {
	p.inspect(ctx, slices.DeleteFunc(p.onPrimary(), func(s *session) bool { return s.idleFor() < longIdle }))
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
	p.inspect(ctx, sessions)
}

// Release ends a hold. The sessions go on with the primary of the current routes.
func (p *Proxy) Release() {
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

// inspection identifies the moment for which a survey describes a session.
type inspection struct {
	state    *state.Session
	backend  *backend
	executed uint64
}

func (s *session) inspection() inspection {
	return inspection{s.state, s.backend.Load(), s.state.Executed()}
}

// whenIdle is like ifIdle for several sessions, and waits briefly for those that are busy. A held session is busy for a
// moment whenever it wakes up.
func whenIdle(ctx context.Context, sessions []*session, f func(*session)) {
	ctx, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	poll(ctx, sessions, func(s *session) bool { return s.ifIdle(func() { f(s) }) || s.idleFor() > longRunning })
}

// inspect reads the state that the trackers do not report. A session that it misses is treated as after a crash.
func (p *Proxy) inspect(ctx context.Context, sessions []*session) {
	due := make(map[*session]inspection)
	var queue []*session
	var server string // the one to survey
	whenIdle(ctx, sessions, func(s *session) {
		if b := s.backend.Load(); s.state.NeedsInspection() && !b.socket.gone.Load() && s.account.Load().credential.Repeatable() {
			due[s], queue = s.inspection(), append(queue, s)
			if s.state.NeedsSurvey() {
				server = b.Name
			}
		}
	})
	surveyOf := p.survey(ctx, server)
	done := make(chan struct{})
	go func() { // an inspection that has begun must end, or its connection would be useless
		defer close(done)
		var wg sync.WaitGroup
		slots := make(chan struct{}, workers)
		for _, s := range activeFirst(queue) {
			if slots <- struct{}{}; ctx.Err() != nil {
				break
			}
			wg.Go(func() {
				defer func() { <-slots }()
				whenIdle(ctx, []*session{s}, func(s *session) {
					if now := s.inspection(); now == due[s] {
						s.inspect(surveyOf(now.backend))
					}
				})
			})
		}
		wg.Wait()
	}()
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// survey asks an administrator about the sessions on a server. The returned function gives nil if that has failed.
func (p *Proxy) survey(ctx context.Context, server string) func(*backend) *state.Survey {
	none := func(*backend) *state.Survey { return nil }
	if server == "" || p.config.Survey == nil {
		return none
	}
	hidden, err := p.config.Survey(ctx, server)
	if err != nil {
		p.config.Log.Warn("cannot list the sessions' locks and user variables, so only clean sessions will be moved", "server", server, "err", err)
		return none
	}
	return func(b *backend) *state.Survey {
		if b.Name != server {
			return nil
		}
		return new(state.Survey(hidden[b.greeting.ConnectionID]))
	}
}

func (s *session) inspect(survey *state.Survey) {
	b := s.backend.Load()
	err := s.guarded(func() error { return b.timed(func() error { return s.state.Inspect(b.conn, survey) }) })
	if _, lost := errors.AsType[state.Reason](err); lost {
		s.countFailure(err)
		s.disconnect()
	} else if err != nil {
		b.socket.Close()
	}
}
