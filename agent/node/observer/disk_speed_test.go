package observer

import (
	"testing"
	"time"

	"ha/raftfsm"
)

func TestDiskSpeed(t *testing.T) {
	var d diskSpeed
	now := time.Hour
	probe := func(times int, took time.Duration) (r raftfsm.Report) {
		for range times {
			now += ProbeEvery
			d.add(now, took)
		}
		d.fill(&r)
		return r
	}
	if r := probe(30, time.Millisecond); r.DiskSync != time.Millisecond || d.suspect() {
		t.Errorf("a fast disk: %v", r.DiskSync)
	}
	if r := probe(2, time.Second); r.DiskSlowFor > 0 || !d.suspect() {
		t.Errorf("a burst counts as slow for %v", r.DiskSlowFor)
	}
	if r := probe(30, 100*time.Millisecond); r.DiskSync != 100*time.Millisecond || r.DiskSlowFor < 15*time.Second {
		t.Errorf("a slow disk: %v for %v", r.DiskSync, r.DiskSlowFor)
	}
	if r := probe(20, time.Millisecond); r.DiskSlowFor > 0 {
		t.Errorf("a disk that has recovered is slow for %v", r.DiskSlowFor)
	}
}
