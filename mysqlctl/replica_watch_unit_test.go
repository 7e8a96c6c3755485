package mysqlctl

import (
	"testing"
	"time"

	"ha/mysqlctl/flavor"
)

// A connected but silent source gets a longer timeout at the next connection, until it sends again.
func TestAttachTimeouts(t *testing.T) {
	var a attaching
	now := time.Unix(1000, 0)
	look := func(after time.Duration, state string, silence time.Duration) int {
		now = now.Add(after)
		next, change := a.observe(&ReplicaStatus{SourceHost: "a", SourcePort: 3306, IOState: state, HeartbeatAge: silence}, now)
		if change {
			a.record(next)
		}
		return attachTimeouts[next]
	}
	for i, step := range []struct {
		after   time.Duration
		state   string
		silence time.Duration
		want    int
	}{
		{0, "Connecting", -1, 4},
		{time.Second, "Yes", -1, 4},
		{time.Second, "Yes", -1, 4},
		{2 * time.Second, "Yes", -1, 61}, // it looks through its logs
		{time.Second, "Connecting", -1, 61},
		{time.Second, "Yes", -1, 61},
		{3 * time.Second, "Yes", -1, 601},
		{30 * time.Second, "Yes", time.Millisecond, 4}, // it sends
		{time.Second, "Yes", time.Millisecond, 4},
		{3 * time.Second, "Yes", 3 * time.Second, 4}, // it is dead
		{time.Second, "Connecting", 4 * time.Second, 4},
		{time.Minute, "Connecting", time.Minute, 4},
	} {
		if got := look(step.after, step.state, step.silence); got != step.want {
			t.Errorf("step %d: %d s, want %d", i, got, step.want)
		}
	}
	a = attaching{serverValue: -1}
	for range 3 {
		now = now.Add(3 * time.Second)
		if _, change := a.observe(&ReplicaStatus{IOState: "Yes", HeartbeatAge: -1}, now); change {
			t.Error("a server that is not ha's is changed")
		}
	}
}

// Arriving bytes count as progress, and so does the time to write them.
func TestBytesOfALargeEvent(t *testing.T) {
	var a largeEvent
	now, bytes, silence, writing := time.Unix(1000, 0), uint64(5000), time.Duration(0), false
	look := func(gtid string, more uint64) time.Duration {
		now, bytes, silence = now.Add(200*time.Millisecond), bytes+more, silence+200*time.Millisecond
		r := &ReplicaStatus{IOState: "Yes", QueueingGTID: gtid, HeartbeatAge: silence}
		a.observe(r, flavor.Progress{Event: r.QueueingGTID, Writing: writing}, now, func(string, int) uint64 { return bytes })
		return r.HeartbeatAge
	}
	for range 3 {
		look("u:1", 0)
	}
	if got := look("u:1", 0); got != silence {
		t.Errorf("nothing has come for %s, but HeartbeatAge is %s", silence, got)
	}
	for range 20 {
		if got := look("u:1", 5<<20); got != 0 {
			t.Errorf("%s of silence while it comes", got)
		}
	}
	for range 5 {
		look("u:1", 0)
	}
	if got := look("u:1", 0); got < time.Second {
		t.Errorf("its source is dead, but HeartbeatAge is %s", got)
	}
	look("u:1", 1)
	writing = true
	for range 20 { // 100 MB are written within 5 s
		if got := look("u:1", 0); got != 0 {
			t.Errorf("%s of silence while it is written", got)
		}
	}
	for range 10 {
		look("u:1", 0)
	}
	if got := look("u:1", 0); got < 5*time.Second {
		t.Errorf("its disk hangs, but HeartbeatAge is %s", got)
	}
	if got := look("u:2", 0); got != silence {
		t.Errorf("another transaction: %s, want %s", got, silence)
	}
}
