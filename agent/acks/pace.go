package acks

import (
	"sync"
	"time"

	"ha/raftfsm"
)

const (
	// easeFrom is the part of the longest takeover from which on acknowledgements come later.
	easeFrom = 0.25
	// mostPause is for how long one is held back at the longest.
	mostPause = time.Second
	// fewBehind transactions to apply are no backlog.
	fewBehind = 50
)

// pace holds acknowledgements back when mysqld applies less than its agent receives: else a takeover
// would take ever longer. A commit returns with the first acknowledgement, so writers are slowed down
// only where no replica is near.
type pace struct {
	mu    sync.Mutex
	began time.Time
	meter raftfsm.ApplyMeter
	pause time.Duration
}

func (p *pace) now() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.pause
}

// look takes in how far the applier is. The time in which it does not run says nothing of its speed: that of
// a former primary begins more than a second after the receiver.
func (p *pace) look(now time.Time, executed, backlog uint64, runs bool, most time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.began.IsZero() {
		p.began = now
	}
	p.meter.Look(now.Sub(p.began), executed, backlog, runs)
	p.pause = 0
	if backlog < fewBehind || p.meter.Rate == 0 { // nothing is known of the applier yet
		return
	}
	if late := p.meter.Drain().Seconds()/most.Seconds() - easeFrom; late > 0 {
		part := min(1, late/(1-easeFrom))
		p.pause = time.Duration(part * part * float64(mostPause))
	}
}
