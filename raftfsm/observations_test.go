package raftfsm

import (
	"testing"
	"time"

	"ha/internal/coded"
)

func observedState() State {
	s := State{Cluster: "c", Policy: DefaultPolicy(), Epoch: 3, Primary: "a", PrimaryUUID: "ua", Phase: PhaseSettled, PhaseIndex: 9, AuthIndex: 9, K: 1}
	for _, id := range []NodeID{"a", "b", "c"} {
		s.Members = append(s.Members, Member{ID: id, Name: string(id), ServerUUID: "u" + string(id)})
	}
	s.Ackers = []Acker{{Node: "b", ServerUUID: "ub"}}
	return s
}

func replicaReport(id NodeID, seq uint64) *Report {
	return &Report{Node: id, Run: "r", Seq: seq, Mysqld: MysqldRunning, ServerUUID: "u" + string(id),
		Replica: &ReplicaReport{IORunning: true, SQLRunning: true, Ack: true, SourceUUID: "ua"}}
}

// A coordinator that was paused must not mistake its own pause for the silence of other nodes.
func TestObservationsSkipOwnPauses(t *testing.T) {
	b := NewObservations("a", 0)
	b.Reported(replicaReport("b", 1))
	b.Tick(time.Minute) // one tick after a minute: the coordinator was paused
	s := observedState()
	v := b.View(&s, nil)
	if age := v.Node("b").Age; age > maxStep {
		t.Errorf("after a pause of ours the report is %v old, want at most %v", age, maxStep)
	}
	for i := range 20 { // awake: time counts
		b.Tick(time.Minute + time.Duration(i+1)*100*time.Millisecond)
	}
	v = b.View(&s, nil)
	if age := v.Node("b").Age; age < 2*time.Second {
		t.Errorf("awake for 2 s, the report is only %v old", age)
	}
}

func TestObservationsDropOvertakenReports(t *testing.T) {
	b := NewObservations("a", 0)
	b.Reported(replicaReport("b", 5))
	old := replicaReport("b", 4)
	old.Mysqld = MysqldDown
	b.Reported(old)
	s := observedState()
	if v := b.View(&s, nil); v.Node("b").Report.Seq != 5 {
		t.Errorf("report %d replaced 5", v.Node("b").Report.Seq)
	}
	again := replicaReport("b", 1) // the agent has restarted
	again.Run = "s"
	b.Reported(again)
	if v := b.View(&s, nil); v.Node("b").Report.Run != "s" {
		t.Error("the first report of a new run was dropped")
	}
}

// Only the primary's agent reports which ackers are attached. While it is silent no acker counts as detached,
// so a new coordinator does not lock out one that is reconnecting when the agent returns.
func TestNoReplicaIsDetachedWhileThePrimaryIsSilent(t *testing.T) {
	var now time.Duration
	b := NewObservations("b", now)
	s := observedState()
	advance := func(d time.Duration) time.Duration {
		var v View
		for range int(d / (100 * time.Millisecond)) {
			now += 100 * time.Millisecond
			b.Tick(now)
			v = b.View(&s, nil)
		}
		return v.Node("b").Detached
	}
	if d := advance(5 * time.Second); d != 0 {
		t.Errorf("the primary is silent, and b is detached for %s", d)
	}
	b.Reported(&Report{Node: "a", Run: "r", Seq: 1, Mysqld: MysqldRunning})
	if d := advance(time.Second); d != time.Second {
		t.Errorf("the primary has said for 1 s that b is not attached: %s", d)
	}
}

