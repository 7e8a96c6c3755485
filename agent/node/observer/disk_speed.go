package observer

import (
	"slices"
	"time"

	"ha/raftfsm"
)

// speedWindow is the period whose probes say how fast the disk is. It has at least two, also while mysqld is busy.
const speedWindow = 2*busyProbeEvery + 2*ProbeEvery

// diskSpeed keeps the durations of the recent probes of the disk.
type diskSpeed struct {
	probes    []timedProbe
	usual     time.Duration // the mean without the slowest tenth, because a throttled disk lets some syncs pass at once
	slowSince time.Duration // 0 while that is not slow
}

type timedProbe struct{ ended, took time.Duration }

func (d *diskSpeed) add(ended, took time.Duration) {
	d.probes = slices.DeleteFunc(d.probes, func(p timedProbe) bool { return ended-p.ended > speedWindow })
	d.probes = append(d.probes, timedProbe{ended, took})
	var sorted []time.Duration
	for _, p := range d.probes {
		sorted = append(sorted, p.took)
	}
	slices.Sort(sorted)
	sorted = sorted[:max(len(sorted)*9/10, 1)]
	var total time.Duration
	for _, took := range sorted {
		total += took
	}
	d.usual = total / time.Duration(len(sorted))
	switch {
	case d.usual < raftfsm.SlowSync:
		d.slowSince = 0
	case d.slowSince == 0:
		d.slowSince = ended
	}
}

// suspect reports whether the disk may be slow, so that no probe should be skipped.
func (d *diskSpeed) suspect() bool {
	return slices.ContainsFunc(d.probes, func(p timedProbe) bool { return p.took >= raftfsm.SlowSync })
}

func (d *diskSpeed) fill(r *raftfsm.Report) {
	r.DiskSync = d.usual
	if d.slowSince > 0 {
		r.DiskSlowFor = d.probes[len(d.probes)-1].ended - d.slowSince
	}
}
