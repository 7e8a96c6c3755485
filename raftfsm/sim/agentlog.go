package sim

import (
	"slices"

	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// agentLog is the log of an agent that acknowledges instead of its mysqld. The relay logs of that mysqld are
// not synced, so after a power failure a candidate fetches from this log. The model has one connection for both.
type agentLog struct {
	owner       string // the identity of the data for which it is kept, or "" if it was never used
	txns        []*Txn // synced; those that mysqld has applied may be purged
	relaySynced []*Txn // what the relay log held when mysqld itself last acknowledged
	skipped     []*Txn // leftovers that were moved aside
	removed     bool   // its files are gone, and the agent has not noticed yet
	lost        bool   // it was damaged, and the node does not have everything again yet

	byMysqld bool  // mysqld acknowledges again, or is taking over
	caughtUp int64 // when the process that takes over has cleared its backlog
	pause    int64 // the delay by which the agent throttles
}

// agentWorks reports whether the agent runs and is not frozen.
func (m *Mysqld) agentWorks() bool { return m.w.agents[m.node].up && !m.w.agentOf(m.node).frozen }

// agentChanged closes the connection. A dead agent has closed its own, and a new agent resumes acknowledging
// where the previous one was ordered to.
func (m *Mysqld) agentChanged() {
	m.noticeRemoval()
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
	if m.noticeRemoval() {
		return
	}
	switch l := m.agentLog; {
	case unsynced:
	case m.mysqldAcks() || m.w.now < l.caughtUp && !m.agentWorks():
		l.relaySynced = slices.Clone(m.relay)
	case !l.removed:
		m.storeInAgentLog()
	}
	d.agentAcked = d.next
	m.acknowledge(d, m.linkTo, d.next, held)
}

// mysqldAcks reports whether mysqld, and not only its agent, is the semi-synchronous replica if the node is an acker.
func (m *Mysqld) mysqldAcks() bool {
	return m.agentLog == nil || m.agentLog.byMysqld || m.stallNoticed()
}

// storeInAgentLog appends what was received to the agent's log, and purges what mysqld has applied.
func (m *Mysqld) storeInAgentLog() {
	l := m.agentLog
	l.txns, l.owner = slices.DeleteFunc(m.agentTxns(), m.applied), m.uuid
	for _, t := range m.relay {
		if !slices.Contains(l.txns, t) {
			l.txns = append(l.txns, t)
		}
	}
}

func (m *Mysqld) applied(t *Txn) bool { return m.logged[t.key] != nil || m.rows[t.key] != nil }

// agentTxns returns the transactions in the agent's log, unless that was kept for other data.
func (m *Mysqld) agentTxns() []*Txn {
	if m.agentLog == nil || m.agentLog.owner != m.uuid {
		return nil
	}
	return m.agentLog.txns
}

// agentOnly returns the transactions that the agent has and mysqld lacks.
func (m *Mysqld) agentOnly() (txns []*Txn) {
	for _, t := range m.agentTxns() {
		if !m.applied(t) && !m.received.Contains(t.set) {
			txns = append(txns, t)
		}
	}
	return txns
}

// nodePosition returns the position that the agent reports, in which its own log counts as received.
func (m *Mysqld) nodePosition() (executed, received gtid.Set) {
	executed, received = m.flavor.position()
	for _, t := range slices.Backward(m.agentTxns()) {
		if !m.applied(t) && !received.Contains(t.set) && !m.w.Mutant("position-omits-the-log") {
			received = received.Union(t.set)
		}
	}
	return executed, received
}

// skipLeftovers moves the transactions in skip that only the agent has out of its log.
func (m *Mysqld) skipLeftovers(skip gtid.Set) {
	for _, t := range m.agentOnly() {
		if l := m.agentLog; skip.Contains(t.set) || t.number() != 0 && skip.Has(t.id.Parts()) {
			l.skipped = append(l.skipped, t)
			l.txns = slices.DeleteFunc(l.txns, func(o *Txn) bool { return o == t })
		}
	}
}

// fetchAgentLog makes mysqld receive the transactions that only its agent has.
func (m *Mysqld) fetchAgentLog() {
	m.noticeRemoval()
	for _, t := range m.agentOnly() {
		m.stopIO()
		m.checkNotPassedOver(t)
		if !m.w.Mutant("position-omits-the-log") && m.flavor.receive(t) {
			m.relay, m.received = append(m.relay, t), m.received.Union(t.set)
		}
	}
}

// checkNotPassedOver checks that a server does not apply a former primary's row on top of newer acknowledged ones.
func (m *Mysqld) checkNotPassedOver(t *Txn) {
	s := &m.w.machine.State
	if !s.At(raftfsm.LevelCurrent) || s.Floor.Contains(t.set) || t.Body == noOpBody {
		return
	}
	for _, r := range m.w.rows {
		if r.OK && r.t.written > t.written && m.holds(r) && t.set.Only(s.PrimaryUUID).IsEmpty() {
			m.w.violate("S5: %s applies %s on top of the newer row %s", m.node, t, r.Body)
		}
	}
}

// discardAgentLog empties the agent's log, and checks that it was not the last copy of any row.
func (m *Mysqld) discardAgentLog() {
	dropped := m.agentOnly()
	if len(dropped) == 0 {
		return
	}
	m.agentLog.txns = nil
	for _, r := range m.w.rows {
		if slices.Contains(dropped, r.t) {
			m.w.checkLastCopy(m, r)
		}
	}
}

// loseRelay models a power failure: of the relay log, only the part that mysqld has synced survives.
func (m *Mysqld) loseRelay() {
	l := m.agentLog
	if l == nil {
		return
	}
	if m.w.Mutant("agent-acks-before-the-sync") {
		l.txns = l.txns[:max(len(l.txns)-3, 0)]
	}
	if m.w.Mutant("relay-logs-are-all") {
		l.txns = nil
	}
	m.received = m.received.Intersect(m.executed)
	for i, t := range m.relay {
		if !slices.Contains(l.relaySynced, t) {
			m.relay = m.relay[:i:i]
			break
		}
		m.received = m.received.Union(t.set)
	}
}

// dropUnsyncedRelay discards the relay log after a start of mysqld, if the agent's log has all of it.
func (m *Mysqld) dropUnsyncedRelay() {
	missing := func(t *Txn) bool { return !slices.Contains(m.agentTxns(), t) }
	if !m.mysqldAcks() && !slices.ContainsFunc(m.relay, missing) {
		m.discard()
	}
}

// onDisk reports whether the host would still have a transaction after a power failure.
func (m *Mysqld) onDisk(t *Txn) bool {
	if m.witness != nil {
		return m.applied(t) && !m.witness.removed
	}
	return m.applied(t) || slices.Contains(m.agentTxns(), t) ||
		slices.Contains(m.relay, t) && (m.agentLog == nil || slices.Contains(m.agentLog.relaySynced, t))
}

// checkDurable checks that the commits which an acknowledgement from a log completes are on the disk of another host.
func (m *Mysqld) checkDurable(src *Mysqld, at int) {
	w := m.w
	if m.agentLog == nil && m.witness == nil || w.actualLossOnly || w.machine.State.K == 0 || w.bypassed > 0 {
		return
	}
	for _, x := range src.waiters {
		holds := func(id raftfsm.NodeID) bool { o := w.mysqld(id); return o != nil && o != src && o.onDisk(x.t) }
		if x.at <= at && !x.async && !slices.ContainsFunc(w.order, holds) {
			w.violate("S2, latent: %s acknowledges %s, which is only on the disk of %s", m.node, x.t, src.node)
		}
	}
}
