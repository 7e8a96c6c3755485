package acks

import (
	"testing"
	"time"
)

func TestSlow(t *testing.T) {
	var s Slow
	now := time.Now()
	for i, step := range []struct {
		after, sync time.Duration
		want        bool
	}{
		{0, 0, false}, // nothing is known
		{0, 500 * time.Microsecond, false},
		{0, time.Millisecond, true},
		{time.Minute, 100 * time.Microsecond, true}, // it was decided a moment ago
		{10 * time.Minute, 500 * time.Microsecond, true},
		{0, 300 * time.Microsecond, false},
		{time.Minute, 5 * time.Millisecond, false},
		{10 * time.Minute, 5 * time.Millisecond, true},
	} {
		now = now.Add(step.after)
		if got := s.Observe(now, step.sync); got != step.want {
			t.Errorf("step %d: syncs of %s are slow: %v, want %v", i, step.sync, got, step.want)
		}
	}
}
