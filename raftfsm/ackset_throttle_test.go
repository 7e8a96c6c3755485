package raftfsm

import (
	"testing"

	"ha/mysqlctl/gtid"
)

func TestThrottling(t *testing.T) {
	all, some := gtid.MustParse(uuidA+":1-1000"), gtid.MustParse(uuidA+":1-10")
	for name, c := range map[string]struct {
		k             int
		other         Member
		has           gtid.Set
		delays, slows bool
	}{
		"both replicas are behind":        {1, Member{}, some, true, true},
		"the other one could take over":   {1, Member{}, all, true, false},
		"commits wait for both":           {2, Member{}, all, false, false},
		"the other one is never promoted": {1, Member{NoPromote: true}, all, true, true},
		"a witness releases the commits":  {1, Member{Witness: true}, gtid.Set{}, false, false},
		"commits wait for no replica":     {0, Member{}, some, false, false},
	} {
		c.other.ID = "c"
		s := State{Primary: "a", K: c.k, Members: []Member{{ID: "a"}, {ID: "b"}, c.other}, Ackers: []Acker{{Node: "b"}, {Node: "c"}},
			Checkpoints: []Checkpoint{{Node: "a", Set: all}, {Node: "b", Set: some}, {Node: "c", Set: c.has}}}
		if got := s.Throttling("b"); got.Takeover > 0 != c.delays || got.Slows != c.slows {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