func TestObservationsCountDetachment(t *testing.T) {
	var now time.Duration
	b := NewObservations("a", now)
	s := observedState()
	primary := &Report{Node: "a", Run: "r", Seq: 1, Mysqld: MysqldRunning, Attached: []string{"ub", "uc"}}
	seq := uint64(1)
	pass := func(d time.Duration) View {
		for range int(d / (100 * time.Millisecond)) {
			now += 100 * time.Millisecond
			seq++
			p := *primary
			p.Seq = seq
			b.Tick(now)
			b.Reported(&p)
			b.Reported(replicaReport("b", seq))
			b.Reported(replicaReport("c", seq))
		}
		return b.View(&s, nil)
	}
	if v := pass(5 * time.Second); v.Node("b").Detached != 0 {
		t.Errorf("attached, yet detached for %v", v.Node("b").Detached)
	}
	// c enters after 5 s. The time before that does not count against it.
	s.Ackers = append(s.Ackers, Acker{Node: "c", ServerUUID: "uc"})
	primary.Attached = []string{"ub"}
	if v := b.View(&s, nil); v.Node("c").Detached != 0 {
		t.Errorf("just entered, detached for %v", v.Node("c").Detached)
	}
	if v := pass(time.Second); v.Node("c").Detached != time.Second || v.Node("b").Detached != 0 {
		t.Errorf("detached: b %v, c %v; want 0, 1s", v.Node("b").Detached, v.Node("c").Detached)
	}
	// A new phase resets the count.
	s.Epoch, s.PhaseIndex = 4, 20
	if v := b.View(&s, nil); v.Node("c").Detached != 0 || v.PhaseAge != 0 {
		t.Errorf("new phase: detached %v, age %v", v.Node("c").Detached, v.PhaseAge)
	}
}

func TestObservationsTrackOrders(t *testing.T) {
	b := NewObservations("a", 0)
	s := observedState()
	o := Order{To: "b", Op: OpFollow, Token: Token{Epoch: 3, Index: 9, Step: 1}}
	b.Sent(o)
	view := func() OrderView { v := b.View(&s, nil); return v.Node("b").Orders[0] }
	if ov := view(); !ov.InFlight || ov.Failed != 0 {
		t.Errorf("sent: %+v", ov)
	}
	for now := time.Duration(0); now <= OrderTimeout(OpFollow); now += 100 * time.Millisecond {
		b.Tick(now)
	}
	if ov := view(); ov.InFlight || ov.Failed != 1 {
		t.Errorf("its deadline is over: flight %v failed %d, want lost once", ov.InFlight, ov.Failed)
	}
	b.Answered(o, Answer{Code: coded.CodeFailed})
	again := o
	again.Token.Step = 2
	b.Sent(again)
	b.Answered(o, Answer{OK: true}) // a late answer to the previous order
	if ov := view(); ov.Answer != nil || ov.Failed != 1 {
		t.Errorf("sent again: %+v", ov)
	}
	b.Answered(again, Answer{OK: true})
	if ov := view(); !ov.Answer.OK || ov.Failed != 0 || ov.InFlight {
		t.Errorf("answered: %+v", ov)
	}
}

// The answer to OpFollow was lost. Once a newer order has succeeded, the agent has canceled the older one, so
// nothing waits a minute for it.
func TestNewerOrderEndsLostOne(t *testing.T) {
	b := NewObservations("a", 0)
	follow := Order{To: "c", Op: OpFollow, Token: Token{3, 10, 1}}
	exclude := Order{To: "c", Op: OpExclude, Token: Token{3, 11, 1}}
	s := observedState()
	wantInFlight := func(want bool) {
		t.Helper()
		v := b.View(&s, nil)
		if o := v.Node("c").lastOrder(OpFollow); o == nil || o.InFlight != want || o.Answer != nil {
			t.Errorf("%+v, want in flight: %v", o, want)
		}
	}
	b.Sent(follow)
	b.Sent(exclude)
	b.Tick(time.Second)
	b.Answered(exclude, Answer{Code: coded.CodeBusy}) // it waited for the other one
	wantInFlight(true)
	b.Sent(exclude)
	b.Answered(exclude, Answer{OK: true})
	wantInFlight(false)
}

