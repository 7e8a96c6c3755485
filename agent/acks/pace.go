package acks

import (
	"fmt"
	"sync"
	"time"

	"ha/coded"
	"ha/mysqlctl"
	"ha/raftfsm"
)

const (
	// easeFrom is the part of the longest takeover from which on acknowledgements come later.
	easeFrom = 0.25
	// mostPause is for how long one is held back at the longest.
	mostPause = time.Second
	// standsAfter is how long an applier may finish no transaction and still count as moving.
	standsAfter = 2 * time.Second
	// shownPause is the shortest pause that is reported.
	shownPause = 5 * time.Millisecond
	// yieldFor is how long a call of yield lasts.
	yieldFor = 2 * time.Second
)

// pace holds acknowledgements back when mysqld applies less than its agent receives: else a takeover
// would take ever longer. It does not while the applier stands at a long statement or a lock, since
// fewer writes would not end that any sooner.
type pace struct {
	mu       sync.Mutex
	began    time.Time
	meter    raftfsm.ApplyMeter
	executed uint64
	moved    time.Time // when the applier last finished a transaction, or had none
	pause    time.Duration
	yields   time.Time // until then mysqld is given time to catch up with the agent
}

func (p *pace) now() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Now().Before(p.yields) {
		return yieldPause
	}
	return p.pause
}

// yield slows writers for a moment, while mysqld takes over from the agent.
func (p *pace) yield(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.yields = now.Add(yieldFor)
}

// release ends every pause.
func (p *pace) release() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pause, p.yields = 0, time.Time{}
}

// look takes in how far the applier is. most is the longest takeover that is allowed; 0 if pausing
// cannot help. The time in which the applier does not run, or stands, says nothing of its speed.
func (p *pace) look(now time.Time, executed, backlog uint64, runs bool, most time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.began.IsZero() {
		p.began, p.moved = now, now
	}
	if executed != p.executed || backlog == 0 {
		p.executed, p.moved = executed, now
	}
	moves := runs && now.Sub(p.moved) < standsAfter
	p.meter.Look(now.Sub(p.began), executed, backlog, moves)
	p.pause = 0
	if most == 0 || !moves || backlog < raftfsm.FewBehind || p.meter.Rate == 0 {
		return
	}
	if late := float64(backlog)/p.meter.Rate/most.Seconds() - easeFrom; late > 0 {
		part := min(1, late/(1-easeFrom))
		p.pause = time.Duration(part * part * float64(mostPause))
	}
}

// tell reports that writers are slowed down for the applier.
func (p *pace) tell(st *mysqlctl.Status) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pause >= shownPause {
		st.Problems = append(st.Problems, mysqlctl.Problem{Code: coded.CodeThrottled, Text: fmt.Sprintf(
			"acknowledgements are held back by %s so that a takeover stays within max_takeover: it applies %.0f transactions a second, and %d wait",
			p.pause.Round(time.Millisecond), p.meter.Rate, p.meter.Backlog)})
	}
}
