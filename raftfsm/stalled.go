package raftfsm

import (
	"slices"
	"time"
)

// stalled says that commits have waited for ack_stalled though their ackers are attached.
// The time counts from when an acker last took in a part of a long transaction: one that
// is at it acknowledges when it has all of it, and those behind it wait until then.
func (d *decider) stalled() bool {
	p := d.v.Node(d.s.Primary).Report
	if p == nil || p.Waiting == 0 {
		return false
	}
	waits := p.WaitingFor
	var since []time.Duration
	for _, a := range d.attached() {
		if n := d.v.Node(a.Node); n.Report != nil && n.Report.Replica != nil && n.Report.Replica.Progress > 0 {
			since = append(since, n.Report.Replica.Progress+n.Said)
		}
	}
	if slices.Sort(since); len(since) >= d.s.K {
		waits = min(waits, since[d.s.K-1])
	}
	return waits >= d.s.Policy.AckStalled
}
