package sim

import (
	"fmt"
	"slices"

	"ha/internal/coded"
	"ha/raftfsm"
)

// This file models faults of the logs from which witnesses and agents acknowledge.

// stallAfter is how many milliseconds pass before an agent notices that its log's disk hangs.
const stallAfter = 2000

// logFault carries out an entry of a schedule: unmount, mount, damage, remove, stall, unstall, unserve or serve.
func (m *Mysqld) logFault(word string) {
	w := m.w
	switch word {
	case "unmount": // the data volume disappears while the agent keeps running
		if m.witness == nil {
			w.KillMysqld(m.node)
			m.unmounted = true
		}
	case "mount":
		m.unmounted = false
	case "damage": // the host loses power, and its log loses the last transactions
		m.damage()
	case "remove": // the log's directory is removed while the agent runs
		m.removeLog()
	case "stall":
		if m.stalledAt == 0 {
			m.stalledAt = w.now
		}
	case "unstall":
		m.stalledAt = 0
	case "unserve", "serve": // the log server uses a protocol version that replicas do not support
		m.unserved = word == "unserve" && m.witness != nil
	}
}

func (m *Mysqld) damage() {
	w := m.w
	unnoticed := w.Mutant("damaged-log-counts")
	switch {
	case m.witness != nil && unnoticed:
		w.KillHost(m.node)
		m.truncate(max(len(m.binlog)-3, 0))
	case m.witness != nil:
		w.KillHost(m.node)
		m.startNewLog()
	case m.agentLog != nil && m.agentLog.owner != "" && w.machine.State.Primary != m.node:
		m.agentLog.txns, m.agentLog.lost = nil, !unnoticed
		w.KillHost(m.node)
	}
}

func (m *Mysqld) removeLog() {
	switch l := m.agentLog; {
	case m.witness != nil:
		m.witness.removed = true
	case l != nil && l.owner != "" && m.w.machine.State.Primary != m.node:
		l.txns, l.removed = nil, true
	}
}

// removedLog reports whether the log's files are gone without the agent knowing.
func (m *Mysqld) removedLog() bool {
	return m.witness != nil && m.witness.removed || m.agentLog != nil && m.agentLog.removed
}

// noticeRemoval is the check of the files that follows each sync. It replaces a removed log, and reports whether it did.
func (m *Mysqld) noticeRemoval() bool {
	if !m.removedLog() || m.w.Mutant("removed-log-acknowledges") {
		return false
	}
	if m.witness != nil {
		m.witness.removed = false
		m.stopIO()
		m.startNewLog()
		return true
	}
	m.agentLog.removed, m.agentLog.lost = false, true
	return true
}

// lostLog reports whether the node knows that it may lack what its agent has acknowledged.
func (m *Mysqld) lostLog() bool { return m.agentLog != nil && m.agentLog.lost }

// recoverLog clears that condition once the node has everything that its source has, or is the primary.
func (m *Mysqld) recoverLog() {
	if m.lostLog() && (!m.sro || m.link != nil && m.position().Contains(m.linkTo.executed.Union(m.linkTo.loggedS))) {
		m.storeInAgentLog()
		m.agentLog.lost = false
	}
}

// stalled reports whether writes to the log hang.
func (m *Mysqld) stalled() bool { return m.stalledAt != 0 }

// witnessStalls reports whether a witness receives nothing because it cannot sync its log.
func (m *Mysqld) witnessStalls() bool {
	return m.witness != nil && m.stalled() && !m.w.Mutant("stalled-log-acknowledges")
}

// stallNoticed reports whether the agent has noticed that its log hangs.
func (m *Mysqld) stallNoticed() bool { return m.stalled() && m.w.now-m.stalledAt > stallAfter }

// fillLogFaults adds the log faults that the agent knows about to a report.
func (m *Mysqld) fillLogFaults(r *raftfsm.Report) {
	if m.lostLog() {
		r.Problems = append(r.Problems, raftfsm.Problem{Code: coded.CodeLogLost})
	}
	if m.witness != nil && m.stallNoticed() && r.Replica != nil {
		r.Replica.IORunning, r.Replica.Ack = false, false
	}
}

