package coordinator

import (
	"slices"
	"testing"
	"time"

	"ha/raftfsm"
)

// An outage lasts from when the primary stopped accepting writes until its successor settled. A
// coordinator that saw only the end uses the events.
func TestOutage(t *testing.T) {
	began := time.UnixMilli(1_000_000)
	at := func(ms int) time.Time { return began.Add(time.Duration(ms) * time.Millisecond) }
	event := func(kind raftfsm.Kind, ms int, epoch uint64) raftfsm.Event {
		return raftfsm.Event{Kind: kind, At: at(ms).UnixMilli(), Epoch: epoch}
	}
	asked := func(ms int) raftfsm.Event {
		e := event(raftfsm.CmdRequest, ms, 3)
		e.Outcome, e.Request = raftfsm.Asked, raftfsm.RequestSwitchover
		return e
	}
	givenUp := func(ms int) raftfsm.Event {
		e := event(raftfsm.CmdResume, ms, 3)
		e.Outcome = raftfsm.GivenUp
		return e
	}
	well := raftfsm.Report{Node: "a", Mysqld: raftfsm.MysqldRunning}
	down := raftfsm.Report{Node: "a", Mysqld: raftfsm.MysqldDown}
	hung := raftfsm.Report{Node: "a", Mysqld: raftfsm.MysqldHung, HungFor: 3 * time.Second}
	stalled := raftfsm.Report{Node: "a", Mysqld: raftfsm.MysqldRunning, Problems: []raftfsm.Problem{{Code: "HA-DISK-STALL", For: 3 * time.Second}}}
	hears := func(ms int) raftfsm.Report {
		return raftfsm.Report{Node: "b", Mysqld: raftfsm.MysqldRunning, Replica: &raftfsm.ReplicaReport{Silence: time.Duration(ms) * time.Millisecond}}
	}
	type report struct {
		ms int
		r  raftfsm.Report
	}
	for _, c := range []struct {
		name       string
		reports    []report
		events     []raftfsm.Event // before the closing, which is at 5000
		other      bool            // another coordinator closed the epoch
		handed     int             // when the primary was ordered to seal
		took       int
		switchover bool
	}{
		{name: "mysqld died", reports: []report{{4800, well}, {4990, down}}, took: 110},
		{name: "it had died long before, and failover was paused", reports: []report{{1000, well}, {2000, down}, {4900, down}}, took: 3100},
		{name: "it came back meanwhile", reports: []report{{1000, down}, {4900, well}}, took: 100},
		{name: "it was fenced while there was no coordinator", reports: []report{{4900, raftfsm.Report{Node: "a", UnwritableFor: 4 * time.Second}}}, took: 4200},
		{name: "its host returned and restored the quorum", reports: []report{{4900, down}, {4950, hears(4000)}}, took: 4150},
		{name: "an older report arrives late", reports: []report{{4900, raftfsm.Report{Node: "a", Seq: 9, UnwritableFor: 4 * time.Second}}, {4950, well}}, took: 4200},
		{name: "mysqld hung", reports: []report{{4900, well}, {5000, hung}}, took: 3100},
		{name: "the host is silent", reports: []report{{3000, well}}, took: 2100},
		{name: "the host is given up before dead_after", reports: []report{{4400, well}}, took: 700},
		{name: "the coordinator died with it, and a replica knows when", reports: []report{{4900, hears(1500)}}, took: 1700},
		{name: "its agent died, and its mysqld served until it was replaced", reports: []report{{100, well}, {4950, hears(50)}}, took: 100},
		{name: "its disk stalled", reports: []report{{5000, stalled}}, took: 3100},
		{name: "switchover", reports: []report{{4900, well}}, events: []raftfsm.Event{asked(4000)}, took: 100, switchover: true},
		{name: "switchover, and the primary took writes until it got the order", reports: []report{{4900, well}}, events: []raftfsm.Event{asked(4000)}, handed: 5040, took: 60, switchover: true},
		{name: "it died before it was its turn", reports: []report{{4900, down}}, events: []raftfsm.Event{asked(4000)}, took: 200},
		{name: "a switchover was given up before", reports: []report{{4900, well}}, events: []raftfsm.Event{asked(2000), event(raftfsm.CmdRevoke, 2500, 3), givenUp(3000)}, took: 100},
		{name: "another one began", reports: []report{{5050, down}}, other: true, took: 100},
		{name: "another one began a switchover", events: []raftfsm.Event{asked(4000)}, other: true, took: 100, switchover: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := raftfsm.State{Epoch: 3, Primary: "a", Phase: raftfsm.PhaseSettled, Policy: raftfsm.DefaultPolicy(), Events: append([]raftfsm.Event{event(raftfsm.CmdSettle, 0, 3)}, c.events...)}
			s.Ackers = []raftfsm.Acker{{Node: "b"}}
			var g outageTracker
			g.setPrimary("a", began)
			for _, r := range c.reports {
				g.reported(&s, &r.r, at(r.ms))
			}
			s.Events = append(s.Events, event(raftfsm.CmdRevoke, 5000, 3))
			if !c.other {
				g.closing(&s, at(5000))
			}
			if c.handed > 0 {
				g.sealSent = at(c.handed)
			}
			s.Epoch, s.Primary = 4, "b"
			s.Events = append(s.Events, event(raftfsm.CmdPromote, 5050, 4), event(raftfsm.CmdSettle, 5100, 4))
			took, switchover, ok := g.outage(&s, at(5100))
			if want := time.Duration(c.took) * time.Millisecond; !ok || took != want || switchover != c.switchover {
				t.Errorf("%s, switchover %v, %v; want %s, %v", took, switchover, ok, want, c.switchover)
			}
		})
	}
	first := raftfsm.State{Epoch: 1, Primary: "a", Events: []raftfsm.Event{event(raftfsm.CmdRevoke, 0, 0), event(raftfsm.CmdSettle, 50, 1)}}
	if _, _, ok := new(outageTracker).outage(&first, at(50)); ok {
		t.Error("the first primary of a cluster ended no outage")
	}
}

