package raftfsm

import (
	"time"
)

const (
	// pauseWarmup is how long a host must be observed before its longest pause is used for failure detection.
	pauseWarmup = 10 * time.Second
	// pauseWindow is the minimum time for which failure detection remembers that a host was briefly unresponsive.
	pauseWindow = 5 * time.Minute
	// pauseIgnorePeriod is how long pauses are ignored after a change of primary. They are not typical then,
	// because servers start, attach and catch up.
	pauseIgnorePeriod = 10 * time.Second
)

// pauseTracker remembers the longest time for which a host has recently been unresponsive.
type pauseTracker struct {
	since        time.Duration // when the newer of the two windows began
	newer, older time.Duration // the longest pause in each window
	known        time.Duration // when the first pause was recorded
}

func (p *pauseTracker) record(now, pause time.Duration) {
	if p.known == 0 {
		p.known = now
	}
	if now-p.since > pauseWindow {
		p.since = now
		p.older = p.newer
		p.newer = 0
	}
	p.newer = max(p.newer, pause)
}

// longest returns the longest recent pause, or 0 if the host has been observed for less than pauseWarmup.
func (p *pauseTracker) longest(now time.Duration) time.Duration {
	if p.known == 0 || now-p.known < pauseWarmup {
		return 0
	}
	return max(p.newer, p.older)
}

// recordPauses records how long the agent and its replication source were silent before this report. A
// silence of dead_after or more was an outage, not the pause of a busy host, and is ignored.
func (obs *Observations) recordPauses(n *observedNode, before, r *Report) {
	pause := max(n.paused, obs.clock-n.lastSeen())
	n.paused = 0
	phaseJustChanged := obs.phaseSince > 0 && obs.clock-obs.phaseSince < pauseIgnorePeriod
	if before == nil || before.Run != r.Run || phaseJustChanged {
		return
	}
	if pause < obs.deadAfter {
		n.pauses.record(obs.clock, pause)
	}
	was, is := before.Replica, r.Replica
	stayedConnected := was != nil && is != nil && was.IORunning && is.IORunning && was.SourceUUID == is.SourceUUID
	if !stayedConnected || was.Silence >= obs.deadAfter {
		return
	}
	if is.Silence < was.Silence { // the silence has ended
		n.source.record(obs.clock, was.Silence)
	}
}
