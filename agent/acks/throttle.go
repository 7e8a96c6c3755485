// This file delays acknowledgements to keep the applier's backlog within max_takeover.

package acks

import (
	"fmt"
	"sync"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/raftfsm"
)

const (
	// throttleFrom is the fraction of max_takeover above which the time to apply the backlog triggers throttling.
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

// throttle slows the primary's commits by delaying acknowledgements when the replica's applier falls behind, so
// that the takeover time stays short. It adds no delay while the applier is blocked by a long statement or a lock,
// because fewer writes would not help then.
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

// observe measures the applier's speed while it is making progress, and computes the delay of acknowledgements.
// most is the limit on the takeover time; 0 turns the delay off.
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

// report adds a problem to st if acknowledgements are noticeably delayed so that the applier can keep up.
func (p *throttle) report(st *mysqlctl.Status) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pause >= shownPause {
		st.Problems = append(st.Problems, mysqlctl.Problem{Code: coded.CodeThrottled, Text: fmt.Sprintf(
			"acknowledgements are delayed by %s to slow down writes, so that this replica can become the primary within max_takeover: the replica applies %.0f transactions a second and has a backlog of %d",
			p.pause.Round(time.Millisecond), p.meter.Rate, p.meter.Backlog)})
	}
}
