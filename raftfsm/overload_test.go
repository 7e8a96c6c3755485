package raftfsm

import (
	"slices"
	"strings"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
)

func TestOnlyASlowMajorityDelaysAFailover(t *testing.T) {
	for slowdowns, replaced := range map[[3]int]bool{{0, 0, 0}: true, {20, 0, 0}: true, {0, 20, 0}: true, {10, 20, 0}: false, {5, 5, 5}: false} {
		p := twoAcknowledge(t)
		s, obs := &p.m.State, NewObservations("b", 0)
		a := p.v.Node("a").Report
		a.Mysqld, a.HungFor = MysqldHung, s.Policy.HungAfter
		for i, n := range p.v.Nodes {
			n.Report.Slowdown = slowdowns[i]
			obs.Reported(n.Report)
		}
		d := Decide(*s, obs.View(s, nil))
		if got := len(d.Commit) == 1 && d.Commit[0].Kind == CmdRevoke; got != replaced {
			t.Errorf("slowdowns %v: replaced: %t", slowdowns, got)
		}
		for now := time.Duration(0); now <= 3*time.Second; now += 100 * time.Millisecond {
			obs.Tick(now)
		}
		v := obs.View(s, nil)
		if c := v.Node("c"); c.Live(s) == replaced || c.RealAge != 3*time.Second {
			t.Errorf("slowdowns %v: after 3 s, the age is %s, and really %s", slowdowns, c.Age, c.RealAge)
		}
	}
}

func TestAllOverloaded(t *testing.T) {
	for _, c := range []struct {
		name      string
		slowdowns [3]int
		third     func(*Member, *Report)
		want      bool
	}{
		{name: "all", slowdowns: [3]int{20, 10, 20}, want: true},
		{name: "only the replicas", slowdowns: [3]int{0, 20, 20}},
		{name: "one replica is faster", slowdowns: [3]int{20, 20, 9}},
		{"the fast one may not be promoted", [3]int{20, 20, 0}, func(m *Member, _ *Report) { m.NoPromote = true }, true},
		{"the fast one is down", [3]int{20, 20, 0}, func(_ *Member, r *Report) { r.Mysqld = MysqldDown }, true},
	} {
		p := twoAcknowledge(t)
		s, obs := &p.m.State, NewObservations("b", 0)
		if c.third != nil {
			c.third(&s.Members[2], p.v.Node(s.Members[2].ID).Report)
		}
		for i, n := range p.v.Nodes {
			n.Report.Slowdown = c.slowdowns[i]
			obs.Reported(n.Report)
		}
		if got := obs.AllOverloaded(s); got != c.want {
			t.Errorf("%s: got %t", c.name, got)
		}
	}
}

// A slow poll can show the server as it was before its promotion.
func TestStaleReportStartsNoFailover(t *testing.T) {
	for _, stale := range []bool{false, true} {
		p := twoAcknowledge(t)
		a := p.v.Node("a").Report
		a.SuperReadOnly, a.Stale = true, stale
		if d := Decide(p.m.State, p.v); stale == (len(d.Commit) == 1 && d.Commit[0].Kind == CmdRevoke) {
			t.Errorf("stale %t: %+v", stale, d.Commit)
		}
	}
}

func TestSwitchoverWaitsForAnOverloadedTarget(t *testing.T) {
	p := twoAcknowledge(t)
	p.v.Node("b").Report.Slowdown = MaxSlowdown
	if r, _ := PlanSwitchover(&p.m.State, &p.v, ""); r.Target != "c" {
		t.Errorf("the target is %q", r.Target)
	}
	p.apply(Command{Kind: CmdRequest, Request: &Request{Kind: RequestSwitchover, Target: "b", Timeout: time.Minute}})
	if d := Decide(p.m.State, p.v); len(d.Commit)+len(d.Do) > 0 {
		t.Errorf("it does not wait: %+v", d)
	}
	p.v.RequestAge = time.Hour
	if d := Decide(p.m.State, p.v); len(d.Commit) != 1 || !strings.Contains(d.Commit[0].Why, "overloaded") {
		t.Errorf("it is not given up: %+v", d)
	}
}

func TestSwitchoverWaitsForItsAckers(t *testing.T) {
	for after, lowers := range map[time.Duration]bool{8 * time.Second: false, 11 * time.Second: true} {
		p := twoAcknowledge(t)
		s := &p.m.State
		s.Phase, s.Cause, p.v.PhaseAge = PhasePromote, CauseSwitchover, after
		p.v.Node("a").Report.Attached, p.v.Node("b").Detached, p.v.Node("c").Detached = nil, after, after
		if got := newDecider(s, &p.v).acks.lowerK(); got != lowers {
			t.Errorf("after %s, commits stop waiting: %t", after, got)
		}
	}
}

