package raftfsm

import (
	"testing"
	"time"
)

// Pauses are unknown at first, and the longest one counts for some minutes.
func TestPauses(t *testing.T) {
	var p pauses
	now := time.Second
	pass := func(d time.Duration) {
		for end := now + d; now < end; now += 200 * time.Millisecond {
			p.note(now, 200*time.Millisecond)
		}
	}
	pass(pausesKnown / 2)
	if p.longest(now) != 0 {
		t.Errorf("after %s it is said to be %s", pausesKnown/2, p.longest(now))
	}
	pass(pausesKnown)
	p.note(now, time.Second)
	pass(pausesLast)
	if p.longest(now) != time.Second {
		t.Errorf("after %s the longest is %s", pausesLast, p.longest(now))
	}
	pass(pausesLast + time.Second)
	if p.longest(now) != 200*time.Millisecond {
		t.Errorf("after twice as long it is %s still", p.longest(now))
	}
}

// A host that was lost is as quickly given up the next time: neither its own silence nor what its
// replicas missed meanwhile is how it behaves while it lives. Nor is what a change of the primary costs.
func TestLossIsNoPause(t *testing.T) {
	s := boardState()
	s.Policy = DefaultPolicy()
	b := NewObservations("c", 0)
	now, seq := time.Duration(0), uint64(0)
	var silence time.Duration // of the source
	pass := func(d time.Duration, source bool) {
		for end := now + d; now < end; {
			now += 200 * time.Millisecond
			b.Tick(now)
			seq++
			if silence += 200 * time.Millisecond; source {
				silence = 100 * time.Millisecond
				b.Reported(&Report{Node: "a", Run: "r", Seq: seq, Mysqld: MysqldRunning, ServerUUID: "ua"})
			}
			r := replicaReport("b", seq)
			r.Replica.Silence = silence
			b.Reported(r)
			b.View(&s, nil)
		}
	}
	longest := func() time.Duration {
		v := b.View(&s, nil)
		return max(v.Node("a").Pause, v.Node("b").SourcePause)
	}
	pass(2*pausesKnown, true)
	pass(3*time.Second, false)
	pass(time.Second, true)
	if got := longest(); got > 200*time.Millisecond {
		t.Errorf("after it was lost for 3 s, its longest pause is said to be %s", got)
	}
	s.PhaseIndex++
	pass(time.Second, true)
	pass(time.Second, false)
	pass(time.Second, true)
	if got := longest(); got > 200*time.Millisecond {
		t.Errorf("a pause of 1 s right after a change counts as %s", got)
	}
	pass(upheaval, true)
	pass(time.Second, false)
	pass(time.Second, true)
	if got := longest(); got < time.Second {
		t.Errorf("a pause of 1 s counts as %s", got)
	}
}
