package raftfsm

import (
	"testing"
	"time"
)

// Pauses are unknown at first, and the longest one is remembered for some minutes.
func TestLongestPauseIsRemembered(t *testing.T) {
	var p pauseTracker
	now := time.Second
	pass := func(d time.Duration) {
		for end := now + d; now < end; now += 200 * time.Millisecond {
			p.record(now, 200*time.Millisecond)
		}
	}
	pass(pauseWarmup / 2)
	if p.longest(now) != 0 {
		t.Errorf("after %s the longest pause is %s", pauseWarmup/2, p.longest(now))
	}
	pass(pauseWarmup)
	p.record(now, time.Second)
	pass(pauseWindow)
	if p.longest(now) != time.Second {
		t.Errorf("after %s the longest is %s", pauseWindow, p.longest(now))
	}
	pass(pauseWindow + time.Second)
	if p.longest(now) != 200*time.Millisecond {
		t.Errorf("after two windows the longest pause is still %s", p.longest(now))
	}
}

// An outage does not slow down the detection of the next one. Neither the host's own silence, nor that seen
// by its replicas, nor the pauses during a change of primary count as normal pauses.
func TestOutageIsNotCountedAsPause(t *testing.T) {
	s := observedState()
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
	pass(2*pauseWarmup, true)
	pass(3*time.Second, false)
	pass(time.Second, true)
	if got := longest(); got > 200*time.Millisecond {
		t.Errorf("after it was lost for 3 s, its longest pause is %s", got)
	}
	s.PhaseIndex++
	pass(time.Second, true)
	pass(time.Second, false)
	pass(time.Second, true)
	if got := longest(); got > 200*time.Millisecond {
		t.Errorf("a pause of 1 s right after a change counts as %s", got)
	}
	pass(pauseIgnorePeriod, true)
	pass(time.Second, false)
	pass(time.Second, true)
	if got := longest(); got < time.Second {
		t.Errorf("a pause of 1 s counts as %s", got)
	}
}
