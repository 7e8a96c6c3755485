package raftfsm

import (
	"slices"
	"time"
)

// coolDown returns how much longer a failover must wait because the primary was promoted only recently. It
// returns 0 if this coordinator was elected after that promotion.
//
// The number of failovers per hour is not capped: the state has no clock, so only one coordinator would know the count.
func (d failoverPlanner) coolDown() time.Duration {
	if len(d.s.History) < 2 || d.v.PhaseAge >= d.v.Leading {
		return 0
	}
	return d.s.Policy.CoolDown - d.v.PhaseAge
}

// detectFailure returns why the primary has to be replaced, or the zero reason. If dead is true, the primary
// no longer serves clients and will not recover.
func (d failoverPlanner) detectFailure(p *NodeView) (why reason, dead bool) {
	name := d.name(d.s.Primary)
	r := p.Report
	if d.primaryLost(p) {
		return unreachable(name), p.Age > 2*d.s.Policy.DeadAfter
	}
	if r != nil && d.fresh(p) {
		switch {
		case r.Mysqld == MysqldDown && r.Token.Epoch == d.s.Epoch:
			return mysqldDied(name, false, reportsUnacked(r)), true
		case d.hangs(p):
			return mysqldHangs(name, false), false
		case r.Mysqld == MysqldRunning && r.SuperReadOnly && !r.Stale && r.Token.Epoch == d.s.Epoch && d.v.PhaseAge > d.s.Policy.DeadAfter:
			return fenced(name), true
		}
		return d.diskFailure(p), false
	}
	if p.Age <= d.s.Policy.DeadAfter {
		return reason{}, false
	}
	switch hears := d.ackersHearPrimary(d.s.Policy.DeadAfter); {
	case !d.closable():
		d.explain("%s is not reporting, and its epoch cannot be closed: start %s", name, d.neededToClose(d.liveAckers()))
		return reason{}, false
	case !hears: // no acker receives from the primary, so it cannot complete commits
		return unreachable(name), p.Age > 2*d.s.Policy.DeadAfter
	case p.Age > d.s.Policy.Lease+FenceSlack:
		return leaseExpired(name), true // the primary's agent has made mysqld read-only by now, or is dead
	}
	d.explain("the agent of %s is not reporting, but replicas still receive from its mysqld", name)
	d.recheck(retryStep)
	return reason{}, false
}

// A host that has lost power or is frozen is silent, but so is a busy host for a moment. It counts as lost
// only if two signals agree: its agent's reports have stopped, and no live replica receives anything from its
// mysqld. Both must last twice as long as the host's longest recent pause, but never longer than dead_after.
const (
	// minLostAfter is the shortest silence after which the primary's host can count as lost. It leaves time to
	// repeat a lost report and a lost replication heartbeat.
	minLostAfter = 450 * time.Millisecond
	// lostPollInterval is how often to check again while waiting for a replica to confirm that the primary is silent.
	lostPollInterval = 20 * time.Millisecond
)

// lostAfter returns how long the primary must be silent, to both the coordinator and its replicas, to count
// as lost.
func (d *facts) lostAfter(p *NodeView) time.Duration {
	if p.Pause == 0 {
		return d.s.Policy.DeadAfter
	}
	longest := p.Pause
	for _, a := range d.s.Ackers {
		longest = max(longest, d.v.Node(a.Node).SourcePause)
	}
	return min(max(2*longest, minLostAfter), d.s.Policy.DeadAfter)
}

// primaryLost reports whether the primary's host is gone: neither the coordinator nor any live acker has
// received anything from it for too long.
func (d *facts) primaryLost(p *NodeView) bool {
	after := d.lostAfter(p)
	if p.Report == nil || p.Age <= after/2 || !d.closable() {
		return false
	}
	if wait := after - p.Age; wait > 0 {
		d.recheck(wait)
		return false
	}
	silent, heard := d.primarySilence()
	if heard && silent > after/2 && silent < after { // the replica's next report will show whether the primary is still silent
		d.recheck(max(after-silent, lostPollInterval))
	}
	return !heard || silent >= after
}

// ackersHearPrimary reports whether any acker has received something from the primary within the given time.
func (d *facts) ackersHearPrimary(within time.Duration) bool {
	silent, heard := d.primarySilence()
	return heard && silent < within
}

// primarySilence returns the time since any live acker last received something from the primary. The second
// result is false if no live acker is connected to the primary.
func (d *facts) primarySilence() (shortest time.Duration, heard bool) {
	for _, a := range d.s.Ackers {
		n := d.v.Node(a.Node)
		if !d.fresh(n) {
			continue
		}
		r := n.Report.Replica
		connected := r != nil && r.IORunning && r.SourceUUID == d.s.PrimaryUUID
		if connected && (!heard || r.Silence < shortest) {
			shortest, heard = r.Silence, true
		}
	}
	return d.v.paced(shortest), heard
}

// closable reports whether enough ackers are alive for a failover without the old primary's help.
func (d *facts) closable() bool { return closedBy(d.s, d.liveAckers()) }

// liveAckers returns the ackers whose agents have reported recently.
func (d *facts) liveAckers() []NodeID {
	return slices.DeleteFunc(d.s.AckerIDs(), func(id NodeID) bool { return !d.fresh(d.v.Node(id)) })
}
