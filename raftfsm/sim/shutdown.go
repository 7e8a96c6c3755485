package sim

import (
	"ha/internal/coded"
	"ha/raftfsm"
)

// stopMysqld models SHUTDOWN or SIGTERM by an operator. A replica stops receiving and exits. A MySQL primary that
// has too few ackers by then returns OK for all waiting commits, unless its agent kills it first. The model
// leaves out the cases in which nothing can react in time: the agent is frozen or cannot report, or the
// ackers are already sealed.
func (w *World) stopMysqld(id raftfsm.NodeID) {
	a, m := w.agents[id], w.mysqld(id)
	if m == nil || !m.usable() || !a.up || w.agentOf(id).frozen ||
		a.role == rolePrimary &&
			(!w.majority(id) || a.leaseHeld() != a.epoch || w.machine.State.Epoch != a.epoch || w.machine.State.Phase == raftfsm.PhaseRevoke) {
		return
	}
	w.actualLossOnly = true // unacknowledged commits can be lost until the agents have reported them
	run := m.run
	if a.role != rolePrimary {
		a.left = a.role == roleReplica
		m.stopIO()
		w.schedule(w.mysqldOf(id), w.jitter(300, 3000), func() {
			if m.run == run && a.role != rolePrimary { // a server that is shutting down cannot be promoted
				m.kill()
				a.notify(func() { a.report(nil) })
			}
		})
		return
	}
	w.schedule(w.mysqldOf(id), w.jitter(2, 15), func() {
		attached := 0
		for _, d := range m.dumps {
			if d.ack {
				attached++
			}
		}
		if m.run != run || !m.flavor.releasesAtShutdown() || !m.sourceOn || attached >= m.k || len(m.waiters) == 0 {
			return
		}
		a.unackedEpoch = a.epoch
		ws := m.waiters
		m.waiters = nil
		for _, x := range ws {
			m.commitInEngine(x.t)
			x.answer(true)
		}
	})
	w.schedule(w.agentOf(id), w.jitter(1, 20), func() {
		if m.run == run && a.killMysqld(shuttingDown) {
			a.report(nil)
		}
	})
}

// stopProblems returns the problems that the agent reports after a shutdown.
func (a *Agent) stopProblems() []raftfsm.Problem {
	if a.md.up && a.md.link != nil {
		a.left = false
	}
	switch {
	case a.w.Mutant("stopped-in-silence"):
	case a.role == rolePrimary && a.unackedEpoch == a.epoch && a.unackedEpoch != 0:
		return []raftfsm.Problem{{Code: coded.CodeLetGo}}
	case a.role != rolePrimary && a.left:
		return []raftfsm.Problem{{Code: coded.CodeLeftFirst}}
	}
	return nil
}

// exitPrimary models the stop of a MySQL primary's container: its agent makes it read-only, reports its final
// position and exits with it. A primary that cannot become read-only at once is killed.
func (w *World) exitPrimary(id raftfsm.NodeID) {
	a, m := w.agents[id], w.mysqld(id)
	if w.flavor != MySQL || !a.up || a.role != rolePrimary || a.cur != nil || w.agentOf(id).frozen || !m.usable() || m.commitsWait() || m.blocked() {
		return
	}
	executed, _ := m.flavor.position()
	a.final = &raftfsm.FinalPosition{Epoch: a.epoch, Executed: executed}
	if !w.Mutant("final-while-writable") {
		m.sro = true
		a.armed = false
		a.leaseEnd = 0
	}
	run := a.run
	a.notify(func() { a.report(nil) })
	w.after(w.jitter(5, 600), func() {
		if a.run == run {
			w.KillHost(id)
		}
		w.after(w.jitter(50, 6000), func() { w.StartAgent(id) })
	})
}

// exit stops the primary's container, perhaps while a replica is cut off from the coordinator or lags.
func (g *generator) exit() {
	who := g.replica()
	g.at(g.t, "%s", g.of("lag "+who, "cut L "+who, "lead "+g.any()))
	g.at(g.t+g.span(0, 500), "exit P")
	g.t += g.span(1000, 5000)
	g.at(g.t, "heal")
	for _, id := range g.s.Nodes {
		g.at(g.t, "catchup %s", id)
	}
}
