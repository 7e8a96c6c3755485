package raftfsm

import (
	"testing"

	"ha/mysqlctl/gtid"
)

func TestThrottleHelps(t *testing.T) {
	all, some := gtid.MustParse(uuidA+":1-1000"), gtid.MustParse(uuidA+":1-10")
	for name, c := range map[string]struct {
		k     int
		other Member
		has   gtid.Set
		want  bool
	}{
		"both replicas are behind":        {1, Member{}, some, true},
		"the other one could take over":   {1, Member{}, all, false},
		"the other one is never promoted": {1, Member{NoPromote: true}, all, true},
		"a witness releases the commits":  {1, Member{Witness: true}, gtid.Set{}, false},
		"commits wait for no replica":     {0, Member{}, some, false},
	} {
		c.other.ID = "c"
		s := State{Primary: "a", K: c.k, Members: []Member{{ID: "a"}, {ID: "b"}, c.other}, Ackers: []Acker{{Node: "b"}, {Node: "c"}},
			Checkpoints: []Checkpoint{{Node: "a", Set: all}, {Node: "b", Set: some}, {Node: "c", Set: c.has}}}
		if got := s.ThrottleHelps("b"); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}
