package raftfsm

import (
	"fmt"
	"testing"
	"time"

	"ha/mysqlctl/gtid"
)

// follower drives a board with a primary p that commits and a replica r that applies.
type follower struct {
	b              *Observations
	s              *State
	now            time.Duration
	wrote, applied int // transactions of p: written, and applied by r, which received all
	seq            uint64
	lag            time.Duration // as MySQL says
}

func newFollower() *follower {
	f := &follower{b: NewObservations("c", 0), s: &State{Phase: PhaseSettled, Primary: "p", PrimaryUUID: uuidOf("p"), Epoch: 1,
		Members: []Member{{ID: "p", ServerUUID: uuidOf("p")}, {ID: "r", ServerUUID: uuidOf("r")}}, Policy: DefaultPolicy()}, wrote: 1, applied: 1}
	f.b.View(f.s, nil)
	return f
}

func uuidOf(n string) string { return fmt.Sprintf("%08x-0000-0000-0000-000000000000", n[0]) }

func upTo(n int) gtid.Set { return gtid.MustParse(fmt.Sprintf("%s:1-%d", uuidOf("p"), n)) }

// run goes on for d, with so many writes and applied transactions in each step of 200 ms.
func (f *follower) run(d time.Duration, writes, applies int) *NodeView {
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

// An applier that is stuck says that it is 0 s late, for ever. What it lacks says more.
func TestStuckApplierIsLate(t *testing.T) {
	f := newFollower()
	if n := f.run(10*time.Second, 100, 100); n.Report.Replica.Lag != 0 || n.Missing != 0 || n.Drain() != 0 {
		t.Errorf("up to date: %+v, lag %s", n.Applying, n.Report.Replica.Lag)
	}
	n := f.run(40*time.Second, 100, 0)
	if lag := n.Report.Replica.Lag; lag < 34*time.Second || lag > 41*time.Second {
		t.Errorf("lag %s after 40 s", lag)
	}
	if n.Missing != 20000 || n.Backlog != 20000 || n.Standing < 39*time.Second || n.Drain() < 39*time.Second {
		t.Errorf("%+v, takes %s", n.Applying, n.Drain())
	}
	if n := f.run(40*time.Second, 0, 0); n.Report.Replica.Lag < 70*time.Second { // nothing new: it is late still
		t.Errorf("lag %s after 80 s", n.Report.Replica.Lag)
	}
	if n := f.run(40*time.Second, 0, 200); n.Report.Replica.Lag != 0 || n.Standing != 0 || n.Missing != 0 {
		t.Errorf("it goes on: %+v, lag %s", n.Applying, n.Report.Replica.Lag)
	}
}

// An applier that is level now and then, as few write, is not taken for a slow one.
func TestDrainWhereFewWrite(t *testing.T) {
	var m ApplyMeter
	executed := uint64(0)
	for i := range 200 {
		executed += 5
		m.Look(time.Duration(i)*200*time.Millisecond, executed, uint64(i%5), true)
	}
	if m.Look(40*time.Second, executed+5, 500, true); m.Drain() > time.Second {
		t.Errorf("%s for %d transactions at %.0f a second", m.Drain(), m.Backlog, m.Rate)
	}
}

// How long it takes to apply all goes by what it lately did in a second.
func TestDrainIsEstimatedBySpeed(t *testing.T) {
	f := newFollower()
	f.run(4*time.Second, 10000, 100) // 500 a second are applied of 50,000
	n := f.run(time.Second, 0, 100)
	if rest := n.Drain(); rest < 350*time.Second || rest > 450*time.Second || n.Standing != 0 {
		t.Errorf("%s for %d transactions at %.0f a second", rest, n.Backlog, n.Rate)
	}
	if n := f.run(2*time.Second, 0, 10000); n.Drain() > 30*time.Second { // it is faster now
		t.Errorf("%s for %d transactions at %.0f a second", n.Drain(), n.Backlog, n.Rate)
	}
}

// MySQL's own figure goes by clocks and by when a statement began: a replica that lacks
// nothing is not late, whatever it says.
func TestNothingMissingIsNoLag(t *testing.T) {
	f := newFollower()
	f.lag = time.Hour
	if n := f.run(5*time.Second, 10, 10); n.Report.Replica.Lag != 0 {
		t.Errorf("lag %s", n.Report.Replica.Lag)
	}
}

// A coordinator that has only begun knows of no earlier time: MySQL's figure counts as well.
func TestLagOfANewCoordinator(t *testing.T) {
	f := newFollower()
	f.wrote, f.lag = 5000, 7*time.Minute
	if n := f.run(2*time.Second, 0, 1); n.Report.Replica.Lag != 7*time.Minute {
		t.Errorf("lag %s", n.Report.Replica.Lag)
	}
}

// What a new primary executed is another history.
func TestLagBeginsAnewWithAPrimary(t *testing.T) {
	f := newFollower()
	f.run(40*time.Second, 10, 0)
	f.s.Primary, f.s.PrimaryUUID = "r", uuidOf("r")
	f.b.View(f.s, nil)
	if len(f.b.reign.marks) != 0 {
		t.Errorf("%d marks", len(f.b.reign.marks))
	}
}

// A long lag needs no long memory.
func TestMarksAreFew(t *testing.T) {
	f := newFollower()
	n := f.run(20*time.Minute, 1, 0)
	if lag := n.Report.Replica.Lag; lag < 17*time.Minute || len(f.b.reign.marks) > 300 {
		t.Errorf("lag %s, %d marks", lag, len(f.b.reign.marks))
	}
}
