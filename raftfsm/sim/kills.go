package sim

import (
	"ha/internal/coded"
	"ha/raftfsm"
)

// The reasons for which an agent kills mysqld, as listed in docs/design/safety.md. Schedules are too short for the
// kills that follow a timeout.
const (
	notFenced    = "not-fenced"
	notSealed    = "not-sealed"
	shuttingDown = "shutdown"
)

// sealTimeout is how many milliseconds a responsive server may take to seal.
const sealTimeout = 5000

// handsOff reports whether the node is under maintenance. A server that this agent opened is fenced first.
func (a *Agent) handsOff() bool {
	return a.w.machine.State.HandsOff(a.id) && (!a.served || !a.armed)
}

// killMysqld kills a server that may have waiting commits. It reports whether it did.
func (a *Agent) killMysqld(reason string) bool {
	w := a.w
	if a.handsOff() {
		return false
	}
	if a.md.up {
		w.tracef("  %s kills its mysqld (%s)", a.id, reason)
	}
	if w.Mutant("sigterm") {
		a.md.terminate()
	} else {
		a.md.kill()
	}
	return true
}

// block simulates a long statement that blocks super_read_only and STOP REPLICA for d milliseconds, even
// after its session is killed.
func (m *Mysqld) block(d int64) {
	if m.witness == nil && m.usable() {
		m.blockedUntil = m.w.now + d
		m.w.schedule(m.proc, d, m.release)
	}
}

func (m *Mysqld) blocked() bool { return m.w.now < m.blockedUntil }

// commitsWait reports whether commits are waiting for acknowledgements.
func (m *Mysqld) commitsWait() bool { return m.sourceOn && len(m.waiters) > 0 }

// rollingBack reports whether only the rollback of a killed statement keeps the server from becoming
// read-only.
func (m *Mysqld) rollingBack() bool { return m.usable() && m.blocked() && !m.commitsWait() }

// mustKillToFence reports whether a guarantee requires killing a server that does not become read-only.
func (a *Agent) mustKillToFence() bool {
	m := a.md
	if a.w.Mutant("unfenced-lives") {
		return false
	}
	alone := len(a.w.machine.State.LogMembers()) == 1
	return m.usable() && m.commitsWait() || a.role == rolePrimary && !alone && !m.rollingBack()
}

// waitOrKill waits until the server is sealed or has to be killed. It gives up without a kill once the agent
// knows that the next epoch has begun.
func (t *task) waitOrKill(sealed func() bool, then, kill func()) {
	a, m, began := t.a, t.a.md, t.a.w.now
	over := func() bool { return a.w.hearsLeader(a.id) && a.w.machine.State.Epoch > t.order.Token.Epoch }
	tried := func() bool { return a.w.now-began >= 1000 }
	t.wait(sealTimeout, func() bool { return sealed() || !m.up || tried() && (m.hung || m.commitsWait() || over()) }, func() {
		switch {
		case sealed():
			then()
		case m.up && over() && (m.hung || !m.commitsWait()):
			a.cancelReadOnly()
			t.fail(coded.CodeFailed, "not sealed, and the next epoch has begun")
		default:
			kill()
		}
	}, kill)
}

func (w *World) hearsLeader(id raftfsm.NodeID) bool {
	return w.leader != nil && w.hears(id, w.leader.id)
}

// checkNeeded checks that a replica is killed for a seal only if it is in the epoch's ack set.
func (w *World) checkNeeded(a *Agent, o raftfsm.Order) {
	s := &w.machine.State
	if _, acker := s.Acker(a.id); !acker && a.md.up && a.role != rolePrimary && s.Phase == raftfsm.PhaseRevoke &&
		s.Epoch == o.Token.Epoch && o.Token.Index >= s.PhaseIndex {
		w.violate("kill: %s is killed for a seal that no failover needs", a.id)
	}
}

// blocked keeps a server from sealing or becoming read-only for a while, and starts a failover meanwhile.
func (g *generator) blocked() {
	who := g.of("P", g.replica(), g.replica())
	t := g.t
	if who != "P" && g.chance(50) { // it has left the ack set by then
		g.at(t, "cut P %s", who)
		t += g.span(2500, 4500)
		g.at(t+100, "heal")
	}
	if g.chance(50) {
		g.at(t, "block %s %d", who, g.span(200, 9000))
	} else {
		g.at(t, "freeze mysqld %s", who)
	}
	g.at(t+g.span(0, 90), "%s", g.of("kill mysqld P", "kill host P", "isolate P", "failover any", "switchover "+g.replica()))
	g.t = t + g.span(2000, 9000)
	for _, id := range g.s.Nodes {
		g.at(g.t, "thaw mysqld %s", id)
	}
	g.at(g.t, "heal")
	g.startAll(g.t)
}
