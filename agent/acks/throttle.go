// This file delays acknowledgements to keep the applier's backlog within max_takeover.

package acks

import (
	"cmp"
	"fmt"
	"sync"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/raftfsm"
)

const (
	// switchoverBacklog is the target for the backlog before a switchover, whose pause includes it.
	switchoverBacklog = 100 * time.Millisecond

	// These are the fractions of the applier's speed that clients keep while its backlog is too large.
	overloadShare   = 0.25
	blockedShare    = 0.75 // the backlog is from one long statement, and may take minutes
	switchoverShare = 0.1

	// maxCredit is how much unused time commits may make up for, so that jitter alone causes no delay.
	maxCredit = 50 * time.Millisecond
	// maxPause is the longest delay of an acknowledgement.
	maxPause = time.Second
	// pauseStep is how often a delay checks whether it is still wanted.
	pauseStep = 20 * time.Millisecond
	// shownPause is the shortest delay of acknowledgements that is reported as a problem.
	shownPause = 5 * time.Millisecond
	// shownAfter is how long such delays must recur before they are reported, and be absent before the report ends.
	shownAfter = 3 * time.Second
	// yieldFor is how long the agent delays its acknowledgements to let mysqld catch up.
	yieldFor = 2 * time.Second
)

// throttle slows the primary's commits when the replica's applier falls behind, so that the takeover time stays short.
// It spaces the acknowledgements evenly, at a rate that falls with the backlog and equals the applier's at the target.
// It adds no delay while the applier is blocked by a long statement or a lock, because fewer writes would not help then.
type throttle struct {
	mu         sync.Mutex
	meter      speedMeter
	wasBlocked bool // the backlog has been above the target since the applier was blocked

	speed    float64       // the transactions that the applier finishes in a second; 0 while nothing is delayed
	target   time.Duration // the backlog at which clients get that speed
	minShare float64
	longest  time.Duration // the limit of one delay
	drained  time.Time     // when the applier will have finished what has been received
	lastAck  time.Time

	pause               time.Duration // the last noticeable delay
	slowFrom, slowUntil time.Time     // the first and the last of a series of those
	yields              time.Time     // until this time, acknowledgements are delayed so that mysqld can catch up
}

// pace delays the acknowledgement of so many more transactions. The delay ends early when the primary begins to change,
// because a seal waits for the last commits, and a promotion for the first.
func (s *Server) pace(done <-chan struct{}, transactions int) {
	now := time.Now()
	due := now.Add(s.throttle.delay(now, transactions))
	for time.Now().Before(due) && !s.cfg.PrimaryChanges() {
		select {
		case <-done:
			return
		case <-time.After(min(time.Until(due), pauseStep)):
		}
	}
}

// delay returns how long to delay the acknowledgement of so many more transactions.
func (p *throttle) delay(now time.Time, transactions int) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now.Before(p.yields) {
		return yieldPause
	}
	if p.speed == 0 || transactions == 0 {
		return 0
	}
	work := seconds(float64(transactions) / p.speed)
	p.drained = latest(p.drained, now).Add(work)
	room := p.target.Seconds() / p.drained.Sub(now).Seconds()
	share := max(room*room*room, p.minShare) // the power keeps the rate high until the target is near

	due := latest(p.lastAck, now.Add(-maxCredit)).Add(seconds(work.Seconds() / share))
	pause := min(due.Sub(now), p.usefulPause(work), p.longest, maxPause)
	p.lastAck = now.Add(pause)
	if pause >= shownPause {
		p.pause = pause
		p.slowUntil = p.lastAck
	}
	return max(pause, 0)
}

// usefulPause limits the delay of a group of commits, which the applier needs the time work for. All clients may be
// waiting for that group, so a delay is itself a stall, and must be short beside the backlog that it removes.
func (p *throttle) usefulPause(work time.Duration) time.Duration {
	backlog := seconds(float64(p.meter.backlog) / p.speed)
	excess := backlog - p.target
	toGain := min(2*work, excess) // with less, large groups would arrive faster than they are applied
	return max(p.target, toGain, backlog/4)
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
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
	p.speed = 0
	p.yields = time.Time{}
	p.slowFrom = p.slowUntil
}

// observe measures the applier's speed and its backlog.
func (p *throttle) observe(now time.Time, executed, backlog uint64, runs bool, limit raftfsm.Throttle) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now.Sub(p.slowUntil) > shownAfter {
		p.slowFrom = now
	}
	blocked := p.meter.update(now, executed, backlog, runs)
	p.wasBlocked = p.wasBlocked || blocked
	switch measured := p.meter.speed(); {
	case limit.Lag == 0 || blocked:
		p.speed = 0
	case limit.Switchover && p.speed > 0: // an applier that has caught up must stay so until the seal
		p.speed = cmp.Or(measured, p.speed)
		p.longest = max(p.longest, p.meter.trustedPause())
	default:
		p.speed, p.longest = measured, p.meter.trustedPause()
	}
	if p.speed == 0 {
		p.wasBlocked = p.wasBlocked && backlog > 0
		return
	}
	takeover := seconds(float64(backlog) / p.speed)
	p.drained = now.Add(takeover)
	p.target = limit.Lag
	p.wasBlocked = p.wasBlocked && takeover > p.target
	switch {
	case limit.Switchover:
		p.target = switchoverBacklog
		p.minShare = switchoverShare
	case p.wasBlocked:
		p.minShare = blockedShare
	default:
		p.minShare = overloadShare
	}
}

// report adds a problem to st if acknowledgements are noticeably delayed so that the applier can keep up.
func (p *throttle) report(st *mysqlctl.Status) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.slowUntil.Sub(p.slowFrom) >= shownAfter {
		st.Problems = append(st.Problems, mysqlctl.Problem{Code: coded.CodeThrottled, Text: fmt.Sprintf(
			"acknowledgements are delayed by %s to slow down writes, so that this replica can become the primary within max_takeover: "+
				"the replica applies %.0f transactions a second and has a backlog of %d",
			p.pause.Round(time.Millisecond), p.meter.speed(), p.meter.backlog)})
	}
}
