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
	throttleFrom = 0.03
	// throttleFull is the fraction at which the delay may reach maxPause.
	throttleFull = 0.5
	// firstPause is the delay with which throttling begins. It doubles with each poll that finds it too short, so that a
	// burst or a wrong estimate of the applier's speed costs clients only milliseconds.
	firstPause = 2 * time.Millisecond
	// maxPause is the longest delay of an acknowledgement.
	maxPause = time.Second
	// blockedAfter is how long the applier may go without finishing a transaction before it counts as blocked.
	blockedAfter = 2 * time.Second
	// shownPause is the shortest delay of acknowledgements that is reported as a problem.
	shownPause = 5 * time.Millisecond
	// shownAfter is how long such delays must recur before they are reported, and be absent before the report ends.
	shownAfter = 3 * time.Second
	// yieldFor is how long the agent delays its acknowledgements to let mysqld catch up.
	yieldFor = 2 * time.Second
)

// throttle slows the primary's commits by delaying acknowledgements when the replica's applier falls behind, so
// that the takeover time stays short. It adds no delay while the applier is blocked by a long statement or a lock,
// because fewer writes would not help then.
type throttle struct {
	mu                  sync.Mutex
	began               time.Time
	meter               raftfsm.ApplyMeter
	executed            uint64
	moved               time.Time // when the applier last finished a transaction or was idle
	pause               time.Duration
	ceiling             time.Duration // the current limit of pause
	slowFrom, slowUntil time.Time     // the first and the last of a series of noticeable delays
	yields              time.Time     // until this time, acknowledgements are delayed so that mysqld can catch up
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
	p.pause, p.ceiling, p.yields, p.slowFrom = 0, 0, time.Time{}, p.slowUntil
}

// observe measures the applier's speed while it is making progress, and computes the delay of acknowledgements.
// most is the limit on the takeover time; 0 turns the delay off.
func (p *throttle) observe(now time.Time, executed, backlog uint64, runs bool, most time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.began.IsZero() {
		p.began, p.moved = now, now
	}
	var latest float64 // the applier's speed since the last poll, which the meter ignores if the applier may have been idle
	if executed > p.executed && now.After(p.moved) {
		latest = float64(executed-p.executed) / now.Sub(p.moved).Seconds()
	}
	shrinks := backlog+(executed-p.executed)/4 < p.meter.Backlog // clients write a quarter less than is applied
	if executed != p.executed || backlog == 0 {
		p.executed, p.moved = executed, now
	}
	moves := runs && now.Sub(p.moved) < blockedAfter
	p.meter.Update(now.Sub(p.began), executed, backlog, moves)
	var needed time.Duration
	if most > 0 && moves && backlog >= raftfsm.NegligibleBacklog && p.meter.Rate > 0 {
		late := float64(backlog)/max(p.meter.Rate, latest)/most.Seconds() - throttleFrom
		needed = time.Duration(min(max(0, late/(throttleFull-throttleFrom)), 1) * float64(maxPause))
	}
	if needed <= p.ceiling {
		p.ceiling = max(needed, p.ceiling*9/10)
	} else if latest > 0 && !shrinks {
		p.ceiling = min(needed, max(2*p.ceiling, firstPause))
	}
	p.pause = min(needed, p.ceiling)
	if now.Sub(p.slowUntil) > shownAfter {
		p.slowFrom = now
	}
	if p.pause >= shownPause {
		p.slowUntil = now
	}
}

// report adds a problem to st if acknowledgements are noticeably delayed so that the applier can keep up.
func (p *throttle) report(st *mysqlctl.Status) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.slowUntil.Sub(p.slowFrom) >= shownAfter {
		st.Problems = append(st.Problems, mysqlctl.Problem{Code: coded.CodeThrottled, Text: fmt.Sprintf(
			"acknowledgements are delayed by up to %s to slow down writes, so that this replica can become the primary within max_takeover: the replica applies %.0f transactions a second and has a backlog of %d",
			p.ceiling.Round(time.Millisecond), p.meter.Rate, p.meter.Backlog)})
	}
}
