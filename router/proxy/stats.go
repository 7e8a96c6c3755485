package proxy

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"ha/router/state"
)

const (
	// newsDelay is how long after losing a connection the proxy usually knows that its server has failed.
	newsDelay = 2 * time.Second
	// maxNewsDelay applies if the primary has answered nothing since.
	maxNewsDelay = time.Minute
)

type counters struct {
	accepted, refused, failedLogins atomic.Uint64
	committed, rolledBack, unknown  atomic.Uint64 // interrupted commits

	mu     sync.Mutex
	moved  uint64
	closed map[string]uint64
	// changes holds what became of the sessions of the last two primaries, by term.
	changes map[uint64]*Change
}

// count records that a session was moved away from a server, or closed if there is a reason. term is 0 for a replica.
func (c *counters) count(term uint64, why state.Reason) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.changes == nil {
		c.changes, c.closed = map[uint64]*Change{}, map[string]uint64{}
	}
	change := c.changes[term]
	if change == nil {
		change = &Change{Closed: map[string]int{}}
		c.changes[term] = change
		maps.DeleteFunc(c.changes, func(other uint64, _ *Change) bool { return other+1 < term })
	}
	if why == "" {
		c.moved++
		change.Moved++
	} else {
		c.closed[string(why)]++
		change.Closed[string(why)]++
	}
}

// countClosed records a session that could not be moved. If the connection is lost while the server seems healthy, it counts only
// once the server turns out to have failed, because KILL and wait_timeout look the same.
func (p *Proxy) countClosed(s *session, why state.Reason, cause error) {
	b, port, lostAt := s.backend.Load(), s.port, clock()
	term, tenure, details := b.term(), b.tenure.Load(), append(s.details(), "reason", string(why))
	count := func() {
		p.counters.count(term, why)
		if cause.Error() != string(why) {
			details = append(details, "err", cause)
		}
		p.config.Log.Info("closed a session that could not be moved", details...)
	}
	disturbed := func(v *view) bool {
		_, listed := findTarget(v.targets(port), b.Address)
		return !listed || b.replaced(v) || term != 0 && (term != v.term || !v.steady())
	}
	v := p.routing.view()
	switch {
	case why == state.ValueLost, why == state.OpenTransaction && !b.socket.gone.Load() && !b.replaced(v):
		term = 0 // the session has been counted as moved
		count()
	case !b.socket.gone.Load() || disturbed(v):
		count()
	default:
		p.running.Go(func() {
			for ; !tenure.outlived(lostAt) && !v.stopping && clock()-lostAt < maxNewsDelay; v = p.routing.view() {
				if disturbed(v) {
					count()
					return
				}
				select {
				case <-v.outdated:
				case <-time.After(newsDelay):
				}
			}
		})
	}
}

// details describes the session for the log.
func (s *session) details() []any {
	b := s.backend.Load()
	return []any{"user", s.account.Load().login.User, "client", s.socket.RemoteAddr().String(), "server", b.Name, "connection_id", b.greeting.ConnectionID}
}

// Stats describes the sessions.
func (p *Proxy) Stats() Stats {
	c, v := &p.counters, p.routing.view()
	stats := Stats{Sessions: map[Port]int{Write: 0, Read: 0}, Accepted: c.accepted.Load(), Refused: c.refused.Load(), FailedLogins: c.failedLogins.Load()}
	stats.LockHolders, stats.Commits = p.listHolders(), Commits{c.committed.Load(), c.rolledBack.Load(), c.unknown.Load()}
	for _, s := range p.sessions.all() {
		stats.Sessions[s.port]++
		if s.waiting.Load() {
			stats.Waiting++
		}
		if a := s.account.Load(); a != nil && !s.ended.Load() {
			if !a.credential.Repeatable() {
				stats.WithoutPassword++
			}
			if s.backend.Load().fromEarlierTerm(v) {
				stats.LastChange.Pending++
			}
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	stats.Moved, stats.Closed = c.moved, maps.Clone(c.closed)
	if v.term > 1 {
		stats.LastChange.Epoch = v.epoch
		if change := c.changes[v.term-1]; change != nil {
			stats.LastChange.Moved, stats.LastChange.Closed = change.Moved, maps.Clone(change.Closed)
		}
	}
	return stats
}
