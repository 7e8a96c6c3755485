package raftfsm

import (
	"testing"
	"time"

	"ha/coded"
	"ha/mysqlctl/gtid"
)

// While MySQL is upgraded, a newer replica is promoted once nobody is older but the primary
// that it replaces.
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
		d := &decider{s: &s, v: &v}
		var got int
		for _, c := range d.candidates(f, requirement{all}, false) {
			if c.m.ID != "a" {
				got++
			}
		}
		if got != want {
			t.Errorf("b has %s: %d replicas may be promoted, want %d", version, got, want)
		}
		if older := d.olderOf("c", memberIDs(s.Members)); (older != "") != (want == 1) {
			t.Errorf("b has %s: %q is older than c", version, older)
		}
	}
}

// Of two that have the same rows the one is chosen that costs nobody a copy, and one that
// is delayed on purpose only where nobody else can be promoted.
func TestTheBetterOfTwoCandidates(t *testing.T) {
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
		d := &decider{s: &s, v: &v}
		if got := d.candidates(f, requirement{all}, false); len(got) != 2 || got[0].m.ID != c.want {
			t.Errorf("%s: %+v comes first, want %s", name, got, c.want)
		}
	}
}
