// This file treats a session that holds a lock as a job in progress, which may work on other connections too.

package proxy

import (
	"cmp"
	"context"
	"math"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ha/api"
	"ha/internal/wait"
	"ha/router/state"
)

const (
	// surveyInterval is how often a switchover asks about the sessions that may hold a lock.
	surveyInterval = 100 * time.Millisecond
	// lockPause is how long new locks are held back once the last holder has finished, unless the hold follows.
	lockPause = 2 * time.Second
	// maxListedHolders limits Stats.LockHolders.
	maxListedHolders = 20
)

// lockGate keeps a job that takes one lock after another, such as an import, from outrunning a switchover.
type lockGate struct {
	holders atomic.Int64 // on the write port
	until   atomic.Int64 // by clock
}

// closed reports whether a new lock must wait. It need not while others are held, because their job may depend on it.
func (g *lockGate) closed() bool { return g.holders.Load() == 0 && int64(clock()) < g.until.Load() }

func (s *session) publishLock(lock state.Lock) {
	var held *state.Lock
	if old := s.lock.Load(); lock == (state.Lock{}) && old == nil || old != nil && *old == lock || s.port != Write {
		return
	} else if lock != (state.Lock{}) {
		held = new(lock)
		s.proxy.lockGate.holders.Add(1)
	}
	if s.lock.Swap(held) != nil {
		s.proxy.lockGate.holders.Add(-1)
	}
}

func (p *Proxy) lockHolders() []*session {
	if p.lockGate.holders.Load() == 0 {
		return nil
	}
	return p.sessions.filter(func(s *session, _ *backend) bool { return s.lock.Load() != nil })
}

// AwaitLocks returns when no session of the primary holds a named lock or a table lock, or ctx ends. It delays no client
// until then.
func (p *Proxy) AwaitLocks(ctx context.Context) {
	p.routing.view().noteAnswer("") // a switchover begins only if the primary works
	p.lockGate.until.Store(math.MaxInt64)
	defer func() { p.lockGate.until.Store(int64(clock() + lockPause)) }()
	for next := clock(); p.lockGate.holders.Load() > 0 && wait.Sleep(ctx, pollInterval); {
		if clock() >= next {
			p.surveyHolders(ctx)
			next = clock() + surveyInterval
		}
	}
}

// surveyHolders finds the sessions that might hold a named lock and do not.
func (p *Proxy) surveyHolders(ctx context.Context) {
	due := make(map[*session]inspection)
	var server string
	var ids []uint32
	for _, s := range p.lockHolders() {
		s.ifIdle(func() {
			if b, lock := s.backend.Load(), s.state.Lock(); lock.Named && !lock.Certain && s.state.NeedsSurvey() {
				due[s], server, ids = s.inspection(), b.Name, append(ids, b.greeting.ConnectionID)
			}
		})
	}
	surveyOf, _ := p.survey(ctx, server, ids) // the inspection will report the error
	for s, asked := range due {
		s.ifIdle(func() {
			if survey := surveyOf(asked.backend); survey != nil && !survey.Locks && s.inspection() == asked && !asked.backend.socket.closed() {
				s.state.NoteNoLocks()
				s.publishLock(s.state.Lock())
			}
		})
	}
}

func (p *Proxy) listHolders() (list []api.LockHolder) {
	for _, s := range p.lockHolders() {
		if lock, job := s.lock.Load(), s.job(); lock != nil {
			list = append(list, api.LockHolder{Connection: s.backend.Load().greeting.ConnectionID, User: job.user, Client: job.client, Lock: lock.String()})
		}
	}
	slices.SortFunc(list, func(a, b api.LockHolder) int { return cmp.Compare(a.Connection, b.Connection) })
	return list[:min(len(list), maxListedHolders)]
}

// job identifies the sessions that may rely on each other's named locks.
type job struct{ user, client string }

func (s *session) job() job {
	j := job{s.account.Load().login.User, "localhost"}
	if address, ok := s.socket.RemoteAddr().(*net.TCPAddr); ok {
		j.client = address.IP.String()
	}
	return j
}

// jobs remembers the named locks that were lost on one primary.
type jobs struct {
	lostAt sync.Map // by job, a time by clock
	ended  sync.Once
}

// noteLostLock records that the session loses its named lock, if it may hold one.
func (s *session) noteLostLock() {
	if lock, t := s.lock.Load(), s.backend.Load().tenure.Load(); lock != nil && lock.Named && t != nil {
		t.jobs.lostAt.Store(s.job(), clock())
	}
}

// jobLostLock reports whether another session of the same job has lost a named lock with the server that this one is leaving.
func (s *session) jobLostLock() bool {
	t := s.backend.Load().tenure.Load()
	if t == nil {
		return false
	}
	t.jobs.ended.Do(func() { // these have not been closed yet
		for _, holder := range s.proxy.lockHolders() {
			if holder.backend.Load().tenure.Load() == t {
				holder.noteLostLock()
			}
		}
	})
	value, _ := t.jobs.lostAt.Load(s.job())
	at, lost := value.(time.Duration)
	return lost && !t.outlived(at)
}

// closeJob closes the other sessions of a holder whose lock has been released on a server that goes on working.
func (s *session) closeJob() {
	for _, other := range s.proxy.onPrimary() {
		if other != s && other.job() == s.job() {
			_ = other.countFailure(jobLostLock)
			other.abort()
		}
	}
}