// receiveAlone models an agent that keeps acknowledging after its mysqld is gone. Only a mutant does that.
func (m *Mysqld) receiveAlone() {
	src := m.w.mysqld(m.channel)
	if !m.w.Mutant("receiver-outlives-mysqld") || m.agentLog == nil || !m.unmounted || !m.flag || !m.io || !m.agentWorks() ||
		src == nil || !src.usable() || !src.accounts[m.node] || !m.w.linked(m.node, src.node) {
		return
	}
	if m.link == nil {
		m.link, m.linkTo = &dump{run: src.run, replica: m, uuid: m.uuid, ack: true}, src
		src.dumps = append(src.dumps, m.link)
	}
	for _, t := range src.binlog[min(m.link.next, len(src.binlog)):] {
		if !m.position().Contains(t.set) {
			m.relay, m.received = append(m.relay, t), m.received.Union(t.set)
		}
	}
	m.link.next = len(src.binlog)
	m.syncAgentLog(m.link)
}

// onlyAcker stops all replicas but one from receiving for a while. It returns the time at which they resume.
func (g *generator) onlyAcker(from int64, who string) (until int64) {
	for i := range g.members - 1 {
		if o := fmt.Sprintf("R%d", i); o != who {
			g.at(from, "lag %s", o)
		}
	}
	until = from + g.span(300, 900)
	for _, id := range g.s.Nodes {
		g.at(until, "catchup %s", id)
	}
	return until
}

// startAll brings every host back.
func (g *generator) startAll(t int64) {
	for _, id := range slices.Concat(g.s.Nodes, g.s.Witness) {
		g.at(t, "slow %s 0", id)
		g.at(t, "start %s", id)
	}
}

// logHolder returns the witness if it keeps the log, or else a replica.
func (g *generator) logHolder() string {
	if g.s.Keeps {
		return "w"
	}
	return g.replica()
}

// unmounted keeps a replica's mysqld from starting, and later makes the others fall behind briefly.
func (g *generator) unmounted() {
	who := g.replica()
	g.at(g.t, "unmount %s", who)
	for t := g.t + 2000; t < g.t+7000; t += 1000 {
		g.onlyAcker(t, who)
		g.burst(t+5, 3)
	}
	for _, id := range g.s.Nodes {
		g.at(g.t+8000, "mount %s", id)
	}
}

// damaged damages the only log that has the last rows, and kills the primary.
func (g *generator) damaged() {
	who := g.logHolder()
	g.at(g.t, "slow %s 400", who)
	g.onlyAcker(g.t, who)
	g.burst(g.t+5, 4)
	off := g.t + g.span(40, 200)
	g.at(off, "damage %s", who)
	g.at(off, "kill host P")
	g.at(off+g.span(50, 1000), "start %s", who)
	g.startAll(off + g.span(4000, 9000))
}

// removed removes the log of the only acker, which then receives more rows, and often loses power with the primary.
func (g *generator) removed() {
	who := g.logHolder()
	g.at(g.t, "slow %s 400", who)
	off := g.onlyAcker(g.t, who) - 5
	g.at(g.t+g.span(0, 30), "remove %s", who)
	g.burst(g.t+15, 4)
	if g.chance(50) {
		g.host(off, who)
		g.at(off, "kill host P")
	}
	g.startAll(off + g.span(4000, 9000))
}

// refilled makes the witness start a new log while commits wait for the other ackers.
func (g *generator) refilled() {
	g.at(g.t, "full w")
	for i := range g.members - 1 {
		g.on(g.t, "commit:acks", 1, 0, "lag R%d", i)
	}
	g.writes++
	g.on(g.t, "commit:acks", 1, 1, "write T%d at P", g.writes)
	g.t += g.span(2000, 6000)
	for _, id := range g.s.Nodes {
		g.at(g.t, "catchup %s", id)
	}
}

// unserved leaves the last rows only on the witness, from which no replica can read for a while.
func (g *generator) unserved() {
	g.at(g.t, "unserve w")
	dead := g.onlyAcker(g.t, "w") - 5
	g.burst(g.t+5, 3)
	g.at(dead, "kill host P")
	g.t = dead + g.span(2000, 10000)
	g.at(g.t, "serve w")
	g.startAll(g.t + g.span(0, 3000))
}

// stalled hangs the disk of a log. Rows are written before or after that is noticed, and then power fails.
func (g *generator) stalled() {
	who := g.logHolder()
	g.at(g.t, "stall %s", who)
	g.at(g.t, "slow %s 400", who)
	t := g.t + g.span(0, 3000)
	off := g.onlyAcker(t, who) - 5
	g.burst(t+5, 4)
	if g.chance(60) {
		g.at(off, "kill host %s", who)
		g.at(off, "kill host P")
		g.at(off+g.span(50, 1000), "start %s", who)
	}
	for _, id := range slices.Concat(g.s.Nodes, g.s.Witness) {
		g.at(off+1000, "unstall %s", id)
	}
	g.startAll(off + g.span(4000, 9000))
}
