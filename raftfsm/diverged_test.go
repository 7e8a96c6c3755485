package raftfsm

import (
	"testing"
	"time"

	"ha/coded"
)

// A diverged acker stays for a member that was just rebuilt and does not look fit yet, but not for ever.
func TestRebuiltMemberIsWaitedFor(t *testing.T) {
	for age, want := range map[time.Duration]bool{2 * time.Second: true, time.Minute: false} {
		s, v := raised(t)
		v.Nodes[2] = NodeView{ID: "c",
			Report: &Report{Node: "c", Mysqld: MysqldRunning, Problems: []Problem{{Code: coded.CodeUnverified}}},
			Orders: []OrderView{{Order: Order{To: "c", Op: OpSwap}, Answer: &Answer{Op: OpSwap, OK: true}, Age: age}}}
		if got := (&decider{s: &s, v: &v}).returning(&v.Nodes[0], "b"); got != want {
			t.Errorf("%s after the swap: waited for %v, want %v", age, got, want)
		}
	}
}