func TestSecondAcknowledgementWaitsForTheBacklog(t *testing.T) {
	for attachedFor, raises := range map[time.Duration]bool{time.Second: false, catchUpTimeout: true} {
		p := twoAcknowledge(t)
		p.m.State.Policy.Acks = 2
		c := p.v.Node("c")
		c.Report.Executed, c.AttachedFor = gtid.MustParse("0-9-100,0-1-4100"), attachedFor
		if got := newDecider(&p.m.State, &p.v).acks.raiseK(); got != raises {
			t.Errorf("attached for %s: raised: %t", attachedFor, got)
		}
	}
}

// The ackers also disconnect when a slow primary freezes. A failover needs k to stay as it is.
func TestSilentPrimaryKeepsItsWaitCount(t *testing.T) {
	for pollingFor, lowers := range map[time.Duration]bool{0: true, 5 * time.Second: false} {
		p := twoAcknowledge(t)
		p.v.Node("a").Report.PollingFor, p.v.Node("b").Detached, p.v.Node("c").Detached = pollingFor, time.Second, time.Second
		if got := newDecider(&p.m.State, &p.v).acks.lowerK(); got != lowers {
			t.Errorf("a poll has waited for %s: commits stop waiting: %t", pollingFor, got)
		}
	}
}

func TestWaitingSwitchoverYieldsToStalledCommits(t *testing.T) {
	p := twoAcknowledge(t)
	a := p.v.Node("a").Report
	a.Slowdown, a.Waiting, a.WaitingFor = MaxSlowdown, 1, p.m.State.Policy.AckStalled
	p.apply(Command{Kind: CmdRequest, Request: &Request{Kind: RequestSwitchover, Target: "b", Timeout: time.Hour}})
	if p.apply(Decide(p.m.State, p.v).Commit[0]); !lowersK(Decide(p.m.State, p.v)) {
		t.Errorf("commits go on waiting; the request is %+v", p.m.State.Request)
	}
}

func TestSlowDiskKeepsCommitsAcknowledged(t *testing.T) {
	p := twoAcknowledge(t)
	a := p.v.Node("a").Report
	a.DiskSync, a.Waiting, a.WaitingFor = 500*time.Millisecond, 1, p.m.State.Policy.AckStalled
	if lowersK(Decide(p.m.State, p.v)) {
		t.Error("the ackers are blamed for the primary's disk")
	}
	if a.WaitingFor = a.SlowCommitTime(); !lowersK(Decide(p.m.State, p.v)) {
		t.Error("commits wait without a limit")
	}
}

func TestSwitchoverLeavesASlowDisk(t *testing.T) {
	for _, c := range []struct {
		slowFor             time.Duration
		endBlockers, goesOn bool
	}{{time.Minute, true, true}, {time.Minute, false, false}, {0, true, false}} {
		p := twoAcknowledge(t)
		p.apply(Command{Kind: CmdRequest, Request: &Request{Kind: RequestSwitchover, Target: "b", Timeout: time.Hour, EndBlockers: c.endBlockers}})
		p.apply(Command{Kind: CmdRevoke, Epoch: p.m.State.Epoch, Why: "switchover to b", Cause: CauseSwitchover})
		s, primary := p.m.State, p.v.Node("a")
		primary.Report.DiskSlowFor = c.slowFor
		seal := Order{To: "a", Op: OpSeal, Gentle: true, Token: Token{Epoch: s.Epoch, Index: s.AuthIndex, Step: 1}}
		primary.Orders = []OrderView{{Order: seal, Answer: &Answer{Code: coded.CodeBlocked}, Age: time.Second}}
		if d := Decide(s, p.v); (len(d.Do) > 0) != c.goesOn || (len(d.Commit) > 0) == c.goesOn {
			t.Errorf("%+v: %+v", c, d)
		}
	}
}

func TestFullAgentDiskIsNotPreferred(t *testing.T) {
	p := twoAcknowledge(t)
	p.v.Node("b").Report.Problems = []Problem{{Code: coded.CodeRaftDisk}}
	d := newDecider(&p.m.State, &p.v).failover
	seals, _ := d.sealsWithout(nil)
	if order := ids(d.candidates(seals, requirement{gtid.Set{}}, false)); !slices.Equal(order, []NodeID{"c", "b"}) {
		t.Errorf("the candidates are %v", order)
	}
}
