// This file makes hosts from a snapshot of a member's disk.

package sim

import (
	"math/rand/v2" //nolint:depguard // a package for tests: all randomness comes from its seed

	"ha/raftfsm"
)

// cloneProfile is the profile in which a host joins with another member's identity.
const cloneProfile = "clones"

// clonedHost returns a schedule of cloneProfile. After the copy has joined, the primary is lost with unacknowledged
// commits, whose GTIDs a successor with the same identity would use again.
func clonedHost(seed uint64, flavor Flavor) Schedule {
	g := &generator{rng: rand.New(rand.NewPCG(seed, 1)), s: &Schedule{Seed: seed, Flavor: flavor, Acks: -1}}
	g.s.Nodes, g.s.Spare = []raftfsm.NodeID{"a", "c", "d"}, []raftfsm.NodeID{"b"}
	clonedAt := g.span(100, 2000)
	lostAt := clonedAt + g.span(100, 8000)
	g.s.For = lostAt + 10000
	for t := int64(0); t < g.s.For; t += g.span(1, 120) {
		g.write(t, "P")
	}
	g.at(clonedAt, "clone b %s %s", g.of("P", "P", "R0"), g.of("stopped", "running"))
	g.at(lostAt, "isolate a")
	g.burst(lostAt, 5)
	g.at(lostAt+100, "kill host a")
	g.s.sort()
	return *g.s
}

// joinAsClone gives a spare host the data and the identity of a member, and makes it a member. If running is true, its
// mysqld was started without the agent.
func (w *World) joinAsClone(id, of raftfsm.NodeID, running bool) {
	m, original := w.mysqld(id), w.mysqld(of)
	if _, member := w.machine.State.Member(id); member || m == nil || original == nil {
		return
	}
	w.KillHost(id)
	m.copyOf(original.image())
	m.uuid = original.uuid
	if running {
		m.start()
	}
	w.Join(id)
	w.StartAgent(id)
}

// renewCopiedIdentity runs before the agent starts mysqld.
func (a *Agent) renewCopiedIdentity() {
	if _, copied := a.w.machine.State.CopiedFrom(a.id, a.md.uuid); copied {
		a.md.uuid, a.md.free = a.md.flavor.newUUID(), 1
	}
}
