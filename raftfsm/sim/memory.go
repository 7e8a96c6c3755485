package sim

import (
	"slices"

	"ha/raftfsm"
)

// store is what a member's Raft store holds, as far as elections go. They go by it once
// somebody has lost theirs: until then whoever reaches a majority may lead.
type store struct {
	last  uint64 // entry
	empty bool   // its disk was emptied: it has another id, at the address of the old one
}

func (w *World) storeOf(id raftfsm.NodeID) *store {
	s := w.stores[id]
	if s == nil {
		s = &store{}
		w.stores[id] = s
	}
	return s
}

// hears says that a member gets what another one sends it, and can answer.
func (w *World) hears(id, from raftfsm.NodeID) bool {
	a := w.agents[id]
	return a != nil && a.up && !w.agentOf(id).frozen && (id == from || w.linked(id, from))
}

// spread stores all entries on whoever hears the leader: on a majority at least, as they
// are committed. An emptied host is let in as who it is now, and remembers from then on.
func (w *World) spread() {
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
			put(m.ID) // it was sent before the connection was cut
		}
	}
}

// forget empties the disk that a member's Raft store is on, unless another one's was just
// now: a majority has to remember.
func (w *World) forget(id raftfsm.NodeID) {
	for _, s := range w.stores {
		if s.empty {
			return
		}
	}
	w.KillAgent(id)
	*w.storeOf(id) = store{empty: true}
	w.forgetful = true
}

// rollBack puts an old copy in the place of a member's Raft store. Its agent refuses to start on
// that, and a person empties it.
func (w *World) rollBack(id raftfsm.NodeID) {
	old := w.storeOf(id).last / 2
	w.forget(id)
	if s := w.storeOf(id); s.empty && w.Mutant("old-store-votes") {
		*s = store{last: old}
	}
}

// elects says that a majority votes for a member: those who remember no more than it does.
// Who remembers nothing does not vote, nor stand.
func (w *World) elects(id raftfsm.NodeID) bool {
	if !w.forgetful {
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

// checkElected: who leads has all that was committed.
func (w *World) checkElected(id raftfsm.NodeID) {
	if own := w.storeOf(id); w.forgetful && own.last < w.committed {
		w.violate("S3: %s coordinates with %d entries, and %d were committed", id, own.last, w.committed)
	}
	w.committed = w.index
}

// memory is a profile of its own, which no seed chooses: a voter loses its memory while
// another one, which was away, comes back, and the one that has it all dies.
const memoryProfile = "memory"

func (g *generator) memory() {
	ids := slices.Clone(g.s.Nodes)
	g.rng.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	away, emptied, dies := ids[0], ids[1], ids[2]
	g.at(g.t, "kill agent %s", away)
	g.at(g.t+g.span(500, 2500), "kill mysqld P") // so that something is decided
	t := g.t + g.span(3000, 6000)
	g.at(t, "%s %s", g.of("forget", "rollback"), emptied)
	g.at(t+g.span(0, 100), "kill agent %s", dies)
	g.at(t+g.span(100, 1500), "start %s", away)
	g.at(t+g.span(100, 1500), "start %s", emptied)
	t += g.span(3000, 9000)
	g.at(t, "start %s", dies)
	g.t = t + 3000
}