// Steps are timed from the start of the outage, and earlier ones are omitted.
func TestSteps(t *testing.T) {
	began := time.Now()
	at := func(ms int) time.Time { return began.Add(time.Duration(ms) * time.Millisecond) }
	var g outageTracker
	g.answered(raftfsm.Order{Op: raftfsm.OpBarrier}, at(-2)) // from the previous epoch
	g.answered(raftfsm.Order{Op: raftfsm.OpPrepare}, at(-1))
	g.answered(raftfsm.Order{Op: raftfsm.OpSeal}, at(1))
	g.answered(raftfsm.Order{Op: raftfsm.OpSeal, Gentle: true}, at(4))
	g.answered(raftfsm.Order{Op: raftfsm.OpPromote}, at(20))
	g.answered(raftfsm.Order{Op: raftfsm.OpBarrier}, at(26))
	var after []int64
	for _, s := range g.since(began) {
		after = append(after, s.After)
	}
	if want := []int64{4, 20, 26}; !slices.Equal(after, want) {
		t.Errorf("steps after %v ms, want %v", after, want)
	}
}

// An outage goes on if the first successor fails before it is settled.
func TestOutageSpansFailedPromotions(t *testing.T) {
	at := func(ms int64) time.Time { return time.UnixMilli(1_000_000 + ms) }
	s := raftfsm.State{Epoch: 3, Primary: "a", Policy: raftfsm.DefaultPolicy()}
	add := func(kind raftfsm.Kind, ms int64) {
		s.Events = append(s.Events, raftfsm.Event{Kind: kind, At: at(ms).UnixMilli(), Epoch: s.Epoch})
	}
	var g outageTracker
	add(raftfsm.CmdSettle, 0)
	g.reported(&s, &raftfsm.Report{Node: "a", Mysqld: raftfsm.MysqldDown}, at(900))
	for i, next := range []raftfsm.NodeID{"b", "c"} {
		ms := int64(1000 + 2000*i)
		add(raftfsm.CmdRevoke, ms)
		g.closing(&s, at(ms))
		s.Epoch, s.Primary = s.Epoch+1, next
		add(raftfsm.CmdPromote, ms+50)
	}
	if took, _, ok := g.outage(&s, at(3100)); !ok || took != 2200*time.Millisecond {
		t.Errorf("%s, %v; want 2.2s", took, ok)
	}
}
