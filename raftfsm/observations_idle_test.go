package raftfsm

import (
	"slices"
	"testing"
	"time"

	"ha/mysqlctl/gtid"
)

// A node that reports once a second counts as alive while it answers Raft heartbeats, and as silent as soon
// as it stops. One that answers them but stops reporting counts as silent too.
func TestIdleNodeCountsAsAlive(t *testing.T) {
	s := observedState()
	b := NewObservations("c", 0)
	now, seq := time.Duration(0), uint64(0)
	pass := func(d time.Duration, answers, reports bool) (oldest time.Duration) {
		for end := now + d; now < end; {
			now += 100 * time.Millisecond
			b.Tick(now)
			if answers && now%(200*time.Millisecond) == 0 {
				b.Alive("b")
			}
			if reports && now%maxIdleInterval == 0 {
				seq++
				b.Reported(replicaReport("b", seq))
			}
			v := b.View(&s, nil)
			oldest = max(oldest, v.Node("b").Age)
		}
		return oldest
	}
	pass(maxIdleInterval, true, true)
	if got := pass(2*pauseWarmup, true, true); got > 200*time.Millisecond {
		t.Errorf("it was missed for %s while it was there", got)
	}
	v := b.View(&s, nil)
	if got := v.Node("b").Pause; got == 0 || got > 200*time.Millisecond {
		t.Errorf("its longest pause is %s", got)
	}
	if interval := b.IdleInterval(&s, "b"); interval != maxIdleInterval {
		t.Errorf("its idle interval is %s", interval)
	}
	asked := s
	asked.Request = &Request{Kind: RequestSwitchover, Target: "b"}
	if interval := b.IdleInterval(&asked, "b"); interval != 0 {
		t.Errorf("its idle interval is %s while a switchover waits for its reports", interval)
	}
	short := s
	short.Policy.Lease = 2 * time.Second
	if interval := b.IdleInterval(&short, "b"); interval > 400*time.Millisecond {
		t.Errorf("its idle interval is %s with a lease of %s: the remainder does not outlast an election", interval, short.Policy.Lease)
	}
	if got := pass(time.Second, false, false); got < time.Second {
		t.Errorf("silent for 1 s, it was missed for %s", got)
	}
	if interval := b.IdleInterval(&s, "b"); interval != 0 {
		t.Errorf("its idle interval is %s although it answers no heartbeats", interval)
	}
	pass(maxIdleInterval, true, true)
	if got := pass(4*time.Second, true, false); got < 2*time.Second {
		t.Errorf("without a report for 4 s it was missed for %s", got)
	}
}

func TestReportChangeDetection(t *testing.T) {
	for what, c := range map[string]struct {
		change func(*Report)
		news   bool
	}{
		"nothing":                    {func(*Report) {}, false},
		"the next one":               {func(r *Report) { r.Seq++ }, false},
		"a heartbeat of the source":  {func(r *Report) { r.Replica.Silence = 200 * time.Millisecond }, false},
		"a source that says nothing": {func(r *Report) { r.Replica.Silence = 400 * time.Millisecond }, true},
		"a transaction":              {func(r *Report) { r.Executed = gtid.MustParse("1f0b5e3a-0000-0000-0000-000000000001:1-9") }, true},
		"one that is not applied":    {func(r *Report) { r.Received = gtid.MustParse("1f0b5e3a-0000-0000-0000-000000000001:1-9") }, true},
		"a commit that waits":        {func(r *Report) { r.Waiting = 1 }, true},
		"an order":                   {func(r *Report) { r.Token.Index++ }, true},
		"Raft's log":                 {func(r *Report) { r.LastIndex++ }, true},
		"a stopped applier":          {func(r *Report) { r.Replica.SQLRunning = false }, true},
		"no channel":                 {func(r *Report) { r.Replica = nil }, true},
		"an acker":                   {func(r *Report) { r.Attached = []string{"ub"} }, true},
	} {
		last, now := replicaReport("b", 1), replicaReport("b", 1)
		c.change(now)
		if got := now.ChangedSince(last); got != c.news {
			t.Errorf("%s: news %v", what, got)
		}
	}
	lasts := replicaReport("b", 1)
	lasts.Problems = []Problem{{Code: "HA-DISK-FULL", For: time.Second}}
	if !lasts.ChangedSince(lasts) {
		t.Error("a full disk counts as unchanged, although decisions depend on its duration")
	}
}

