package raftfsm

import (
	"testing"
	"time"

	"ha/coded"
	"ha/mysqlctl/gtid"
)

// One that could not be promoted comes after the others, though it is the primary that was
// recorded last and lives: its address cannot be moved there, say.
func TestWhoCouldNotBePromotedComesLast(t *testing.T) {
	all := gtid.MustParse(uuidA + ":1-9")
	for failed, want := range map[int]NodeID{0: "b", maxPromoteFailures: "c"} {
		s, v := raised(t)
		s.Members = append(s.Members[:0:0], Member{ID: "a", Name: "a"}, Member{ID: "b", Name: "b"}, Member{ID: "c", Name: "c"})
		s.Primary, s.Phase = "b", PhaseRevoke
		var f []sealed
		for i, m := range s.Members[1:] {
			v.Nodes[i+1].Report = &Report{Node: m.ID, Executed: all, Mysqld: MysqldRunning}
			f = append(f, sealed{m: m, a: &Answer{OK: true, Running: true, Executed: all}, age: time.Second})
		}
		v.Node("b").Orders = []OrderView{{Order: Order{To: "b", Op: OpPromote, Token: Token{Epoch: s.Epoch}}, Answer: &Answer{Op: OpPromote, Code: coded.CodeFailed}, Failed: failed}}
		d := &decider{s: &s, v: &v}
		if got := d.candidates(f, requirement{all}, false); len(got) != 2 || got[0].m.ID != want {
			t.Errorf("after %d failures: %+v comes first, want %s", failed, got, want)
		}
	}
}
