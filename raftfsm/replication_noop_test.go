package raftfsm

import (
	"slices"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
)

// withErrantReplica returns a settled epoch of a, whose acker b has written b:7 itself.
func withErrantReplica(t *testing.T) (State, View) {
	s, v := raised(t)
	s.Level = LevelCurrent
	rows := gtid.MustParse(uuidA + ":1-9")
	v.PhaseAge = time.Hour
	p, n := v.Nodes[0].Report, v.Nodes[1].Report
	v.Nodes[0].Seen, v.Nodes[0].Orders = 9, nil
	p.Executed, p.SourceOn, p.WaitFor, p.Examined = rows, true, 1, &gtid.Set{}
	n.Executed, n.Examined = rows.Union(gtid.MustParse(uuidB+":7")), &gtid.Set{}
	return s, v
}

func orders(d Decision, op Op) []Order {
	return slices.DeleteFunc(slices.Clone(d.Do), func(o Order) bool { return o.Op != op })
}

// A replica's own transactions are examined before anything is concluded from them, and no-ops have no
// consequences for it.
func TestNoOpTransactionsAreNotErrant(t *testing.T) {
	own := gtid.MustParse(uuidB + ":7")
	noOp := func(n *Report) { n.Examined, n.NoOps = &own, own }
	for name, c := range map[string]struct {
		change                 func(s *State, v *View)
		examine, fill, differs bool
	}{
		"not examined yet": {func(*State, *View) {}, true, false, false},
		"it is a no-op":    {func(_ *State, v *View) { noOp(v.Nodes[1].Report) }, false, true, false},
		"it is a row":      {func(_ *State, v *View) { v.Nodes[1].Report.Examined = &own }, false, false, true},
		"an older agent":   {func(_ *State, v *View) { v.Nodes[1].Report.Examined = nil }, false, false, true},
		"not all agents know of it": {func(s *State, v *View) {
			s.Level = levelNoOps - 1
			v.Nodes[2].Report = nil // keeps the level where it is
			noOp(v.Nodes[1].Report)
		}, false, false, true},
		"its log cannot be read, three times": {func(_ *State, v *View) {
			v.Nodes[1].Orders = []OrderView{{Order: Order{To: "b", Op: OpExamine}, Answer: &Answer{Code: coded.CodeFailed}, Failed: maxExamineFailures}}
		}, false, false, true},
		"its log could not be read long ago": {func(_ *State, v *View) {
			v.Nodes[1].Orders = []OrderView{{Order: Order{To: "b", Op: OpExamine}, Answer: &Answer{Code: coded.CodeFailed}, Failed: maxExamineFailures, Age: time.Hour}}
		}, true, false, false},
		"another server's GTID, logged here as a no-op": {func(_ *State, v *View) {
			r, others := v.Nodes[1].Report, gtid.MustParse(uuidC+":7")
			r.Executed, r.Examined, r.NoOps = v.Nodes[0].Report.Executed.Union(others), &others, others
		}, false, false, true},
		"filled, and the primary that did is gone": {func(_ *State, v *View) {
			r, others := v.Nodes[1].Report, gtid.MustParse(uuidC+":7")
			r.Executed = v.Nodes[0].Report.Executed.Union(others)
			v.Nodes[2].Report = &Report{Node: "c", ServerUUID: uuidC, NoOps: others}
		}, false, false, false},
		"it would wait for acknowledgements": {func(s *State, v *View) {
			noOp(v.Nodes[1].Report)
			s.Policy.Availability = Strict
			v.Nodes[0].Report.Attached, v.Nodes[1].Detached = nil, time.Hour
		}, false, false, false},
		"the same server_uuid elsewhere": {func(_ *State, v *View) {
			noOp(v.Nodes[1].Report)
			v.Nodes[2].Report = &Report{Node: "c", ServerUUID: uuidB}
		}, false, false, false},
	} {
		s, v := withErrantReplica(t)
		c.change(&s, &v)
		d := Decide(s, v)
		if got := len(orders(d, OpExamine)) > 0; got != c.examine {
			t.Errorf("%s: ordered to examine: %v", name, got)
		}
		if got := len(orders(d, OpInjectEmpty)) > 0; got != c.fill {
			t.Errorf("%s: the primary fills the gap: %v", name, got)
		}
		x := newDecider(&s, &v)
		if got := !x.provenErrant(v.Node("a"), v.Node("b")).IsEmpty(); got != c.differs {
			t.Errorf("%s: a difference: %v", name, got)
		}
	}
}

