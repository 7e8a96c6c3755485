package raftfsm

import (
	"testing"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
)

// failOver closes the epoch with the given executed sets as the members' final positions. Members without one are dead.
func (p *decisionLoop) failOver(positions map[NodeID]string) Decision {
	p.Helper()
	for i, n := range p.v.Nodes {
		if positions[n.ID] == "" {
			p.v.Nodes[i].Age = time.Minute
		}
	}
	p.apply(Command{Kind: CmdRevoke, Epoch: p.m.State.Epoch})
	for _, o := range Decide(p.m.State, p.v).Do {
		if n := p.v.Node(o.To); n.Age == 0 {
			n.Orders = []OrderView{{Order: o, Answer: &Answer{Token: o.Token, Op: o.Op, OK: true, Running: true, ServerUUID: serverOf(n.ID), Executed: gtid.MustParse(positions[n.ID])}}}
		}
	}
	return Decide(p.m.State, p.v)
}

func TestSuccessorWithDomainGTIDs(t *testing.T) {
	const has = "0-9-100,0-1-5000"
	for _, tt := range []struct {
		name      string
		positions map[NodeID]string
		leftFirst bool
		want      NodeID
	}{
		{"a running primary keeps its role", map[NodeID]string{"a": has, "b": has, "c": has}, false, "a"},
		{"but not if it would issue a GTID again", map[NodeID]string{"a": "0-9-100,0-1-4999", "b": "0-9-100,0-1-4999", "c": has}, false, "c"},
		{"a client of the primary has set another server_id", map[NodeID]string{"b": has + ",0-77-5001", "c": has + ",0-77-5001"}, false, "b"},
		{"an errant replica", map[NodeID]string{"b": has + ",0-2-5001", "c": has}, false, "c"},
		{"a second domain", map[NodeID]string{"b": has, "c": has + ",7-1-1"}, false, "c"},
		{"the ackers were shut down before the primary", map[NodeID]string{"b": has, "c": has}, true, "b"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := mariaCluster(t, "   ")
			if tt.leftFirst {
				p.v.Node("b").Report.Problems = []Problem{{Code: coded.CodeLeftFirst}}
				p.v.Node("c").Report.Problems = p.v.Node("b").Report.Problems
			}
			if d := p.failOver(tt.positions); len(d.Commit) != 1 || d.Commit[0].Primary != tt.want {
				t.Errorf("want %s, got %+v: %s", tt.want, d.Commit, d.Why)
			}
		})
	}
}

func TestCheckpointOmitsWaitingCommits(t *testing.T) {
	p := mariaCluster(t, "    ")
	p.v.Node("a").Report.Executed, p.v.Node("a").CheckpointAge = gtid.MustParse("0-9-100,0-1-5003"), time.Hour
	p.v.Node("c").Report.Received = gtid.MustParse("0-1-5001")
	p.v.Node("d").Report.Received = gtid.MustParse("0-1-5002") // a spare
	p.settle()
	if got := p.m.State.Checkpoint("a").String(); got != "0-9-100,0-1-5001" {
		t.Errorf("the primary's checkpoint is %s", got)
	}
}

func TestFormerPrimaryHasSkippedItsOwn(t *testing.T) {
	for executed, want := range map[string]string{"0-2-95": "", "0-2-100,0-1-5000": "", "0-2-95,0-1-5000": coded.CodeGTIDShrunk} {
		p := mariaCluster(t, "   ")
		p.m.State.Floor = gtid.MustParse("0-2-100")
		p.v.Node("a").Report.Executed = gtid.MustParse("0-2-100,0-1-5000")
		p.v.Node("b").Report.Executed = gtid.MustParse(executed)
		if got := Fitness(&p.m.State, &p.v, "b", UseAck); got.Code != want {
			t.Errorf("%s: %+v", executed, got)
		}
	}
}

