package sim

import (
	"slices"

	"ha/raftfsm"
)

// store models a member's Raft store as far as elections need it. Elections use it only once some member has
// lost its store. Until then any member that reaches a majority may lead.
type store struct {
	last  uint64 // the index of the last entry
	empty bool   // the disk was wiped: the node has a new ID at its old address
}

func (w *World) storeOf(id raftfsm.NodeID) *store {
	s := w.stores[id]
	if s == nil {
		s = &store{}
		w.stores[id] = s
	}
	return s
}

// hears reports whether a member receives messages from another one and can answer.
func (w *World) hears(id, from raftfsm.NodeID) bool {
	a := w.agents[id]
	return a != nil && a.up && !w.agentOf(id).frozen && (id == from || w.linked(id, from))
}

// replicateEntries stores all entries on the members that the leader reaches, and at least on a majority,
// since they are committed. A wiped host joins under its new identity and stores entries from then on.
func (w *World) replicateEntries() {
	if w.leader == nil {
		return
	}
	members, n := w.machine.State.Members, 0
	put := func(id raftfsm.NodeID) {
		*w.storeOf(id) = store{last: w.index}
		n++
	}
	for _, m := range members {
		if w.hears(m.ID, w.leader.id) {
			put(m.ID)
		}
	}
	for _, m := range members {
		if s := w.storeOf(m.ID); 2*n <= len(members) && s.last < w.index && !s.empty {
			put(m.ID) // the entry was sent before the connection broke
		}
	}
}

// wipeStore wipes a member's Raft store, unless another one has just been wiped: a majority must keep its
// entries.
func (w *World) wipeStore(id raftfsm.NodeID) {
	for _, s := range w.stores {
		if s.empty {
			return
		}
	}
	w.KillAgent(id)
	*w.storeOf(id) = store{empty: true}
	w.storeWiped = true
}

// rollBack replaces a member's Raft store with an old copy. The agent refuses to start on it, and an operator
// wipes it.
func (w *World) rollBack(id raftfsm.NodeID) {
	old := w.storeOf(id).last / 2
	w.wipeStore(id)
	if s := w.storeOf(id); s.empty && w.Mutant("old-store-votes") {
		*s = store{last: old}
	}
}

// elects reports whether a majority would vote for a member. Voters must have no more entries than it has. A
// member with a wiped store neither votes nor stands for election.
func (w *World) elects(id raftfsm.NodeID) bool {
	if !w.storeWiped {
		return true
	}
	own, votes := w.storeOf(id), 0
	for _, m := range w.machine.State.Members {
		s := w.storeOf(m.ID)
		if w.hears(m.ID, id) && s.last <= own.last && (!s.empty || w.Mutant("vote-without-memory")) {
			votes++
		}
	}
	return !own.empty && 2*votes > len(w.machine.State.Members)
}

// checkElected checks that a new leader has all committed entries.
func (w *World) checkElected(id raftfsm.NodeID) {
	if own := w.storeOf(id); w.storeWiped && own.last < w.committed {
		w.violate("S3: %s coordinates with %d entries, and %d were committed", id, own.last, w.committed)
	}
	w.committed = w.index
}

// memoryProfile is a profile that no seed chooses. One voter loses its Raft store while another returns from
// an outage, and the voter with all entries dies.
const memoryProfile = "memory"

func (g *generator) memory() {
	ids := slices.Clone(g.s.Nodes)
	g.rng.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	away, emptied, dies := ids[0], ids[1], ids[2]
	g.at(g.t, "kill agent %s", away)
	g.at(g.t+g.span(500, 2500), "kill mysqld P") // so that something is committed
	t := g.t + g.span(3000, 6000)
	g.at(t, "%s %s", g.of("forget", "rollback"), emptied)
	g.at(t+g.span(0, 100), "kill agent %s", dies)
	g.at(t+g.span(100, 1500), "start %s", away)
	g.at(t+g.span(100, 1500), "start %s", emptied)
	t += g.span(3000, 9000)
	g.at(t, "start %s", dies)
	g.t = t + 3000
}