// Only its own row changes disqualify a candidate. The primary is never disqualified: it has committed the
// empty transactions.
func TestNoOpDoesNotDisqualifyCandidate(t *testing.T) {
	s, v := withErrantReplica(t)
	own, rows := gtid.MustParse(uuidB+":7"), v.Nodes[0].Report.Executed
	of := func(id NodeID, executed, noOps gtid.Set) sealed {
		m, _ := s.Member(id)
		return sealed{m: m, a: &Answer{OK: true, Running: true, ServerUUID: v.Node(id).Report.ServerUUID, Executed: executed, NoOps: noOps}}
	}
	with := rows.Union(own)
	for name, c := range map[string]struct {
		x      sealed
		change func()
		want   bool
	}{
		"a row":                                {of("b", with, gtid.Set{}), func() {}, false},
		"no-op":                                {of("b", with, own), func() {}, true},
		"no-op, and not all agents know of it": {of("b", with, own), func() { s.Level = levelNoOps - 1 }, false},
		"a row beside it":                      {of("b", with.Union(gtid.MustParse(uuidB+":8")), own), func() {}, false},
		"the primary, which filled it":         {of("a", with, gtid.Set{}), func() {}, true},
		"replicated, and the primary had it": {of("b", with, gtid.Set{}), func() {
			s.Checkpoints = []Checkpoint{{Node: "a", Set: with}}
		}, true},
	} {
		s.Level, s.Checkpoints = LevelCurrent, nil
		c.change()
		d := newDecider(&s, &v)
		if got := len(d.failover.candidates([]sealed{c.x}, requirement{rows}, false)) > 0; got != c.want {
			t.Errorf("%s: a candidate: %v", name, got)
		}
		// Possibly acknowledged transactions are required even if they are reported as no-ops.
		if req := d.failover.required([]sealed{of("b", with, with)}); len(req) != 1 || !req[0].Contains(rows) {
			t.Errorf("%s: required %v", name, req)
		}
	}
}

// New fields of an order are not sent before all agents support them.
func TestSealBelowTheLevel(t *testing.T) {
	for _, level := range []int{levelNoOps - 1, levelNoOps} {
		s, v := withErrantReplica(t)
		s.Phase, s.Level, s.Floor = PhaseRevoke, level, gtid.MustParse(uuidA+":1-5")
		seals := orders(Decide(s, v), OpSeal)
		if len(seals) == 0 {
			t.Fatal("no node is sealed")
		}
		for _, o := range seals {
			if got := o.UUID != "" || !o.Keep.IsEmpty(); got != (level >= levelNoOps) {
				t.Errorf("level %d: %+v", level, o)
			}
		}
	}
}

func TestWhenNoOpsAreRemoved(t *testing.T) {
	own := gtid.MustParse("0-2-10")
	for name, c := range map[string]struct {
		change           func(s *State, v *View)
		remove, recorded bool
	}{
		"not examined yet":  {func(*State, *View) {}, true, false},
		"it is a row":       {func(_ *State, v *View) { v.Nodes[1].Report.Examined = &own }, false, true},
		"in its checkpoint": {func(s *State, _ *View) { s.Checkpoints = []Checkpoint{{Node: "b", Set: own}} }, false, false},
		"on another member": {func(_ *State, v *View) { v.Nodes[2].Report = &Report{Received: own} }, false, false},
	} {
		s, v := withErrantReplica(t)
		p, n := &v.Nodes[0], &v.Nodes[1]
		s.Members[1].ServerUUID = gtid.ServerIDUUID(2)
		n.Report.ServerUUID, n.Report.Executed, n.CheckpointAge = s.Members[1].ServerUUID, p.Report.Executed.Union(own), time.Hour
		c.change(&s, &v)
		d := newDecider(&s, &v)
		d.replication.examine(p, n)
		d.membership.recordCheckpoints()
		remove := slices.ContainsFunc(d.out.Do, func(o Order) bool { return o.Discard })
		recorded := slices.ContainsFunc(d.out.Commit[0].Checkpoints, func(p Checkpoint) bool { return p.Set.Contains(own) })
		if remove != c.remove || recorded != c.recorded {
			t.Errorf("%s: removed %v, recorded %v", name, remove, recorded)
		}
	}
}
