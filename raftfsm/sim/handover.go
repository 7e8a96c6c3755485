package sim

import "ha/raftfsm"

// This file models throttling, and handing acknowledgements over between mysqld and its agent.

const (
	yieldPause     = 300  // milliseconds by which the agent delays acknowledgements while mysqld catches up
	maxCommitDelay = 1500 // milliseconds by which a handover or throttling may delay a commit
)

// ackDelay reports whether this node acknowledges now, and with what delay.
func (m *Mysqld) ackDelay() (delay int64, acks bool) {
	l := m.agentLog
	newOne := m.w.now >= l.caughtUp
	oldOne := !newOne && !m.w.Mutant("old-acker-stops-first")
	switch {
	case l.byMysqld && newOne, !l.byMysqld && oldOne:
		return 0, true
	case !newOne && !oldOne || !m.agentWorks():
		return 0, false
	case l.byMysqld:
		return yieldPause, true
	case l.pause > 0:
		if m.w.machine.State.Throttling(m.node).Lag > 0 {
			return l.pause, true
		}
	}
	return 0, true
}

// canAcknowledge reports whether a new connection would acknowledge.
func (m *Mysqld) canAcknowledge() bool { return m.agentLog.byMysqld || m.agentWorks() }

// handOver switches the acknowledging process between mysqld and the agent. The new one needs d milliseconds
// for its backlog.
func (m *Mysqld) handOver(d int64) {
	w, l := m.w, m.agentLog
	if l == nil || !m.usable() || !m.agentWorks() || m.stalled() || m.link == nil || !m.link.ack || w.now < l.caughtUp {
		return
	}
	l.byMysqld, l.caughtUp = !l.byMysqld, w.now+d
	if !w.Mutant("hand-over-ignores-orders") {
		return
	}
	run := m.run
	w.schedule(w.agentOf(m.node), d, func() { // the node was sealed or excluded meanwhile
		if m.run == run && m.usable() && (!m.flag || !m.io) {
			m.stopIO()
			m.flag = true
			m.startIO()
		}
	})
}

// checkSteady checks that handovers and throttling alone remove no acker, do not lower k and end no epoch.
func (w *World) checkSteady(before *raftfsm.State) {
	if s := &w.machine.State; w.steady && (s.K < before.K || len(s.Ackers) < len(before.Ackers) || s.Phase != raftfsm.PhaseSettled) {
		w.violate("steady: A=%s k=%d became A=%s k=%d, phase %s", ackText(before.Ackers), before.K, ackText(s.Ackers), s.K, s.Phase)
	}
}

// checkDelay checks that handovers and throttling do not delay a commit for long.
func (w *World) checkDelay(r *Row) {
	if w.steady && w.now-r.began > maxCommitDelay {
		w.violate("steady: the commit of %s took %d ms", r.Body, w.now-r.began)
	}
}

// handOver schedules a handover on all hosts at about the same time, as after a change of acks_by.
func (g *generator) handOver() {
	for _, id := range g.s.Nodes {
		g.at(g.t+g.span(0, 200), "handover %s %d", id, g.span(0, 6000))
	}
}

// throttle delays acknowledgements on most hosts.
func (g *generator) throttle() {
	end := g.t + g.span(1000, 15000)
	for _, id := range g.s.Nodes {
		if g.chance(85) {
			g.at(g.t, "throttle %s %d", id, min(g.span(5, 1500), 1000))
			g.at(end, "throttle %s 0", id)
		}
	}
}

// dismissed makes a node leave the ack set in the middle of a handover, after which the other replicas fall
// behind.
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
