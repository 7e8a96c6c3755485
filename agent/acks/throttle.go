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
	// throttleFrom is the fraction of max_takeover that the backlog must reach before acknowledgements are delayed.
	throttleFrom = 0.25
	// maxPause is the longest delay of an acknowledgement.
	maxPause = time.Second
	// blockedAfter is how long the applier may go without finishing a transaction before it counts as blocked.
	blockedAfter = 2 * time.Second
	// shownPause is the shortest delay of acknowledgements that is reported as a problem.
	shownPause = 5 * time.Millisecond
	// yieldFor is how long the agent delays its acknowledgements to let mysqld catch up.
	yieldFor = 2 * time.Second
)

// throttle delays acknowledgements when mysqld applies more slowly than its agent receives, to limit the
// takeover time. It adds no delay while the applier is blocked by a long statement or a lock, since
// fewer writes would not help.
type throttle struct {
	mu       sync.Mutex
	began    time.Time
	meter    raftfsm.ApplyMeter
	executed uint64
	moved    time.Time // when the applier last finished a transaction or was idle
	pause    time.Duration
	yields   time.Time // until this time, acknowledgements are delayed so that mysqld can catch up
}

func (p *throttle) delay() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Now().Before(p.yields) {
		return yieldPause
	}
	return p.pause
}

// yield delays acknowledgements for yieldFor, which slows the primary's commits while mysqld catches up.
func (p *throttle) yield(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.yields = now.Add(yieldFor)
}

// release stops delaying acknowledgements.
func (p *throttle) release() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pause, p.yields = 0, time.Time{}
}

// observe records the applier's progress. most is the takeover limit, or 0 if delaying cannot help.
// Time during which the applier is stopped or blocked does not count toward its speed.
func (p *throttle) observe(now time.Time, executed, backlog uint64, runs bool, most time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.began.IsZero() {
		p.began, p.moved = now, now
	}
	if executed != p.executed || backlog == 0 {
		p.executed, p.moved = executed, now
	}
	moves := runs && now.Sub(p.moved) < blockedAfter
	p.meter.Update(now.Sub(p.began), executed, backlog, moves)
	p.pause = 0
	if most == 0 || !moves || backlog < raftfsm.NegligibleBacklog || p.meter.Rate == 0 {
		return
	}
	if late := float64(backlog)/p.meter.Rate/most.Seconds() - throttleFrom; late > 0 {
		part := min(1, late/(1-throttleFrom))
		p.pause = time.Duration(part * part * float64(maxPause))
	}
}

// report adds a problem if writers are being slowed down for the applier.
func (p *throttle) report(st *mysqlctl.Status) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pause >= shownPause {
		st.Problems = append(st.Problems, mysqlctl.Problem{Code: coded.CodeThrottled, Text: fmt.Sprintf(
			"acknowledgements are delayed by %s to keep a takeover within max_takeover: the replica applies %.0f transactions a second and has a backlog of %d",
			p.pause.Round(time.Millisecond), p.meter.Rate, p.meter.Backlog)})
	}
}
