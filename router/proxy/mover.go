// This file moves idle sessions in the background, and interrupts statements on a replaced primary.

package proxy

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"ha/internal/wait"
)

// workers is how many idle sessions are moved or inspected at once. A session whose client sends a command moves itself
// without waiting for a worker.
const workers = 16

// headStart is how long the active sessions have a new primary to themselves.
const headStart = 100 * time.Millisecond

// runMover moves the idle sessions that have lost their server, and interrupts the busy ones.
func (p *Proxy) runMover(ctx context.Context) {
	slots := make(chan struct{}, workers)
	var retry <-chan time.Time
	var waitedIn uint64 // the term of the last head start
	for rounds := 0; ; rounds++ {
		select {
		case <-ctx.Done():
			return
		case <-p.wakeMover:
			rounds = 0
		case <-retry:
		}
		v := p.routing.view()
		stranded := p.sessions.filter(func(_ *session, b *backend) bool {
			return b.socket.gone.Load() || b.fromEarlierTerm(v) || b.replaced(v)
		})
		for _, s := range activeFirst(stranded) {
			if waitedIn != v.term && s.idleFor() >= longIdle {
				waitedIn = v.term
				wait.Sleep(ctx, headStart)
			}
			if p.routing.view().term != v.term {
				break // start again with the most active
			}
			if s.moving.CompareAndSwap(false, true) {
				slots <- struct{}{}
				p.running.Go(func() {
					s.rescue()
					s.moving.Store(false)
					<-slots
				})
			}
		}
		if retry = nil; len(stranded) > 0 {
			retry = time.After(wait.Backoff(rounds+1, retryInterval, time.Second))
		}
		time.Sleep(time.Millisecond) // connections are lost in bursts
	}
}

func activeFirst(sessions []*session) []*session {
	active := make(map[*session]int64, len(sessions)) // the times change during the sort
	for _, s := range sessions {
		active[s] = s.lastActive.Load()
	}
	slices.SortFunc(sessions, func(a, b *session) int { return cmp.Compare(active[b], active[a]) })
	return sessions
}

// rescue moves or closes a session on behalf of its goroutine.
func (s *session) rescue() {
	b, v := s.backend.Load(), s.proxy.routing.view()
	wasGone := b.socket.gone.Load()
	if !wasGone && !b.replaced(v) {
		if b.fromEarlierTerm(v) { // its server was promoted again
			b.tenure.Store(v.tenure)
		}
		return
	}
	idle := s.ifIdle(func() {
		if s.waiting.Load() || s.backend.Load() != b {
			return
		}
		err := s.guarded(func() error { return s.relocate(v) })
		if e := refusal(err); e != nil && e.Code == errInactive {
			s.serverError = e
			s.ended.Store(true)
			_ = s.socket.SetReadDeadline(time.Now()) // only its own goroutine may write to the client
		} else if _, retry := errors.AsType[notYet](err); err != nil && !retry {
			_ = s.countFailure(err)
			s.disconnect()
		}
	})
	if !idle && b.replaced(v) {
		_ = b.socket.Close()                                               // if the host is gone, nothing else ends the wait for its answer
		if s.relaying.Load() == b && s.idleFor() > lingerTime && wasGone { // it waits for a client that does not read
			_ = s.countFailure(inFlight)
			s.abort()
		}
	}
}
