package raftfsm

import (
	"slices"
	"testing"
	"time"

	"ha/mysqlctl/gtid"
)

// A node that reports once a second is heard of as long as it answers Raft, and is missed as soon as it does
// not. One that answers and reports no more is missed too.
func TestRestingNodeIsHeardOf(t *testing.T) {
	s := boardState()
	b := NewObservations("c", 0)
	now, seq := time.Duration(0), uint64(0)
	pass := func(d time.Duration, answers, reports bool) (oldest time.Duration) {
		for end := now + d; now < end; {
			now += 100 * time.Millisecond
			b.Tick(now)
			if answers && now%(200*time.Millisecond) == 0 {
				b.Alive("b")
			}
			if reports && now%restMost == 0 {
				seq++
				b.Reported(replicaReport("b", seq))
			}
			v := b.View(&s, nil)
			oldest = max(oldest, v.Node("b").Age)
		}
		return oldest
	}
	pass(restMost, true, true)
	if got := pass(2*pausesKnown, true, true); got > 200*time.Millisecond {
		t.Errorf("it was missed for %s while it was there", got)
	}
	v := b.View(&s, nil)
	if got := v.Node("b").Pause; got == 0 || got > 200*time.Millisecond {
		t.Errorf("its longest pause is said to be %s", got)
	}
	if rest := b.Rest(&s, "b"); rest != restMost {
		t.Errorf("it may rest for %s", rest)
	}
	asked := s
	asked.Request = &Request{Kind: RequestSwitchover, Target: "b"}
	if rest := b.Rest(&asked, "b"); rest != 0 {
		t.Errorf("it may rest for %s while a switchover waits for its reports", rest)
	}
	short := s
	short.Policy.Lease = 2 * time.Second
	if rest := b.Rest(&short, "b"); rest > 400*time.Millisecond {
		t.Errorf("it may rest for %s of a lease of %s: what is left outlasts no election", rest, short.Policy.Lease)
	}
	if got := pass(time.Second, false, false); got < time.Second {
		t.Errorf("silent for 1 s, it was missed for %s", got)
	}
	if rest := b.Rest(&s, "b"); rest != 0 {
		t.Errorf("it may rest for %s, and answers nobody", rest)
	}
	pass(restMost, true, true)
	if got := pass(4*time.Second, true, false); got < 2*time.Second {
		t.Errorf("without a report for 4 s it was missed for %s", got)
	}
}

func TestIsNews(t *testing.T) {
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
		if got := now.IsNews(last); got != c.news {
			t.Errorf("%s: news %v", what, got)
		}
	}
	lasts := replicaReport("b", 1)
	lasts.Problems = []Problem{{Code: "HA-DISK-FULL", For: time.Second}}
	if !lasts.IsNews(lasts) {
		t.Error("a full disk is no news, though what is done goes by how long it lasts")
	}
}

// Who rests is asked when something is amiss, and nobody else ever.
func TestWhoIsAsked(t *testing.T) {
	s := boardState()
	s.Ackers = append(s.Ackers, Acker{Node: "c", ServerUUID: "uc"})
	for what, c := range map[string]struct {
		change func(a, b, c *NodeView)
		want   []NodeID
	}{
		"all is well":           {func(_, _, _ *NodeView) {}, nil},
		"the primary is silent": {func(a, _, _ *NodeView) { a.Age = 400 * time.Millisecond }, []NodeID{"a", "b", "c"}},
		"an acker is silent":    {func(_, b, _ *NodeView) { b.Age = time.Second }, []NodeID{"a"}},
		"an acker's mysqld is down": {func(_, b, _ *NodeView) {
			r := *b.Report
			r.Mysqld = MysqldDown
			b.Report = &r
		}, []NodeID{"a"}},
		"the primary misses an acker":    {func(_, b, _ *NodeView) { b.Detached = 10 * time.Millisecond }, []NodeID{"a"}},
		"it has just reported":           {func(a, b, _ *NodeView) { a.Said, b.Age = 0, time.Second }, nil},
		"a busy primary misses an acker": {func(a, b, _ *NodeView) { a.Said, b.Detached = askAgain, 400*time.Millisecond }, []NodeID{"a"}},
		"it has just said so":            {func(a, b, _ *NodeView) { a.Said, b.Detached = 0, 400*time.Millisecond }, nil},
		"it has missed it for long":      {func(a, b, _ *NodeView) { a.Said, b.Detached = askAgain, time.Minute }, nil},
		"one was never heard":            {func(_, _, c *NodeView) { c.Report, c.Age = nil, time.Second }, []NodeID{"a", "c"}},
	} {
		v := View{Self: "c", Leading: time.Second, PhaseAge: time.Hour}
		for _, id := range []NodeID{"a", "b", "c"} {
			v.Nodes = append(v.Nodes, NodeView{ID: id, Report: replicaReport(id, 1), Said: 800 * time.Millisecond, Age: 100 * time.Millisecond, Pause: 200 * time.Millisecond})
		}
		c.change(&v.Nodes[0], &v.Nodes[1], &v.Nodes[2])
		if got := Decide(s, v).Ask; !slices.Equal(got, c.want) {
			t.Errorf("%s: %v are asked, want %v", what, got, c.want)
		}
	}
}

// That the primary answers Raft says nothing of its transactions: a replica is judged, and perhaps copied
// anew, only by a report that came later than what speaks against it.
func TestHeartbeatIsNoReport(t *testing.T) {
	const ofPrimary, ofOther = "1f0b5e3a-0000-0000-0000-000000000001", "1f0b5e3a-0000-0000-0000-000000000002"
	has := gtid.MustParse(ofPrimary + ":1-9," + ofOther + ":1")
	s := boardState()
	s.PrimaryUUID, s.Checkpoints = ofPrimary, []Checkpoint{{Node: "b", Set: has}}
	for said, recent := range map[time.Duration]bool{50 * time.Millisecond: true, 900 * time.Millisecond: false} {
		v := View{Nodes: []NodeView{
			{ID: "a", Seen: 1, Age: 10 * time.Millisecond, Said: said,
				Report: &Report{Mysqld: MysqldRunning, LeaseEpoch: s.Epoch, Executed: gtid.MustParse(ofPrimary + ":1-8")}},
			{ID: "b", Seen: 2, CheckpointAge: 500 * time.Millisecond, Refused: 500 * time.Millisecond,
				Report: &Report{Mysqld: MysqldRunning, ServerUUID: "ub", Executed: has, Replica: &ReplicaReport{IOClass: ClassRefused}}},
		}}
		d, p, n := &decider{s: &s, v: &v}, v.Node("a"), v.Node("b")
		if errant := d.provenErrant(p, n); errant.IsEmpty() == recent {
			t.Errorf("by a report of %s ago, errant: %q", said, errant)
		}
		if why := d.cannotBeServed(p, n); (why == "") == recent {
			t.Errorf("by a report of %s ago, to be copied: %q", said, why)
		}
		if d.leased(p) != recent {
			t.Errorf("by a report of %s ago, commits may be let go: %v", said, !recent)
		}
	}
}
