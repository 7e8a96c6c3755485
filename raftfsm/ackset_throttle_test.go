package raftfsm

import (
	"cmp"
	"testing"
	"time"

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
		s := State{Phase: PhaseSettled, Primary: "a", K: c.k, Members: []Member{{ID: "a"}, {ID: "b"}, c.other}, Ackers: []Acker{{Node: "b"}, {Node: "c"}},
			Checkpoints: []Checkpoint{{Node: "a", Set: all}, {Node: "b", Set: some}, {Node: "c", Set: c.has}}}
		if got := s.Throttling("b"); got.Lag > 0 != c.delays || got.Slows != c.slows {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestThrottledReplicaStaysHealthy(t *testing.T) {
	for _, p := range []Policy{{}, {MaxTakeover: time.Minute, MaxAckerLag: 30 * time.Second}, {MaxAckerLag: 2 * time.Second}} {
		entersAckSetUpTo := cmp.Or(p.MaxAckerLag, DefaultPolicy().MaxAckerLag) / 2
		if lag := p.ThrottledLag(); lag <= 0 || lag >= p.TakeoverLimit() || lag >= entersAckSetUpTo {
			t.Errorf("max_takeover=%s, max_acker_lag=%s: a lag of %s", p.MaxTakeover, p.MaxAckerLag, lag)
		}
	}
}
