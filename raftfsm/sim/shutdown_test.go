package sim

import (
	"testing"

	"ha/raftfsm"
)

// All servers are shut down, the primary last, with commits in progress. The commits that it returned OK for
// end up on every member. They are lost if the coordinator is not informed.
func TestAllStopped(t *testing.T) {
	const seeds = 100
	lost := map[string]int{}
	for _, mutant := range []string{"", "stopped-in-silence"} {
		for seed := range uint64(seeds) {
			s := NewSim(&Schedule{Seed: seed + 1, Nodes: []raftfsm.NodeID{"a", "b", "c"}, Acks: -1})
			w := s.World
			w.actualLossOnly, w.mutants[mutant] = true, true
			for _, id := range s.s.Nodes {
				w.AddNode(id, false)
			}
			w.Bootstrap("a", raftfsm.DefaultPolicy())
			for _, id := range s.s.Nodes[1:] {
				w.after(w.jitter(100, 1500), func() { w.Join(id) })
			}
			s.clients()
			if err := s.settle("at first", 60000); err != nil {
				t.Fatal(err)
			}
			w.Run(w.jitter(3000, 5000))
			p := w.machine.State.Primary
			for _, id := range s.s.Nodes {
				if id != p {
					w.stopMysqld(id)
				}
			}
			w.Run(w.jitter(0, 1200)) // a source lists its replicas for up to a second more
			w.stopMysqld(p)
			w.Run(1000)
			err := s.settle("after all were stopped", 180000)
			if err != nil && mutant == "" {
				t.Errorf("seed %d: %v", seed+1, err)
			}
			for _, id := range s.s.Nodes {
				if rows := w.lacking(w.mysqld(id)); len(rows) > 0 {
					lost[mutant]++
					if mutant == "" {
						t.Errorf("seed %d: %s lacks acknowledged rows %v", seed+1, id, rows)
					}
					break
				}
			}
		}
	}
	if lost["stopped-in-silence"] == 0 {
		t.Errorf("no rows were lost in %d seeds although the coordinator was not informed: the test proves nothing", seeds)
	}
	t.Logf("lost in %v of %d", lost, seeds)
}
