package raftfsm

import (
	"slices"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
)

// During a MySQL upgrade, a newer replica is promoted once no member is older except the primary that it
// replaces.
func TestTheLastOneToBeUpgradedIsThePrimary(t *testing.T) {
	all := gtid.MustParse(uuidA + ":1-9")
	for version, want := range map[string]int{"8.4.6": 1, "9.7.4": 2} { // of b
		s, v := raised(t)
		s.Members = append(s.Members[:0:0], Member{ID: "a", Name: "a"}, Member{ID: "b", Name: "b"}, Member{ID: "c", Name: "c"})
		var f []sealed
		for i, of := range []string{"8.4.6", version, "9.7.4"} {
			m := s.Members[i]
			v.Nodes[i].Report = &Report{Node: m.ID, Version: of, Executed: all, Mysqld: MysqldRunning}
			if m.ID != "a" {
				f = append(f, sealed{m: m, a: &Answer{OK: true, Running: true, Executed: all}, age: time.Second})
			}
		}
		f = append(f, sealed{m: s.Members[0], a: &Answer{OK: true, Executed: all}, age: time.Second})
		d := newDecider(&s, &v)
		var got int
		for _, c := range d.failover.candidates(f, requirement{all}, false) {
			if c.m.ID != "a" {
				got++
			}
		}
		if got != want {
			t.Errorf("b has %s: %d replicas may be promoted, want %d", version, got, want)
		}
		if older := d.olderMember("c", memberIDs(s.Members)); (older != "") != (want == 1) {
			t.Errorf("b has %s: %q is older than c", version, older)
		}
	}
}

// Of two candidates with the same rows, the one that forces no rebuild is chosen. A delayed replica is chosen
// only if there is no other.
func TestCandidateRanking(t *testing.T) {
	all, old := gtid.MustParse(uuidA+":1-9"), gtid.MustParse(uuidA+":1-7")
	for name, c := range map[string]struct {
		b, c Report
		lack gtid.Set // of a, which is down
		want NodeID
	}{
		"equal":                             {Report{}, Report{}, all, "b"},
		"the logs of c reach further back":  {Report{Purged: old}, Report{}, all, "c"},
		"a lacks what b has purged":         {Report{Purged: all}, Report{}, old, "c"},
		"both have purged what a lacks":     {Report{Purged: all}, Report{Purged: all}, old, "b"},
		"b is delayed":                      {Report{Executed: old, Received: gtid.MustParse(uuidA + ":1-10"), Problems: []Problem{{Code: coded.CodeDelay}}}, Report{}, all, "c"},
		"b lacks rows of MEMORY tables":     {Report{Problems: []Problem{{Code: coded.CodeNotRefilled}}}, Report{}, all, "c"},
		"b may have skipped rows":           {Report{Problems: []Problem{{Code: "HA-SKIP-ERRORS"}}}, Report{}, all, "c"},
		"b is delayed, and has all applied": {Report{Problems: []Problem{{Code: coded.CodeDelay}}}, Report{}, all, "b"},
	} {
		s, v := raised(t)
		s.Members = append(s.Members[:0:0], Member{ID: "a", Name: "a"}, Member{ID: "b", Name: "b"}, Member{ID: "c", Name: "c"})
		v.Nodes[0].Report.Executed = c.lack
		var f []sealed
		for i, r := range []Report{c.b, c.c} {
			id := NodeID("b")
			if i == 1 {
				id = "c"
			}
			if r.Executed.IsEmpty() {
				r.Executed = all
			}
			r.Received = r.Received.Union(all)
			v.Nodes[i+1].Report = &r
			m, _ := s.Member(id)
			f = append(f, sealed{m: m, a: &Answer{OK: true, Running: true, Executed: r.Executed, Received: r.Received}, age: time.Second})
		}
		d := newDecider(&s, &v)
		if got := d.failover.candidates(f, requirement{all}, false); len(got) != 2 || got[0].m.ID != c.want {
			t.Errorf("%s: %+v comes first, want %s", name, got, c.want)
		}
	}
}

// A member whose promotion failed, for example because the VIP cannot be moved to it, ranks last even if it
// is the recorded primary and alive.
func TestFailedCandidateRanksLast(t *testing.T) {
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
		d := newDecider(&s, &v)
		if got := d.failover.candidates(f, requirement{all}, false); len(got) != 2 || got[0].m.ID != want {
			t.Errorf("after %d failures: %+v comes first, want %s", failed, got, want)
		}
	}
}

// A candidate whose applier had stopped with an error when it was sealed is the last choice, but still a
// choice: the error may be gone, and no other member may have what is required.
func TestStuckCandidateIsTheLastChoice(t *testing.T) {
	s, v := raised(t)
	all, err := gtid.Parse(uuidA + ":1-8")
	if err != nil {
		t.Fatal(err)
	}
	some, err := gtid.Parse(uuidA + ":1-7")
	if err != nil {
		t.Fatal(err)
	}
	of := func(id NodeID, executed gtid.Set, applierError string) sealed {
		m, _ := s.Member(id)
		return sealed{m: m, a: &Answer{OK: true, Running: true, ServerUUID: v.Node(id).Report.ServerUUID, Executed: executed, Received: all, ApplierError: applierError}}
	}
	for name, tc := range map[string]struct {
		f    []sealed
		want []NodeID
	}{
		"stuck":                     {[]sealed{of("b", some, "1205")}, []NodeID{"b"}},
		"another one is not":        {[]sealed{of("a", some, "1205"), of("b", some, "")}, []NodeID{"b", "a"}},
		"it has what it needs":      {[]sealed{of("a", all, "1205"), of("b", all, "")}, []NodeID{"a", "b"}},
		"the other one lacks a row": {[]sealed{of("b", some, "1205"), {m: of("a", some, "").m, a: &Answer{OK: true, Running: true, Executed: some}}}, []NodeID{"b"}},
	} {
		d := newDecider(&s, &v)
		if got := ids(d.failover.candidates(tc.f, requirement{all}, false)); !slices.Equal(got, tc.want) {
			t.Errorf("%s: %v, want %v", name, got, tc.want)
		}
	}
}

// A primary that is closed because of its disk does not keep its role, or it would be replaced over and over.
// It does keep it if all disks are equally bad.
func TestPrimaryWithBadDiskIsNotChosenAgain(t *testing.T) {
	s, v := raised(t)
	full := func(id NodeID, d time.Duration) {
		v.Node(id).Report.Problems = []Problem{{Code: "HA-DISK-FULL", Text: "full", For: d}}
	}
	best := func() NodeID {
		f := []sealed{}
		for _, id := range []NodeID{"a", "b"} {
			m, _ := s.Member(id)
			f = append(f, sealed{m: m, a: &Answer{OK: true, Running: true, ServerUUID: v.Node(id).Report.ServerUUID}})
		}
		d := newDecider(&s, &v)
		return d.failover.candidates(f, requirement{gtid.Set{}}, false)[0].m.ID
	}
	if got := best(); got != "a" {
		t.Errorf("healthy: %s", got)
	}
	full("a", s.Policy.HungAfter/2)
	if got := best(); got != "a" {
		t.Errorf("full for a moment: %s", got)
	}
	s.Cause = CauseDisk
	if got := best(); got != "b" {
		t.Errorf("full for a moment, which has stopped its commits: %s", got)
	}
	s.Cause = ""
	full("a", s.Policy.HungAfter)
	if got := best(); got != "b" {
		t.Errorf("full: %s", got)
	}
	full("b", s.Policy.HungAfter)
	if got := best(); got != "a" {
		t.Errorf("both full: %s", got)
	}
}