func TestErrantDomainGTIDsAreCounted(t *testing.T) {
	p := mariaCluster(t, "   ")
	p.v.Node("a").Report.Executed = gtid.MustParse("0-9-100,0-1-6000")
	p.v.Node("b").Report.Executed = gtid.MustParse("0-9-100,0-1-5000,0-2-5002")
	if got := ErrantOf(&p.m.State, &p.v, "b"); got.Count() != 2 || got.String() != "0-2-5001..5002" {
		t.Errorf("%d errant transactions: %s", got.Count(), got)
	}
}

// A killed commit is recorded as asynchronous replication, but the primary is never ordered to stop waiting.
func TestKilledCommitKeepsThePrimaryWaiting(t *testing.T) {
	p := mariaCluster(t, "   ")
	p.v.Node("a").Report.Unacked = 1
	p.v.Node("b").Detached, p.v.Node("c").Detached = time.Millisecond, time.Millisecond // a pause made the commit wait
	p.apply(Decide(p.m.State, p.v).Commit[0])
	if d := Decide(p.m.State, p.v); p.m.State.K != 0 || len(d.Commit) != 1 || d.Commit[0].Intent == nil || d.Commit[0].Intent.K != 1 {
		t.Errorf("k is %d; next: %+v", p.m.State.K, d)
	}
}

func TestOwnTailOfACopy(t *testing.T) {
	s := mariaCluster(t, "   ").m.State
	for id, errant := range map[NodeID]bool{"a": false, "b": true, "c": false} {
		if tail := OwnTail(&s, id, gtid.MustParse("0-9-100,0-1-5000,0-2-5001")); tail.IsEmpty() == errant {
			t.Errorf("%s: %q", id, tail)
		}
	}
}

func TestErrantSuccessorIsUnverified(t *testing.T) {
	p := mariaCluster(t, "   ")
	p.m.State.Request, p.v.PhaseAge = &Request{Kind: RequestFailover, AllowLoss: true}, time.Hour
	if d := p.failOver(map[NodeID]string{"b": "0-9-100,0-2-4000,0-1-5000"}); len(d.Commit) != 1 || !d.Commit[0].Unverified {
		t.Errorf("%+v: %s", d.Commit, d.Why)
	}
}

func TestCandidateKeepsTheNoOpsOfItsCheckpoint(t *testing.T) {
	for checkpoint, want := range map[string]bool{"0-1-5000": true, "0-2-5001": false} {
		p := mariaCluster(t, "   ")
		p.m.State.Checkpoints = []Checkpoint{{Node: "b", Set: gtid.MustParse(checkpoint)}}
		if o := newDecider(&p.m.State, &p.v).prepareOrder(sealed{m: Member{ID: "b"}, a: &Answer{}}); o.Discard != want {
			t.Errorf("%s: %+v", checkpoint, o)
		}
	}
}

func TestSwitchoverRemovesNoOpsFirst(t *testing.T) {
	p := mariaCluster(t, "   ")
	p.m.State.Request = &Request{Kind: RequestSwitchover, Target: "b", Timeout: time.Minute}
	r := p.v.Node("b").Report
	r.Executed, r.Examined = r.Executed.Union(gtid.MustParse("0-2-5001")), &gtid.Set{}
	if d := Decide(p.m.State, p.v); len(d.Do) != 1 || d.Do[0].Op != OpExamine || !d.Do[0].Discard {
		t.Errorf("%+v", d)
	}
}

func TestMayRelaxOrder(t *testing.T) {
	for name, change := range map[string]func(*State){
		"":                   func(*State) {},
		"an older agent":     func(s *State) { s.Level = levelRelaxed - 1 },
		"a stale state":      func(s *State) { s.AuthIndex-- },
		"a switchover":       func(s *State) { s.Request = &Request{} },
		"a failover":         func(s *State) { s.Phase = PhaseRevoke },
		"another source":     func(s *State) { s.PrimaryUUID = serverOf("c") },
		"an external source": func(s *State) { s.External = &ExternalSource{} },
	} {
		s := mariaCluster(t, "   ").m.State
		order := Token{Epoch: s.Epoch, Index: s.AuthIndex}
		change(&s)
		if got := MayRelaxOrder(&s, order, serverOf("a")); got != (name == "") {
			t.Errorf("%q: %v", name, got)
		}
	}
}

