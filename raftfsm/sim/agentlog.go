package sim

import (
	"slices"

	"ha/mysqlctl/gtid"
)

// agentLog is the log of an agent that acknowledges instead of its mysqld. The relay logs of that mysqld are
// never synced: after a power failure it recovers what it had received from this log.
type agentLog struct {
	has  gtid.Set // synced
	late []*Txn   // the most recently synced transactions
	lost bool     // it was damaged, and the node does not have everything again yet

	byMysqld bool  // mysqld acknowledges again, or is taking over
	caughtUp int64 // when the process that takes over has cleared its backlog
	pause    int64 // the delay by which the agent throttles
}

// agentWorks reports whether the agent runs and is not frozen.
func (m *Mysqld) agentWorks() bool { return m.w.agents[m.node].up && !m.w.agentOf(m.node).frozen }

// agentChanged closes the connection. A dead agent has closed its own, and a new agent resumes acknowledging
// where the previous one was ordered to.
func (m *Mysqld) agentChanged() {
	if m.agentLog != nil && !m.agentLog.byMysqld && m.up && m.io {
		m.disconnect(500)
		m.retryAt = m.w.now
	}
}

// syncAgentLog syncs what was received to the agent's log, and acknowledges it. It also answers the
// heartbeats of a source that has sent everything.
func (m *Mysqld) syncAgentLog(d *dump) {
	if m.agentLog == nil || !d.ack || d.agentAcked == d.next {
		return
	}
	held, acks := m.ackDelay()
	if !acks {
		return
	}
	// While the log's disk hangs nothing is acknowledged, until mysqld has synced its relay logs and takes
	// over.
	hangs := m.stalled() && !m.stallNoticed()
	if hangs && !m.w.Mutant("stalled-log-acknowledges") {
		return
	}
	unsynced := hangs || (m.stalled() || m.agentLog.byMysqld) && m.w.Mutant("hands-back-without-a-sync")
	for _, t := range m.relay {
		if !m.agentLog.has.Contains(t.set) && !unsynced {
			m.agentLog.has = m.agentLog.has.Union(t.set)
			m.agentLog.late = append(m.agentLog.late, t)
		}
	}
	m.agentLog.late = m.agentLog.late[max(0, len(m.agentLog.late)-3):]
	d.agentAcked = d.next
	m.acknowledge(d, m.linkTo, d.next, held)
}

// loseRelay models a power failure: of the received, unapplied transactions, only those in the agent's log
// survive.
func (m *Mysqld) loseRelay() {
	if m.agentLog == nil {
		return
	}
	has := m.agentLog.has
	if m.w.Mutant("agent-acks-before-the-sync") {
		for _, t := range m.agentLog.late {
			has = has.Minus(t.set)
		}
	}
	if m.w.Mutant("relay-logs-are-all") {
		has = gtid.Set{}
	}
	m.relay = slices.DeleteFunc(slices.Clone(m.relay), func(t *Txn) bool {
		if has.Contains(t.set) {
			return false
		}
		m.received = m.received.Minus(t.set)
		return true
	})
}
