package acks

import (
	"testing"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl"
)

// An applier that is often idle because there are few writes does not count as slow.
func TestThrottleWithFastApplier(t *testing.T) {
	var p throttle
	now, executed := time.Now(), uint64(0)
	for i := range 200 {
		now, executed = now.Add(200*time.Millisecond), executed+5
		if p.observe(now, executed, uint64(i%40), true, 5*time.Second); p.delay() != 0 {
			t.Fatalf("acknowledgements are delayed by %s", p.delay())
		}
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
		{200 * time.Millisecond, 1700, 0, true},
		{200 * time.Millisecond, 1720, 60, true},
	} {
		now = now.Add(l.after)
		p.observe(now, l.executed, l.backlog, l.runs, 5*time.Second)
	}
	if p.delay() != 0 {
		t.Errorf("acknowledgements are delayed by %s", p.delay())
	}
}

// Writers five times as fast as the applier are slowed to its speed well before the takeover limit is
// reached, and keep making progress.
func TestPace(t *testing.T) {
	const most, step, writers, applies = 5 * time.Second, 200 * time.Millisecond, 32, 500.0
	var p throttle
	now := time.Now()
	var executed, backlog float64
	for i := range 5 * 60 {
		commits := writers / (0.013 + p.delay().Seconds()) * step.Seconds()
		applied := min(backlog+commits, applies*step.Seconds())
		executed, backlog, now = executed+applied, backlog+commits-applied, now.Add(step)
		p.observe(now, uint64(executed), uint64(backlog), true, most)
		if drain := backlog / applies; drain > most.Seconds() || i > 50 && drain > 0.7 {
			t.Fatalf("a takeover would take %.1f s", drain)
		}
	}
	if rate := writers / (0.013 + p.delay().Seconds()); rate < applies*0.9 {
		t.Errorf("%.0f commits a second, and the replica applies %.0f", rate, applies)
	}
	for range 100 {
		now, executed = now.Add(step), executed+1
		p.observe(now, uint64(executed), 0, true, most)
	}
	if p.delay() != 0 {
		t.Errorf("acknowledgements are delayed by %s with nothing to apply", p.delay())
	}
}

// One long statement in the applier throttles writers neither while it runs nor afterwards. Actual
// throttling appears in the status.
func TestThrottleWithLongStatement(t *testing.T) {
	const most, step = 10 * time.Second, 200 * time.Millisecond
	var p throttle
	now, executed := time.Now(), uint64(0)
	look := func(applied, backlog uint64) {
		now, executed = now.Add(step), executed+applied
		p.observe(now, executed, backlog, true, most)
	}
	said := func() bool {
		var st mysqlctl.Status
		p.report(&st)
		return len(st.Problems) == 1 && st.Problems[0].Code == coded.CodeThrottled
	}
	for range 20 {
		look(100, 110)
	}
	for i := range uint64(225) {
		if look(0, 200+20*i); p.delay() != 0 || said() {
			t.Fatalf("held back by %s after %s of one statement", p.delay(), time.Duration(i)*step)
		}
	}
	if look(100, 500); p.delay() != 0 {
		t.Errorf("held back by %s while the backlog shrinks", p.delay())
	}
	if look(100, 5000); p.delay() != firstPause || said() {
		t.Errorf("held back by %s at the start of a burst; reported: %t", p.delay(), said())
	}
	for range 20 {
		look(100, 5000)
	}
	if p.delay() != maxPause || !said() {
		t.Errorf("held back by %s for what takes ten seconds to apply; reported: %t", p.delay(), said())
	}
}

// The speed at which large transactions were applied says nothing about the small ones that follow.
func TestThrottleAfterLargeTransactions(t *testing.T) {
	var p throttle
	now, executed := time.Now(), uint64(0)
	for i := range 100 {
		applied, backlog := uint64(1), uint64(10)
		if i > 20 {
			applied, backlog = 300, 100
		}
		now, executed = now.Add(200*time.Millisecond), executed+applied
		if p.observe(now, executed, backlog, true, 5*time.Second); p.delay() != 0 {
			t.Fatalf("acknowledgements are delayed by %s", p.delay())
		}
	}
}