// A replica that cannot remove its no-op yet delays a failover only if it alone has the last rows.
func TestProvisionalSeal(t *testing.T) {
	for received, promoted := range map[string]bool{"0-1-5000": true, "0-1-5001": false} {
		p := mariaCluster(t, "   ")
		p.failOver(map[NodeID]string{"b": "0-9-100,0-1-5000", "c": "0-9-100,0-1-4999,0-3-5000"})
		o := &p.v.Node("c").Orders[0]
		o.Failed, o.Answer.OK, o.Answer.Provisional, o.Answer.Received = 5, false, true, gtid.MustParse(received)
		o.Answer.Token.Index, p.v.PhaseAge = p.m.State.PhaseIndex, time.Minute
		for i, change := range []func(){
			func() {},
			func() { p.m.State.Request = &Request{Kind: RequestFailover, AllowLoss: true} },
			func() { o.Age = time.Minute }, // the order is due again
			func() { o.InFlight, o.Answer, o.Earlier = true, nil, o.Answer },
		} {
			change()
			if d := Decide(p.m.State, p.v); (len(d.Commit) > 0) != promoted || promoted && (d.Commit[0].Primary != "b" || d.Commit[0].Lossy) {
				t.Errorf("step %d: c has received %s: %+v: %s", i, received, d.Commit, d.Why)
			}
			if im, blocked := FindImpasse(&p.m.State, &p.v, ""); blocked {
				t.Errorf("step %d: an operator is asked to act: %+v", i, im)
			}
		}
	}
}

func TestSwitchoverOutlastsARemoval(t *testing.T) {
	p := mariaCluster(t, "   ")
	p.m.State.Request = &Request{Kind: RequestSwitchover, Target: "b", Timeout: time.Minute}
	n := p.v.Node("b")
	n.Report.Replica.SQLRunning = false
	n.Orders = []OrderView{{Order: Order{Op: OpExamine, Discard: true}, InFlight: true}}
	if d := Decide(p.m.State, p.v); len(d.Commit) > 0 {
		t.Errorf("%+v", d.Commit)
	}
}

func TestFailuresOfADeadHostDoNotCount(t *testing.T) {
	n := NodeView{RunFor: time.Hour, Orders: []OrderView{{Order: Order{Op: OpExamine}, Failed: maxExamineFailures, Age: 10 * time.Second}}}
	if !n.cannotExamine() {
		t.Error("the failures of a running agent are ignored")
	}
	if n.RunFor = time.Second; n.cannotExamine() {
		t.Error("failures from before the agent's start count")
	}
}

func TestWitnessLogAfterWaitingCommits(t *testing.T) {
	p := mariaCluster(t, "    ")
	d, witness := &facts{s: &p.m.State, v: &p.v}, Member{ID: "d", Witness: true, KeepsLog: true}
	primary, early := p.v.Node("a"), gtid.MustParse("0-9-100,0-1-5003")
	primary.Report.Executed, p.v.Node("d").Report.Purged = early, early
	if !d.skipsWaitingCommits(primary, witness) {
		t.Error("the witness may acknowledge commits that no acker has")
	}
	p.v.Node("c").Report.Received = early
	if d.skipsWaitingCommits(primary, witness) {
		t.Error("the witness is kept out although an acker has all that precedes its log")
	}
	p.m.State.Members[3].Witness, p.m.State.Members[3].KeepsLog = true, true
	for _, c := range Decide(p.m.State, p.v).Commit {
		p.apply(c)
	}
	p.v.Node("c").Report.Replica = nil
	if d.skipsWaitingCommits(primary, witness) {
		t.Error("the witness is kept out again after the death of that acker")
	}
}
