package sim

import (
	"slices"

	"ha/mysqlctl/gtid"
)

// ownLog is that of an agent which acknowledges in the place of its mysqld. The relay logs of that one
// are synced by nobody: after a loss of power it gets from here what it had received.
type ownLog struct {
	has  gtid.Set // synced
	late []*Txn   // the last of it
	lost bool     // it was damaged, and the node does not have everything again yet

	byMysqld bool  // mysqld acknowledges again, or is taking over
	caughtUp int64 // when the one that takes over has worked off its backlog
	pause    int64 // by which the agent throttles
}

// agentWorks says that there is somebody to acknowledge.
func (m *Mysqld) agentWorks() bool { return m.w.agents[m.node].up && !m.w.agentOf(m.node).frozen }

// agentChanged ends the connection: an agent that is gone has closed its own, and one that comes goes on
// where the last one was told to acknowledge.
func (m *Mysqld) agentChanged() {
	if m.ownLog != nil && !m.ownLog.byMysqld && m.up && m.io {
		m.disconnect(500)
		m.retryAt = m.w.now
	}
}

// sync has the agent's log level with what came, and acknowledges it. A source that has sent all says so from
// time to time, and that is answered as well.
func (m *Mysqld) syncOwn(d *dump) {
	if m.ownLog == nil || !d.ack || d.told == d.next {
		return
	}
	held, acks := m.ackDelay()
	if !acks {
		return
	}
	// While the log's disk hangs nobody acknowledges, until mysqld has synced its relay logs and does.
	hangs := m.stalled() && !m.stallNoticed()
	if hangs && !m.w.Mutant("stalled-log-acknowledges") {
		return
	}
	unsynced := hangs || (m.stalled() || m.ownLog.byMysqld) && m.w.Mutant("hands-back-without-a-sync")
	for _, t := range m.relay {
		if !m.ownLog.has.Contains(t.set) && !unsynced {
			m.ownLog.has = m.ownLog.has.Union(t.set)
			m.ownLog.late = append(m.ownLog.late, t)
		}
	}
	m.ownLog.late = m.ownLog.late[max(0, len(m.ownLog.late)-3):]
	d.told = d.next
	m.acknowledge(d, m.linkTo, d.next, held)
}

// loseRelay is a loss of power: of what was received and not applied the agent's log is left.
func (m *Mysqld) loseRelay() {
	if m.ownLog == nil {
		return
	}
	has := m.ownLog.has
	if m.w.Mutant("agent-acks-before-the-sync") {
		for _, t := range m.ownLog.late {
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
