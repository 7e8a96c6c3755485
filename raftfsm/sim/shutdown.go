package sim

import (
	"ha/coded"
	"ha/raftfsm"
)

// stopMysqld is SHUTDOWN or SIGTERM by somebody. A replica stops receiving, and ends. A
// primary that has too few ackers by then answers OK to all that waits, unless its agent
// is faster and kills it. Where its agent stands still, cannot tell anybody, or its ackers
// were sealed already, nobody is fast enough: that is left out.
func (w *World) stopMysqld(id raftfsm.NodeID) {
	a, m := w.agents[id], w.mysqld(id)
	if m == nil || !m.usable() || !a.up || w.agentOf(id).frozen ||
		a.role == rolePrimary && (!w.majority(id) || a.leaseHeld() != a.reign || w.machine.State.Epoch != a.reign || w.machine.State.Phase == raftfsm.PhaseRevoke) {
		return
	}
	w.blunt = true // what is let go can be lost until the agents have told of it
	run := m.run
	if a.role != rolePrimary {
		a.left = a.role == roleReplica
		m.stopIO()
		w.tell(w.mysqldOf(id), w.jitter(300, 3000), func() {
			if m.run == run && a.role != rolePrimary { // one that is stopping cannot be promoted
				m.kill()
				a.told(func() { a.report(nil) })
			}
		})
		return
	}
	w.tell(w.mysqldOf(id), w.jitter(2, 15), func() {
		attached := 0
		for _, d := range m.dumps {
			if d.ack {
				attached++
			}
		}
		if m.run != run || !m.sourceOn || attached >= m.k || len(m.waiters) == 0 {
			return
		}
		a.letGo = a.reign
		ws := m.waiters
		m.waiters = nil
		for _, x := range ws {
			m.engine(x.t)
			x.answer(true)
		}
	})
	w.tell(w.agentOf(id), w.jitter(1, 20), func() {
		if m.run == run && a.killMysqld(shuttingDown) {
			a.report(nil)
		}
	})
}

// stopProblems are what the agent reports of it.
func (a *Agent) stopProblems() []raftfsm.Problem {
	if a.md.up && a.md.link != nil {
		a.left = false
	}
	switch {
	case a.w.Mutant("stopped-in-silence"):
	case a.role == rolePrimary && a.letGo == a.reign && a.letGo != 0:
		return []raftfsm.Problem{{Code: coded.CodeLetGo}}
	case a.role != rolePrimary && a.left:
		return []raftfsm.Problem{{Code: coded.CodeLeftFirst}}
	}
	return nil
}
