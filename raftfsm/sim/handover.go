package sim

import "ha/raftfsm"

// Changes between mysqld and agent, and throttling, as in docs/ACKS.md.

const (
	yieldPause = 300  // milliseconds for which the agent holds acknowledgements back while mysqld catches up
	mostDelay  = 1500 // of a commit, by a hand-over or by throttling
)

// ackDelay says whether somebody on this node acknowledges now, and how much later that is sent.
func (m *Mysqld) ackDelay() (delay int64, acks bool) {
	l := m.ownLog
	newOne := m.w.now >= l.caughtUp
	oldOne := !newOne && !m.w.Mutant("old-acker-stops-first")
	switch {
	case l.byMysqld && newOne, !l.byMysqld && oldOne:
		return 0, true
	case !newOne && !oldOne || !m.agentWorks():
		return 0, false
	case l.byMysqld:
		return yieldPause, true
	case l.pause > 0 && m.w.machine.State.ThrottleHelps(m.node):
		return l.pause, true
	}
	return 0, true
}

// canAcknowledge says that a new connection is one that acknowledges.
func (m *Mysqld) canAcknowledge() bool { return m.ownLog.byMysqld || m.agentWorks() }

// handOver has mysqld and agent change places. The new one needs d milliseconds for its backlog.
func (m *Mysqld) handOver(d int64) {
	w, l := m.w, m.ownLog
	if l == nil || !m.usable() || !m.agentWorks() || m.stalled() || m.link == nil || !m.link.ack || w.now < l.caughtUp {
		return
	}
	l.byMysqld, l.caughtUp = !l.byMysqld, w.now+d
	if !w.Mutant("hand-over-ignores-orders") {
		return
	}
	run := m.run
	w.tell(w.agentOf(m.node), d, func() { // the node was sealed or excluded meanwhile
		if m.run == run && m.usable() && (!m.flag || !m.io) {
			m.stopIO()
			m.flag = true
			m.startIO()
		}
	})
}

// checkSteady: hand-overs and throttling alone cost no acker, no acknowledgement and no reign.
func (w *World) checkSteady(before *raftfsm.State) {
	if s := &w.machine.State; w.steady && (s.K < before.K || len(s.Ackers) < len(before.Ackers) || s.Phase != raftfsm.PhaseSettled) {
		w.violate("steady: A=%s k=%d became A=%s k=%d, phase %s", ackText(before.Ackers), before.K, ackText(s.Ackers), s.K, s.Phase)
	}
}

// checkDelay: nor do they hold a commit for long.
func (w *World) checkDelay(r *Row) {
	if w.steady && w.now-r.began > mostDelay {
		w.violate("steady: the commit of %s took %d ms", r.Body, w.now-r.began)
	}
}

// handOver is on all hosts at about the same time, as after a change of acks_by.
func (g *generator) handOver() {
	for _, id := range g.s.Nodes {
		g.at(g.t+g.span(0, 200), "handover %s %d", id, g.span(0, 6000))
	}
}

// throttle holds acknowledgements back on most hosts.
func (g *generator) throttle() {
	end := g.t + g.span(1000, 15000)
	for _, id := range g.s.Nodes {
		if g.chance(85) {
			g.at(g.t, "throttle %s %d", id, min(g.span(5, 1500), 1000))
			g.at(end, "throttle %s 0", id)
		}
	}
}

// dismissed: a node leaves the ack set in the middle of a hand-over, and then the others fall behind.
func (g *generator) dismissed() {
	who, backlog := g.replica(), g.span(500, 3000)
	g.at(g.t, "handover %s %d", who, backlog)
	g.at(g.t+g.span(0, 400), "maintain %s", who)
	end := g.onlyAcker(g.t+backlog-50, who)
	for t := g.t + backlog; t < end; t += 50 {
		g.write(t, "P")
	}
	g.at(end, "maintain %s off", who)
}
