package acks

import (
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/raftfsm"
)

const pollEvery = 200 * time.Millisecond

// workload is a primary whose clients commit in groups, and a replica with a throttle.
type workload struct {
	throttle
	limit  raftfsm.Throttle
	random *rand.Rand
	// offered and applies are the transactions that the clients could commit, and the replica can apply, in a second.
	offered, applies float64

	now, polled       time.Time
	executed, backlog float64
}

func newWorkload(seed uint64, offered, applies float64) *workload {
	now := time.Now()
	return &workload{limit: raftfsm.Throttle{Lag: new(raftfsm.DefaultPolicy()).ThrottledLag()}, random: rand.New(rand.NewPCG(seed, 0)),
		offered: offered, applies: applies, now: now, polled: now}
}

// outcome is what the clients and a failover would have seen.
type outcome struct {
	rate     float64
	delayed  time.Duration   // in all
	commits  []time.Duration // sorted
	takeover time.Duration   // the longest
}

func (w *workload) run(period time.Duration) (o outcome) {
	const group = 16
	for end := w.now.Add(period); w.now.Before(end); {
		natural := seconds(group / w.offered)
		w.pass(natural)
		w.backlog += group
		pause := w.delay(w.now, group)
		w.pass(pause)
		o.rate += group / period.Seconds()
		o.delayed += pause
		o.commits = append(o.commits, natural+pause)
		if w.applies > 0 {
			o.takeover = max(o.takeover, w.takeover())
		}
	}
	slices.Sort(o.commits)
	return o
}

func (w *workload) takeover() time.Duration { return seconds(w.backlog / w.applies) }

// pass lets the replica apply, at a speed that varies by a half from one moment to the next.
func (w *workload) pass(period time.Duration) {
	for period > 0 {
		step := min(period, w.polled.Add(pollEvery).Sub(w.now))
		applied := min(w.backlog, w.applies*(0.5+w.random.Float64())*step.Seconds())
		w.executed += applied
		w.backlog -= applied
		w.now = w.now.Add(step)
		period -= step
		if w.now.Sub(w.polled) == pollEvery {
			w.polled = w.now
			w.observe(w.now, uint64(w.executed), uint64(w.backlog), true, w.limit)
		}
	}
}

func (w *workload) reported() bool {
	var st mysqlctl.Status
	w.report(&st)
	return len(st.Problems) == 1 && st.Problems[0].Code == coded.CodeThrottled
}

func TestBurstIsNotThrottled(t *testing.T) {
	w := newWorkload(1, 1500, 1000)
	if o := w.run(3 * time.Second); o.delayed > 0 {
		t.Errorf("commits were delayed by %s for a backlog of %s", o.delayed, o.takeover)
	}
}

func TestLastingOverloadIsEven(t *testing.T) {
	for seed := range uint64(30) {
		applies := []float64{200, 1000, 5000}[seed%3]
		w := newWorkload(seed, applies*[]float64{1.5, 2, 3, 5, 8}[seed%5], applies)
		start, o := w.run(15*time.Second), w.run(time.Minute)
		median, p99 := o.commits[len(o.commits)/2], o.commits[len(o.commits)*99/100]
		if p99 > 2*median || o.rate < 0.9*applies {
			t.Errorf("seed %d: %.0f commits a second for an applier of %.0f, p50 %s, p99 %s", seed, o.rate, applies, median, p99)
		}
		if longest := max(start.takeover, o.takeover); longest > 4500*time.Millisecond || w.takeover() < 2500*time.Millisecond {
			t.Errorf("seed %d: a takeover needs %s, and needed up to %s", seed, w.takeover(), longest)
		}
		if applies <= 1000 && !w.reported() {
			t.Errorf("seed %d: the throttling is not reported", seed)
		}
		w.offered = applies / 2
		w.run(10 * time.Second)
		if o := w.run(5 * time.Second); o.delayed > 0 || w.reported() {
			t.Errorf("seed %d: after the overload, commits were delayed by %s; reported: %t", seed, o.delayed, w.reported())
		}
	}
}

