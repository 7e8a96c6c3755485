// This file chooses the sessions to inspect before a switchover, and asks an agent about their locks and user
// variables.

package proxy

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"ha/router/state"
)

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

// inspect reads the state that the trackers do not report. A session that it misses is treated as after a crash. Those that
// are clean and have long been idle come last, and at most limit of them are inspected.
func (p *Proxy) inspect(ctx context.Context, sessions []*session, limit int) {
	due := make(map[*session]inspection)
	var server string // the one to survey
	var ids []uint32
	whenIdle(ctx, sessions, func(s *session) {
		b := s.backend.Load()
		switch {
		case !s.state.NeedsInspection() || b.socket.gone.Load() || !s.account.Load().credential.Repeatable():
		case len(due) >= limit && s.surveyed == s.inspection() && s.cleanAndIdle(): // a survey of thousands is slow too
		default:
			due[s] = s.inspection()
			if s.state.NeedsSurvey() {
				server, ids = b.Name, append(ids, b.greeting.ConnectionID)
			}
		}
	})
	surveyOf, err := p.survey(ctx, server, ids)
	if err != nil {
		p.config.Log.Warn("cannot list the sessions' locks and user variables, so only clean sessions will be moved", "server", server, "err", err)
	}
	var needed, optional []*session
	whenIdle(ctx, activeFirst(slices.Collect(maps.Keys(due))), func(s *session) {
		if survey := surveyOf(due[s].backend); survey != nil {
			s.state.NoteSurvey(survey)
			s.surveyed = due[s]
		}
		if !s.cleanAndIdle() {
			needed = append(needed, s)
		} else if len(optional) < limit {
			optional = append(optional, s)
		}
	})
	inParallel(ctx, append(needed, optional...), func(s *session) {
		if now := s.inspection(); now == due[s] {
			s.inspect(surveyOf(now.backend))
		}
	})
}

func (s *session) cleanAndIdle() bool { return s.state.Obstacle() == "" && s.idleFor() >= longIdle }

// inParallel calls f for each idle session. When ctx ends it returns at once, and leaves the running calls to finish: an
// interrupted one would make its connection useless.
func inParallel(ctx context.Context, sessions []*session, f func(*session)) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		var group errgroup.Group
		group.SetLimit(workers)
		for _, s := range sessions {
			group.Go(func() error {
				if ctx.Err() == nil {
					whenIdle(ctx, []*session{s}, f)
				}
				return nil
			})
		}
		_ = group.Wait()
	}()
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// survey asks an administrator about the sessions on a server. The returned function gives nil if that has failed.
func (p *Proxy) survey(ctx context.Context, server string, ids []uint32) (func(*backend) *state.Survey, error) {
	none := func(*backend) *state.Survey { return nil }
	if server == "" || p.config.Survey == nil {
		return none, nil
	}
	hidden, err := p.config.Survey(ctx, server, ids)
	if err != nil {
		return none, err
	}
	return func(b *backend) *state.Survey {
		if b.Name != server {
			return nil
		}
		return new(state.Survey(hidden[b.greeting.ConnectionID]))
	}, nil
}

func (s *session) inspect(survey *state.Survey) {
	b := s.backend.Load()
	s.refresh()
	err := s.guarded(func() error { return s.state.Inspect(b, survey) })
	s.refresh()
	s.publishLock(s.state.Lock())
	if _, lost := errors.AsType[state.Reason](err); lost {
		s.closeJob()
		_ = s.countFailure(err)
		s.disconnect()
	} else if err != nil {
		_ = b.socket.Close()
	}
}
