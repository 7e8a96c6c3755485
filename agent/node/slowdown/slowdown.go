// Package slowdown measures how overloaded this host is, so that a node gives a slow mysqld more time instead of taking
// it for hung. Start at [Meter].
//
// Package observer takes the samples. raftfsm/overload.go decides what the cluster does about slow hosts.
package slowdown

import (
	"slices"
	"sync"
	"time"

	"ha/agent/node/lease"
	"ha/raftfsm"
)

const (
	// unit is the delay that the ordinary timeouts allow for. A poll of mysqld usually takes 2 ms.
	unit = 100 * time.Millisecond
	// window is how long a slowdown is remembered at least. It is forgotten after two windows.
	window = 10 * time.Second
	// A delay counts once it has occurred in repeats of the last samples. A single one may have been a freeze.
	samples, repeats = 20, 3
)

// Meter turns delays into a factor for timeouts. It is safe for concurrent use.
type Meter struct {
	clock lease.Clock

	mu            sync.Mutex
	polls, timers series
	recurring     peak
	starved       peak // since the last quick poll
	cluster       int
	allOverloaded bool
	clusterAt     time.Duration
}

// New returns a meter that has seen no delay.
func New(clock lease.Clock) *Meter { return &Meter{clock: clock} }

// Polled records how long mysqld took to answer a poll.
func (m *Meter) Polled(d time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.recurring.add(m.clock.Boottime(), m.polls.add(d))
	if d < 2*unit {
		m.starved = peak{}
	}
}

// WokeLate records by how much a timer of the agent was late.
func (m *Meter) WokeLate(d time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.recurring.add(m.clock.Boottime(), m.timers.add(d))
}

// Starved records that a poll has waited for d while mysqld was short of CPU time or memory. That counts at once, but
// only until a poll is quick again: on a busy host, the poll may just have waited for a replication thread to start.
func (m *Meter) Starved(d time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.starved.add(m.clock.Boottime(), d)
}

// SetCluster records what the coordinator says about the load of the hosts.
func (m *Meter) SetCluster(g raftfsm.Grant) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.cluster = g.Slowdown
	m.allOverloaded = g.AllOverloaded
	m.clusterAt = m.clock.Boottime()
}

// Own returns how many times longer than usual this host needs, or 0 if it is not slow. It leaves out the cluster's
// slowdown, which would otherwise sustain itself through the reports.
func (m *Meter) Own() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.clock.Boottime()
	if factor := int(max(m.recurring.longest(now), m.starved.longest(now)) / unit); factor > 1 {
		return min(factor, raftfsm.MaxSlowdown)
	}
	return 0
}

// Stretch extends a timeout by the slowdown of this host or of the cluster, whichever is greater.
func (m *Meter) Stretch(timeout time.Duration) time.Duration {
	factor := max(m.Own(), 1)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.knowsCluster() {
		factor = max(factor, m.cluster)
	}
	return timeout * time.Duration(factor)
}

// StarvedInOverloadedCluster reports whether mysqld is short of CPU time or memory while all hosts are overloaded.
func (m *Meter) StarvedInOverloadedCluster() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	starved := m.starved.longest(m.clock.Boottime()) >= raftfsm.OverloadedFrom*unit
	return starved && m.knowsCluster() && m.allOverloaded
}

// knowsCluster reports whether the coordinator has answered recently.
func (m *Meter) knowsCluster() bool { return m.clock.Boottime()-m.clusterAt < 2*window }

// series holds the last delays of one kind.
type series struct {
	delays [samples]time.Duration
	next   int
}

// add records a delay, and returns as much of it as has occurred repeatedly.
func (s *series) add(d time.Duration) time.Duration {
	s.delays[s.next], s.next = d, (s.next+1)%samples
	sorted := s.delays
	slices.Sort(sorted[:])
	return min(d, sorted[samples-repeats])
}

// peak remembers the longest delay of the current and the previous window.
type peak struct {
	index             int64 // of the current window
	current, previous time.Duration
}

func (p *peak) add(now, d time.Duration) {
	switch index := int64(now / window); index - p.index {
	case 0:
	case 1:
		*p = peak{index: index, previous: p.current}
	default:
		*p = peak{index: index}
	}
	p.current = max(p.current, d)
}

func (p *peak) longest(now time.Duration) time.Duration {
	p.add(now, 0)
	return max(p.current, p.previous)
}
