package main

import (
	"slices"
	"testing"
	"time"
)

func TestJudge(t *testing.T) {
	gaps := func(ms ...int) (out []time.Duration) {
		for _, one := range ms {
			out = append(out, time.Duration(one)*time.Millisecond)
		}
		return out
	}
	for _, tt := range []struct {
		name       string
		gaps, bare []time.Duration
		ok         bool
	}{
		{"as promised", gaps(100, 110, 110), gaps(110, 115, 120), true},
		{"on a slow day", gaps(1000, 1100, 1100), gaps(1100, 1150, 1200), true},
		{"slower than the script", gaps(170, 170, 170), gaps(100, 105, 110), false},
		{"slower by chance", gaps(90, 115, 120), gaps(80, 110, 140), true},
		{"nothing to compare with", gaps(170, 170, 170), nil, true},
		{"late at times", append(gaps(200, 200), gaps(slices.Repeat([]int{100}, 18)...)...), gaps(110, 115, 120), false},
	} {
		if err := judge(tt.gaps, tt.bare); (err == nil) != tt.ok {
			t.Errorf("%s: %v", tt.name, err)
		}
	}
}
