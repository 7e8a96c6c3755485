package raftfsm

import (
	"slices"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
)

// decisionLoop applies what Decide commits, with a view that the test changes.
type decisionLoop struct {
	*testing.T
	m     Machine
	v     View
	index uint64
}

// newBreak returns a cluster of three whose primary reports a break with a running load.
func newBreak(t *testing.T, code string) *decisionLoop {
	s, v := healthyThree(t)
	s.Level = LevelCurrent
	v.Nodes[0].Report.Integrity = &Integrity{Break: &Break{ID: "1", Code: code, Text: "it happened"}, Loading: "session 7"}
	return &decisionLoop{T: t, m: Machine{State: s}, v: v, index: 100}
}

func (p *decisionLoop) apply(c Command) {
	p.Helper()
	p.index, c.On, c.At = p.index+1, p.m.State.Version, 1
	if r := p.m.Apply(p.index, c); r.Dropped != "" {
		p.Fatalf("%s was dropped: %s", c.Kind, r.Dropped)
	}
}

// settle applies commands until there are none.
func (p *decisionLoop) settle() {
	p.Helper()
	for range 20 {
		d := Decide(p.m.State, p.v)
		if len(d.Commit) == 0 {
			return
		}
		p.apply(d.Commit[0])
	}
	p.Fatal("Decide keeps committing commands")
}

func TestNoRebuildDuringALoad(t *testing.T) {
	p := newBreak(t, coded.CodeUnlogged)
	s := &p.m.State
	if p.settle(); !s.Outdated("b") || !s.Outdated("c") || s.Outdated("a") || len(s.Rebuilds) > 0 {
		t.Fatalf("during the load: %+v, rebuilds %+v", s.Break, s.Rebuilds)
	}
	if _, _, no := PlanRebuild(s, &p.v, RebuildRequest{Recipient: "b", From: "a"}); no.Code != coded.CodeLoading {
		t.Errorf("a rebuild during the load: %+v", no)
	}
	if _, no := PlanFailover(s, &p.v, "", false); no.Code != coded.CodeUnlogged {
		t.Errorf("a failover during the load: %+v", no)
	}
	p.v.Nodes[0].Report.Integrity = &Integrity{}
	if p.settle(); len(s.Rebuilds) != 1 || s.Rebuilds[0].Donor != "a" {
		t.Fatalf("after the load: %+v", s.Rebuilds)
	}
	first := s.Rebuilds[0].Recipient
	p.apply(Command{Kind: CmdRebuildEnd, Node: first})
	if s.Outdated(first) || len(s.Break.Outdated) != 1 {
		t.Errorf("after the rebuild of %s: %+v", first, s.Break)
	}
}

func TestCopyFromBeforeABreakStaysOutdated(t *testing.T) {
	p := newBreak(t, coded.CodeUnlogged)
	p.apply(Command{Kind: CmdRebuild, Rebuild: &Rebuild{Recipient: "b", Donor: "a"}})
	p.apply(Decide(p.m.State, p.v).Commit[0])
	if p.apply(Command{Kind: CmdRebuildEnd, Node: "b"}); !p.m.State.Outdated("b") {
		t.Error("a copy that began before the load counts as complete")
	}
}

func TestResetReplacesWhatWasRecorded(t *testing.T) {
	p := newBreak(t, coded.CodeGTIDReset)
	a, s := p.v.Nodes[0].Report, &p.m.State
	s.Floor, s.Checkpoints = a.Executed, []Checkpoint{{Node: "a", Set: a.Executed}}
	a.Executed = gtid.MustParse(uuidA + ":1-3")
	if p.settle(); !s.Floor.Equal(a.Executed) || !a.Executed.Contains(s.Checkpoint("a")) {
		t.Errorf("floor %s, checkpoint %s", s.Floor, s.Checkpoint("a"))
	}
}

// The replicas have every GTID of the lost primary, but not its rows.
func TestOutdatedMemberIsPromotedOnlyWithALoss(t *testing.T) {
	p := newBreak(t, coded.CodeUnlogged)
	s := &p.m.State
	p.apply(Decide(*s, p.v).Commit[0])
	s.Ackers, s.K = []Acker{{Node: "b", ServerUUID: uuidB}, {Node: "c", ServerUUID: uuidC}}, 1
	p.v.Nodes[0] = NodeView{ID: "a", Age: time.Hour}
	p.apply(Command{Kind: CmdRevoke, Epoch: s.Epoch})
	for _, o := range Decide(*s, p.v).Do {
		if n := p.v.Node(o.To); n.Report != nil {
			n.Orders = []OrderView{{Order: o, Age: time.Minute, Answer: &Answer{OK: true, Running: true, ServerUUID: n.Report.ServerUUID, Executed: n.Report.Executed}}}
		}
	}
	if d := Decide(*s, p.v); len(d.Commit) > 0 {
		t.Fatalf("without an operator: %+v", d.Commit)
	}
	p.apply(Command{Kind: CmdRequest, Request: &Request{Kind: RequestFailover, AllowLoss: true}})
	d := Decide(*s, p.v)
	if !slices.ContainsFunc(d.Commit, func(c Command) bool { return c.Kind == CmdPromote && c.Lossy }) {
		t.Fatalf("with a loss accepted: %+v", d)
	}
	if p.apply(d.Commit[0]); s.Outdated(s.Primary) || !s.Outdated("a") || !s.Break.Lost {
		t.Errorf("%s is the primary: %+v", s.Primary, s.Break)
	}
}

// The files of a dead mysqld do not show what SET gtid_purged has added.
func TestPrimaryThatCrashesAfterAnImportIsStarted(t *testing.T) {
	p := newBreak(t, coded.CodeUnlogged)
	s, a := &p.m.State, p.v.Nodes[0].Report
	p.apply(Decide(*s, p.v).Commit[0])
	inFiles := a.Executed
	imported := inFiles.Union(gtid.MustParse("11111111-1111-1111-1111-111111111111:1-500"))
	s.Checkpoints, a.Mysqld = []Checkpoint{{Node: "a", Set: imported}}, MysqldDown
	p.apply(Command{Kind: CmdRevoke, Epoch: s.Epoch})
	for range 5 {
		d := Decide(*s, p.v)
		if len(d.Commit) > 0 {
			if c := d.Commit[0]; c.Kind != CmdPromote || c.Primary != "a" || c.Lossy || !c.Floor.Equal(imported) {
				t.Fatalf("committed %+v", c)
			}
			return
		}
		for _, o := range d.Do {
			n := p.v.Node(o.To)
			answer := &Answer{OK: true, Running: true, ServerUUID: n.Report.ServerUUID, Executed: n.Report.Executed}
			if o.To == "a" {
				if answer.Running = !o.Former; answer.Running {
					answer.Executed = imported
				}
			}
			n.Orders = []OrderView{{Order: o, Age: time.Minute, Answer: answer}}
		}
	}
	t.Fatalf("no node is promoted: %s", Decide(*s, p.v).Why)
}
