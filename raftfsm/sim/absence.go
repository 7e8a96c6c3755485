// This file takes members out of service whenever raftfsm.CanDoWithout allows it.

package sim

import (
	"math/rand/v2" //nolint:depguard // a package for tests: all randomness comes from its seed

	"ha/raftfsm"
)

const absenceProfile = "absences"

// stopAnnouncedFor is how many milliseconds an agent announces a stop. By then its reports show the stop.
const stopAnnouncedFor = 100

// calm returns a generator for a cluster that is written to, and that has no fault yet.
func calm(seed uint64, flavor Flavor, duration int64) *generator {
	g := &generator{rng: rand.New(rand.NewPCG(seed, 0)), s: &Schedule{Seed: seed, Flavor: flavor, Acks: -1, For: duration}}
	g.members = 3 + g.rng.IntN(2)
	g.s.Nodes = []raftfsm.NodeID{"a", "b", "c", "d"}[:g.members]
	for t := int64(0); t < duration; t += g.span(1, 200) {
		g.write(t, "P")
	}
	return g
}

// absences returns a schedule in which several operators stop, maintain and rebuild replicas at the same time.
func absences(seed uint64, flavor Flavor) Schedule {
	g := calm(seed, flavor, 25000)
	for t := int64(2000); t < g.s.For; t += g.span(0, 1) * g.span(0, 2000) {
		who, kind := g.replica(), g.of("stop", "stop", "stop", "maintenance", "rebuild")
		g.at(t, "absent %s %s", who, kind)
		if kind == "maintenance" {
			g.at(t+g.span(100, 4000), "maintain %s off", who)
		}
	}
	g.s.sort()
	return *g.s
}

// canDoWithout answers from the coordinator's view and the agents' announcements.
func (w *World) canDoWithout(id raftfsm.NodeID, absence raftfsm.Absence) raftfsm.Refusal {
	s := w.machine.State.Clone()
	var v raftfsm.View
	if w.leader != nil {
		v = w.leader.tick(w).View(&s, w.servers())
	}
	for i, n := range v.Nodes {
		v.Nodes[i].StopAnnounced = w.now < w.agents[n.ID].stopsUntil
	}
	return raftfsm.CanDoWithout(&s, &v, id, absence)
}

// takeOut takes a replica out of service if that is allowed. It checks that a stop leaves enough servers to acknowledge.
func (w *World) takeOut(id raftfsm.NodeID, kind string) {
	s := &w.machine.State
	switch {
	case w.leader == nil || w.leader.tick(w).View(s, w.servers()).Leading < s.Policy.DeadAfter:
	case kind == "maintenance":
		w.Maintain(id, true)
	case kind == "rebuild":
		w.Rebuild(id, "")
	case w.mysqld(id).usable() && w.canDoWithout(id, raftfsm.ForStop).Code == "":
		w.agents[id].stopsUntil = w.now + stopAnnouncedFor
		w.KillMysqld(id)
		left := 0
		for _, m := range s.DataMembers() {
			if md := w.mysqld(m.ID); m.ID != s.Primary && md.usable() && md.channel == s.Primary {
				left++
			}
		}
		if s.IsAcker(id) && left < s.KPolicy() {
			w.violate("absence: %s was allowed to stop, and %d of %d replicas are left", id, left, s.KPolicy())
		}
	}
}
