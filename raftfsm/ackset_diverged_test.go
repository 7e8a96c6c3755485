package raftfsm

import (
	"testing"
	"time"

	"ha/internal/coded"
)

// A diverged acker stays, for a limited time, while a freshly rebuilt member does not look fit yet.
func TestRebuiltMemberIsWaitedFor(t *testing.T) {
	for age, want := range map[time.Duration]bool{2 * time.Second: true, time.Minute: false} {
		s, v := raised(t)
		v.Nodes[2] = NodeView{ID: "c",
			Report: &Report{Node: "c", Mysqld: MysqldRunning, Problems: []Problem{{Code: coded.CodeUnverified}}},
			Orders: []OrderView{{Order: Order{To: "c", Op: OpSwap}, Answer: &Answer{Op: OpSwap, OK: true}, Age: age}}}
		if got := newDecider(&s, &v).acks.awaitsOtherAcker(&v.Nodes[0], "b"); got != want {
			t.Errorf("%s after the swap: waited for %v, want %v", age, got, want)
		}
	}
}

// A diverged acker waits for a member that is being repaired, but not for an empty one that cannot be.
func TestDivergedAckerWaitsForReplacement(t *testing.T) {
	s, v := replicated(t)
	d := newDecider(&s, &v)
	c, _ := s.Member("c")
	v.Nodes[2].Report.NoCopy = "no room"
	if !d.acks.willAcknowledge(&v.Nodes[0], c) {
		t.Error("an empty member that replicates will not acknowledge")
	}
	v.Nodes[0].Report.Problems = []Problem{{Code: "HA-BINLOG-FILTER"}}
	if d.acks.willAcknowledge(&v.Nodes[0], c) {
		t.Error("a member that can neither replicate nor be cloned is expected to acknowledge")
	}
}
