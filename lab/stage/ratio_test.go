package stage

import (
	"testing"
	"time"
)

func TestCompare(t *testing.T) {
	steady := []time.Duration{99, 100, 100, 100, 100, 100, 100, 100, 101, 500}
	wild := []time.Duration{50, 60, 70, 80, 90, 110, 120, 130, 140, 150}
	for _, tt := range []struct {
		name          string
		a, b          []time.Duration
		is, low, high float64 // low: at least; high: at most
	}{
		{"the same", steady, steady, 1, .98, 1.02},
		{"one is slower for sure", []time.Duration{119, 120, 120, 120, 121}, steady, 1.2, 1.17, 1.23},
		{"one that differs each time", wild, steady, .9, .5, 1.5},
	} {
		r := Compare(tt.a, tt.b)
		if r.Is != tt.is || r.Low < tt.low || r.High > tt.high || r.Low > r.Is || r.High < r.Is {
			t.Errorf("%s: %s", tt.name, r)
		}
	}
	if r := Compare(wild, steady); r.High-r.Low < .2 {
		t.Errorf("what differs each time is taken for certain: %s", r)
	}
	if r := Compare(nil, steady); r != (Ratio{}) {
		t.Errorf("nothing was measured: %s", r)
	}
}

func TestVerdict(t *testing.T) {
	if err := (Ratio{Is: 1.1, Low: .99, High: 1.2}).AtMost(1, "it"); err != nil {
		t.Errorf("chance is not allowed for: %v", err)
	}
	if (Ratio{Is: 1.1, Low: 1.01, High: 1.2}).AtMost(1, "it") == nil {
		t.Error("what is slower for sure is taken for chance")
	}
	uneven := make([]time.Duration, 20)
	for i := range uneven {
		uneven[i] = 100
	}
	uneven[0] = 1000
	if err := Steady(uneven, 1.2); err != nil {
		t.Errorf("one of twenty may be slow: %v", err)
	}
	uneven[1] = 121
	if Steady(uneven, 1.2) == nil {
		t.Error("two of twenty are slow, and that is steady")
	}
	if err := Steady(uneven[:10], 1.2); err != nil {
		t.Errorf("ten have no p95: %v", err)
	}
}