// A restarted agent does not answer the orders of its predecessor.
func TestAgentRestartEndsOrders(t *testing.T) {
	b := NewObservations("a", 0)
	follow := Order{To: "c", Op: OpFollow, Token: Token{3, 10, 1}}
	s := observedState()
	wantInFlight := func(what string, want bool) {
		t.Helper()
		v := b.View(&s, nil)
		if o := v.Node("c").lastOrder(OpFollow); o == nil || o.InFlight != want || o.Answer != nil {
			t.Errorf("%s: %+v, want in flight: %v", what, o, want)
		}
	}
	b.Reported(&Report{Node: "c", Run: "1", Seq: 1})
	b.Sent(follow)
	b.Tick(50 * time.Millisecond)
	b.Reported(&Report{Node: "c", Run: "1", Seq: 2})
	wantInFlight("the same run", true)
	b.Reported(&Report{Node: "c", Run: "2", Seq: 1})
	wantInFlight("another one", false)
	b.Sent(follow)
	b.Reported(&Report{Node: "c", Run: "2", Seq: 2})
	wantInFlight("ordered to do that", true)
}

// A new coordinator did not see the current phase begin, so the phase counts as old as its leadership.
func TestPhaseAgeOfNewCoordinator(t *testing.T) {
	b := NewObservations("a", 0)
	b.Tick(100 * time.Millisecond)
	s := observedState()
	if v := b.View(&s, nil); v.PhaseAge != v.Leading {
		t.Errorf("found: %v old, leading for %v", v.PhaseAge, v.Leading)
	}
	b.Tick(200 * time.Millisecond)
	s.PhaseIndex++
	if v := b.View(&s, nil); v.PhaseAge != 0 {
		t.Errorf("just begun: %v old", v.PhaseAge)
	}
}

// An acker with a full disk or a broken network stays in the primary's list. While commits wait, its own
// report decides whether it is attached.
func TestAckerThatHearsNothingIsNotAttached(t *testing.T) {
	for _, c := range []struct {
		waiting, silence time.Duration
		want             bool
	}{
		{0, time.Minute, true}, // no commit is affected
		{900 * time.Millisecond, time.Minute, true},
		{time.Second, time.Second, true}, // it receives, but writes slowly
		{time.Second, 1500 * time.Millisecond, false},
	} {
		s := observedState()
		b := NewObservations("c", 0)
		r := replicaReport("b", 1)
		r.Replica.Silence = c.silence
		b.Reported(r)
		b.Reported(&Report{Node: "a", Run: "r", Seq: 1, Mysqld: MysqldRunning, ServerUUID: "ua", Attached: []string{"ub"}, Waiting: 1, WaitingFor: c.waiting})
		v := b.View(&s, nil)
		if got := Acknowledges(&s, &v, s.Ackers[0].Node); got != c.want {
			t.Errorf("commits wait for %s, the acker received nothing for %s: attached %v", c.waiting, c.silence, got)
		}
	}
}

// The duration of an applier error counts from the last report without one. A server that is down reports
// nothing about its applier.
func TestApplierErrorDuration(t *testing.T) {
	b, s := NewObservations("a", 0), observedState()
	at, seq := time.Duration(0), uint64(0)
	report := func(change func(r *Report)) {
		seq++
		r := replicaReport("b", seq)
		change(r)
		for range 10 {
			at += 100 * time.Millisecond
			b.Tick(at)
		}
		b.Reported(r)
	}
	stopped := func(r *Report) { r.Replica.SQLError = "1062" }
	for i, step := range []struct {
		change func(r *Report)
		want   time.Duration
	}{
		{stopped, 0}, {stopped, time.Second}, {func(*Report) {}, 0}, {stopped, time.Second},
		{func(r *Report) { stopped(r); r.Mysqld = MysqldDown }, 0}, {stopped, time.Second}, {func(r *Report) { r.Replica = nil }, 0},
	} {
		report(step.change)
		v := b.View(&s, nil)
		if got := v.Node("b").ApplierErrorFor; got != step.want {
			t.Errorf("report %d: stopped for %s, want %s", i, got, step.want)
		}
	}
}
