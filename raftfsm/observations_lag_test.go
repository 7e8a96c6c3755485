package raftfsm

import (
	"fmt"
	"testing"
	"time"

	"ha/mysqlctl/gtid"
)

// lagFixture feeds observations with a primary p that commits and a replica r that applies.
type lagFixture struct {
	b              *Observations
	s              *State
	now            time.Duration
	wrote, applied int // transactions written by p, and applied by r, which has received all of them
	seq            uint64
	lag            time.Duration // as reported by MySQL
}

func newLagFixture() *lagFixture {
	f := &lagFixture{b: NewObservations("c", 0), s: &State{Phase: PhaseSettled, Primary: "p", PrimaryUUID: uuidOf("p"), Epoch: 1,
		Members: []Member{{ID: "p", ServerUUID: uuidOf("p")}, {ID: "r", ServerUUID: uuidOf("r")}}, Policy: DefaultPolicy()}, wrote: 1, applied: 1}
	f.b.View(f.s, nil)
	return f
}

func uuidOf(n string) string { return fmt.Sprintf("%08x-0000-0000-0000-000000000000", n[0]) }

func upTo(n int) gtid.Set { return gtid.MustParse(fmt.Sprintf("%s:1-%d", uuidOf("p"), n)) }

// run advances by d, with the given numbers of written and applied transactions per 200 ms.
func (f *lagFixture) run(d time.Duration, writes, applies int) *NodeView {
	for end := f.now + d; f.now < end; {
		f.now += 200 * time.Millisecond
		f.seq++
		f.wrote += writes
		f.applied = min(f.applied+applies, f.wrote)
		f.b.Tick(f.now)
		f.b.Reported(&Report{Node: "p", Seq: f.seq, Mysqld: MysqldRunning, ServerUUID: uuidOf("p"), Executed: upTo(f.wrote)})
		f.b.Reported(&Report{Node: "r", Seq: f.seq, Mysqld: MysqldRunning, ServerUUID: uuidOf("r"), Executed: upTo(f.applied), Received: upTo(f.wrote),
			Replica: &ReplicaReport{IORunning: true, SQLRunning: true, SourceUUID: uuidOf("p"), Lag: f.lag}})
	}
	v := f.b.View(f.s, nil)
	return v.Node("r")
}

// A stuck applier reports a lag of 0 s forever. The lag must be derived from the transactions that it lacks.
func TestStuckApplierIsLate(t *testing.T) {
	f := newLagFixture()
	if n := f.run(10*time.Second, 100, 100); n.Report.Replica.Lag != 0 || n.Missing != 0 || n.Drain() != 0 {
		t.Errorf("up to date: %+v, lag %s", n.Applying, n.Report.Replica.Lag)
	}
	n := f.run(40*time.Second, 100, 0)
	if lag := n.Report.Replica.Lag; lag < 34*time.Second || lag > 41*time.Second {
		t.Errorf("lag %s after 40 s", lag)
	}
	if n.Missing != 20000 || n.Backlog != 20000 || n.StalledFor < 39*time.Second || n.Drain() < 39*time.Second {
		t.Errorf("%+v, takes %s", n.Applying, n.Drain())
	}
	if n := f.run(40*time.Second, 0, 0); n.Report.Replica.Lag < 70*time.Second { // without new writes it still lags
		t.Errorf("lag %s after 80 s", n.Report.Replica.Lag)
	}
	if n := f.run(40*time.Second, 0, 200); n.Report.Replica.Lag != 0 || n.StalledFor != 0 || n.Missing != 0 {
		t.Errorf("after catching up: %+v, lag %s", n.Applying, n.Report.Replica.Lag)
	}
}

// An applier that is often idle under a light write load is not mistaken for a slow one.
func TestDrainUnderLightLoad(t *testing.T) {
	var m ApplyMeter
	executed := uint64(0)
	for i := range 200 {
		executed += 5
		m.Update(time.Duration(i)*200*time.Millisecond, executed, uint64(i%5), true)
	}
	if m.Update(40*time.Second, executed+5, 500, true); m.Drain() > time.Second {
		t.Errorf("%s for %d transactions at %.0f a second", m.Drain(), m.Backlog, m.Rate)
	}
}

// The time to apply the backlog is estimated from the recent apply rate.
func TestDrainIsEstimatedBySpeed(t *testing.T) {
	f := newLagFixture()
	f.run(4*time.Second, 10000, 100) // 500 a second are applied of 50,000
	n := f.run(time.Second, 0, 100)
	if rest := n.Drain(); rest < 350*time.Second || rest > 450*time.Second || n.StalledFor != 0 {
		t.Errorf("%s for %d transactions at %.0f a second", rest, n.Backlog, n.Rate)
	}
	if n := f.run(2*time.Second, 0, 10000); n.Drain() > 30*time.Second { // it is faster now
		t.Errorf("%s for %d transactions at %.0f a second", n.Drain(), n.Backlog, n.Rate)
	}
}

// MySQL's own lag depends on clocks and on when a statement began. A replica that lacks nothing has no lag,
// whatever MySQL reports.
func TestNothingMissingIsNoLag(t *testing.T) {
	f := newLagFixture()
	f.lag = time.Hour
	if n := f.run(5*time.Second, 10, 10); n.Report.Replica.Lag != 0 {
		t.Errorf("lag %s", n.Report.Replica.Lag)
	}
}

// A new coordinator has no history, so MySQL's lag counts as well.
func TestLagOfANewCoordinator(t *testing.T) {
	f := newLagFixture()
	f.wrote, f.lag = 5000, 7*time.Minute
	if n := f.run(2*time.Second, 0, 1); n.Report.Replica.Lag != 7*time.Minute {
		t.Errorf("lag %s", n.Report.Replica.Lag)
	}
}

// A new primary starts a new history.
func TestLagHistoryResetsWithNewPrimary(t *testing.T) {
	f := newLagFixture()
	f.run(40*time.Second, 10, 0)
	f.s.Primary, f.s.PrimaryUUID = "r", uuidOf("r")
	f.b.View(f.s, nil)
	if len(f.b.history.samples) != 0 {
		t.Errorf("%d marks", len(f.b.history.samples))
	}
}

// A long lag needs only a few samples.
func TestLagSamplesAreBounded(t *testing.T) {
	f := newLagFixture()
	n := f.run(20*time.Minute, 1, 0)
	if lag := n.Report.Replica.Lag; lag < 17*time.Minute || len(f.b.history.samples) > 300 {
		t.Errorf("lag %s, %d marks", lag, len(f.b.history.samples))
	}
}
