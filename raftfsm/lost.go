package raftfsm

import "time"

// A host that has lost its power, or is frozen, says nothing; and so does one that is busy, for a
// moment. Two signs have to agree that it is lost: its agent's reports do not come, and no replica that
// is heard of has anything from its mysqld. They are waited for twice as long as the longest pause that
// this host has made of late, and never longer than dead_after.
const (
	// lostLeast is the shortest wait: a report and a source's heartbeat that are lost are sent again in it.
	lostLeast = 450 * time.Millisecond
	// lostLook is how often is looked while only a replica's word is missing.
	lostLook = 20 * time.Millisecond
	// pausesKnown is how long a host is watched before its pauses are known.
	pausesKnown = 10 * time.Second
	// pausesLast is for how long at least a pause is remembered.
	pausesLast = 5 * time.Minute
	// upheaval is how long after a change of the primary pauses say nothing of later ones: servers
	// start, attach and catch up.
	upheaval = 10 * time.Second
)

// pauses remembers the longest of late.
type pauses struct {
	since        time.Duration // when the newer of the two spans began
	newer, older time.Duration // the longest in each
	known        time.Duration // since when there is something to compare
}

func (p *pauses) note(now, pause time.Duration) {
	if p.known == 0 {
		p.known = now
	}
	if now-p.since > pausesLast {
		p.since, p.older, p.newer = now, p.newer, 0
	}
	p.newer = max(p.newer, pause)
}

// longest is 0 until enough is known.
func (p *pauses) longest(now time.Duration) time.Duration {
	if p.known == 0 || now-p.known < pausesKnown {
		return 0
	}
	return max(p.newer, p.older)
}

// notePauses notes how long the agent, and the source it follows, said nothing before this report.
// Whoever was silent for dead_after was lost, which is not how a busy host behaves.
func (b *Observations) notePauses(n *seenNode, before, r *Report) {
	pause := max(n.paused, b.clock-n.heard())
	n.paused = 0
	if before == nil || before.Run != r.Run || b.phaseSince > 0 && b.clock-b.phaseSince < upheaval {
		return
	}
	if pause < b.deadAfter {
		n.pauses.note(b.clock, pause)
	}
	was, is := before.Replica, r.Replica
	if was == nil || is == nil || !was.IORunning || !is.IORunning || was.SourceUUID != is.SourceUUID || was.Silence >= b.deadAfter {
		return
	}
	if is.Silence < was.Silence { // it has ended
		n.source.note(b.clock, was.Silence)
	}
}

// lostAfter is for how long both signs have to last.
func (d *decider) lostAfter(p *NodeView) time.Duration {
	if p.Pause == 0 {
		return d.s.Policy.DeadAfter
	}
	longest := p.Pause
	for _, a := range d.s.Ackers {
		longest = max(longest, d.v.Node(a.Node).SourcePause)
	}
	return min(max(2*longest, lostLeast), d.s.Policy.DeadAfter)
}

// lost says that the primary's host has gone, as far as anybody can tell who would close its epoch.
func (d *decider) lost(p *NodeView) bool {
	after := d.lostAfter(p)
	if p.Report == nil || p.Age <= after/2 || !d.closable() {
		return false
	}
	if wait := after - p.Age; wait > 0 {
		d.recheck(wait)
		return false
	}
	silent, heard := d.silence()
	if heard && silent > after/2 && silent < after { // its next report says more
		d.recheck(max(after-silent, lostLook))
	}
	return !heard || silent >= after
}