// Idle nodes are asked to report when something looks wrong, and never otherwise.
func TestReportsAreRequestedOnTrouble(t *testing.T) {
	s := observedState()
	s.Ackers = append(s.Ackers, Acker{Node: "c", ServerUUID: "uc"})
	for what, c := range map[string]struct {
		change func(a, b, c *NodeView)
		want   []NodeID
	}{
		"healthy":               {func(_, _, _ *NodeView) {}, nil},
		"the primary is silent": {func(a, _, _ *NodeView) { a.Age = 400 * time.Millisecond }, []NodeID{"a", "b", "c"}},
		"an acker is silent":    {func(_, b, _ *NodeView) { b.Age = time.Second }, []NodeID{"a"}},
		"an acker's mysqld is down": {func(_, b, _ *NodeView) {
			r := *b.Report
			r.Mysqld = MysqldDown
			b.Report = &r
		}, []NodeID{"a"}},
		"the primary misses an acker":    {func(_, b, _ *NodeView) { b.Detached = 10 * time.Millisecond }, []NodeID{"a"}},
		"it has just reported":           {func(a, b, _ *NodeView) { a.ReportAge, b.Age = 0, time.Second }, nil},
		"a busy primary misses an acker": {func(a, b, _ *NodeView) { a.ReportAge, b.Detached = minAskInterval, 400*time.Millisecond }, []NodeID{"a"}},
		"it has just said so":            {func(a, b, _ *NodeView) { a.ReportAge, b.Detached = 0, 400*time.Millisecond }, nil},
		"it has missed it for long":      {func(a, b, _ *NodeView) { a.ReportAge, b.Detached = minAskInterval, time.Minute }, nil},
		"one has never reported":         {func(_, _, c *NodeView) { c.Report, c.Age = nil, time.Second }, []NodeID{"a", "c"}},
	} {
		v := View{Self: "c", Leading: time.Second, PhaseAge: time.Hour}
		for _, id := range []NodeID{"a", "b", "c"} {
			v.Nodes = append(v.Nodes, NodeView{ID: id, Report: replicaReport(id, 1), ReportAge: 800 * time.Millisecond, Age: 100 * time.Millisecond, Pause: 200 * time.Millisecond})
		}
		c.change(&v.Nodes[0], &v.Nodes[1], &v.Nodes[2])
		if got := Decide(s, v).Ask; !slices.Equal(got, c.want) {
			t.Errorf("%s: %v are asked, want %v", what, got, c.want)
		}
	}
}

// A Raft heartbeat of the primary says nothing about its transactions. A replica is judged, and possibly
// rebuilt, only by a report of the primary that is newer than the evidence against the replica.
func TestHeartbeatIsNoReport(t *testing.T) {
	const ofPrimary, ofOther = "1f0b5e3a-0000-0000-0000-000000000001", "1f0b5e3a-0000-0000-0000-000000000002"
	has := gtid.MustParse(ofPrimary + ":1-9," + ofOther + ":1")
	s := observedState()
	s.PrimaryUUID, s.Checkpoints = ofPrimary, []Checkpoint{{Node: "b", Set: has}}
	for age, recent := range map[time.Duration]bool{50 * time.Millisecond: true, 900 * time.Millisecond: false} {
		v := View{Nodes: []NodeView{
			{ID: "a", Seen: 1, Age: 10 * time.Millisecond, ReportAge: age,
				Report: &Report{Mysqld: MysqldRunning, LeaseEpoch: s.Epoch, Executed: gtid.MustParse(ofPrimary + ":1-8")}},
			{ID: "b", Seen: 2, CheckpointAge: 500 * time.Millisecond, RefusedFor: 500 * time.Millisecond,
				Report: &Report{Mysqld: MysqldRunning, ServerUUID: "ub", Executed: has, Replica: &ReplicaReport{IOClass: ClassRefused}}},
		}}
		d, p, n := newDecider(&s, &v), v.Node("a"), v.Node("b")
		if errant := d.provenErrant(p, n); errant.IsEmpty() == recent {
			t.Errorf("by a report of %s ago, errant: %q", age, errant)
		}
		if why := d.replication.cannotCatchUp(p, n); (why == "") == recent {
			t.Errorf("by a report of %s ago, to be rebuilt: %q", age, why)
		}
		if d.holdsLease(p) != recent {
			t.Errorf("by a report of %s ago, k may be lowered: %v", age, !recent)
		}
	}
}