// A replica that was fast before, as on smaller transactions, gets no more backlog than one that was always slow.
func TestThrottleForgetsFormerSpeed(t *testing.T) {
	w := newWorkload(1, 25000, 20000)
	w.run(3 * time.Second)
	w.offered = 100
	w.run(5 * time.Second)
	w.offered, w.applies = 1700, 350
	if o := w.run(20 * time.Second); o.takeover > 4500*time.Millisecond {
		t.Errorf("a takeover needed up to %s", o.takeover)
	}
}

// The pause of a switchover includes the backlog, so that must go and not return, however long the seal takes to come.
func TestSwitchoverEndsTheBacklog(t *testing.T) {
	for seed := range uint64(30) {
		applies := []float64{150, 1000, 5000}[seed%3]
		w := newWorkload(seed, applies*[]float64{1.5, 2, 3, 5, 8}[seed%5], applies)
		w.run(20 * time.Second)
		w.limit.Switchover = true
		w.run(w.takeover() + time.Second)
		if o := w.run(5 * time.Second); o.takeover > 500*time.Millisecond {
			t.Errorf("seed %d: the backlog needs up to %s", seed, o.takeover)
		}
	}
}

// Clients feel a long delay before the seal just as they feel the switchover's own pause.
func TestSwitchoverDrainsWithoutAStall(t *testing.T) {
	for seed := range uint64(30) {
		w := newWorkload(seed, 450, 300)
		const backlog = 500 * time.Millisecond
		w.run(2 * backlog) // the replica applies two thirds of the load
		w.limit.Switchover = true
		if longest := slices.Max(w.run(5 * time.Second).commits); longest > backlog/2 {
			t.Errorf("seed %d: a commit took %s", seed, longest)
		}
	}
}

// One long statement throttles an ordinary load neither while it runs nor while the replica catches up.
func TestLongStatementDoesNotThrottle(t *testing.T) {
	w := newWorkload(1, 1500, 1000)
	w.run(2 * time.Second)
	w.offered = 400
	w.run(5 * time.Second)
	w.applies = 0
	during := w.run(time.Minute)
	w.applies = 1000
	after := w.run(time.Minute)
	if during.delayed > 0 || after.delayed > 0 || w.takeover() > time.Second {
		t.Errorf("commits were delayed by %s during it and by %s after it; the backlog needs %s", during.delayed, after.delayed, w.takeover())
	}
}

// A few slow transactions in a row do not stall the small ones behind them.
func TestFewSlowTransactionsDoNotThrottle(t *testing.T) {
	w := newWorkload(1, 125, 1000)
	w.run(5 * time.Second)
	w.applies = 0.8
	if o := w.run(4 * time.Second); o.commits[len(o.commits)-1] > 200*time.Millisecond {
		t.Errorf("a commit took %s", o.commits[len(o.commits)-1])
	}
}

func TestDelayEndsWhenThePrimaryChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		s := Server{cfg: Config{PrimaryChanges: func() bool { return time.Since(began) >= pauseStep }}}
		s.throttle.yield(began)
		if s.pace(nil, 1); time.Since(began) != pauseStep {
			t.Errorf("the delay took %s", time.Since(began))
		}
	})
}

// The speed at which large transactions were applied says nothing about the small ones that follow.
func TestThrottleAfterLargeTransactions(t *testing.T) {
	w := newWorkload(1, 5, 5)
	w.run(time.Minute)
	w.offered, w.applies = 1500, 1400
	if o := w.run(3 * time.Second); o.delayed > 0 {
		t.Errorf("commits were delayed by %s", o.delayed)
	}
}

// The applier of a former primary starts late and then catches up at once. A brief backlog afterwards
// must not throttle writers: in the next switchover they would wait for this replica alone.
func TestThrottleWithLateApplier(t *testing.T) {
	var p throttle
	now := time.Now()
	for _, l := range []struct {
		after             time.Duration
		executed, backlog uint64
		runs              bool
	}{
		{0, 1000, 30, false},
		{1500 * time.Millisecond, 1000, 600, false},
		{20 * time.Millisecond, 1010, 600, true},
		{pollEvery, 1700, 0, true},
		{pollEvery, 1720, 60, true},
	} {
		now = now.Add(l.after)
		p.observe(now, l.executed, l.backlog, l.runs, raftfsm.Throttle{Lag: new(raftfsm.DefaultPolicy()).ThrottledLag()})
	}
	if pause := p.delay(now, 100); pause != 0 {
		t.Errorf("acknowledgements are delayed by %s", pause)
	}
}
