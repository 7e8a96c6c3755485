// This file counts the ackers that are really connected and acknowledging.

package raftfsm

import (
	"slices"
)

// attached returns the ackers that acknowledge, or did until less than acks_short ago.
func (d *facts) attached() []Acker {
	var out []Acker
	for _, a := range d.s.Ackers {
		if d.v.Node(a.Node).Detached < d.s.Policy.AcksShort {
			out = append(out, a)
		}
	}
	return out
}

// Acknowledges reports whether a member acknowledges commits now: it is in the ack set, the primary lists it as a
// semi-sync replica, and its own report agrees. The primary keeps listing a replica whose host has died. So while
// commits are waiting, a member does not count if its agent has stopped reporting, or if it receives nothing (its disk
// is full, or the network is down).
func Acknowledges(s *State, v *View, id NodeID) bool {
	a, acker := s.Acker(id)
	p := v.Node(s.Primary).Report
	if !acker || p == nil || !slices.Contains(p.Attached, a.ServerUUID) {
		return false
	}
	n, short := v.Node(id), v.paced(p.WaitingFor) >= s.Policy.AcksShort
	if n.Live(s) {
		r := n.Report.Replica
		// If mysqld is hung, the report contains an outdated replication status.
		connected := n.Report.Mysqld == MysqldRunning && r != nil && r.IORunning && r.Ack && r.SourceUUID == s.PrimaryUUID
		return connected && (!short || v.paced(r.Silence) < s.Policy.DeadAfter)
	}
	return !short
}

// acknowledging returns the ackers that acknowledge now. Use it instead of attached before taking an acker away from
// the primary: during a removal or a switchover, new ackers are not ordered to turn semi-sync on, so they cannot fill in.
func (d *facts) acknowledging() []Acker {
	return slices.DeleteFunc(slices.Clone(d.s.Ackers), func(a Acker) bool { return !Acknowledges(d.s, d.v, a.Node) })
}

// healthyAckers returns the attached ackers, except those that will have to leave the ack set for a rebuild.
func (d ackPlanner) healthyAckers(p *NodeView) []Acker {
	return slices.DeleteFunc(d.attached(), func(a Acker) bool {
		n := d.v.Node(a.Node)
		return n.Report != nil && d.needsRebuild(p, n)
	})
}

// attachedExcept counts the attached ackers other than id, which is about to leave.
func (d *facts) attachedExcept(id NodeID) int { return d.countRemaining(d.attached(), id) }

// acknowledgingExcept counts the ackers other than id that commits can rely on right now.
func (d *facts) acknowledgingExcept(id NodeID) int { return d.countRemaining(d.acknowledging(), id) }

// countRemaining counts the ackers other than the one that is leaving. Ackers that have been silent for
// longer than a lease do not count.
func (d *facts) countRemaining(ackers []Acker, leaves NodeID) int {
	return len(slices.DeleteFunc(ackers, func(a Acker) bool {
		return a.Node == leaves || d.v.Node(a.Node).Age > d.s.Policy.Lease
	}))
}

// isReceiving reports whether an acker receives what the primary sends. An acker with a stalled disk stays
// connected but receives nothing, and would block commits.
func (d ackPlanner) isReceiving(id NodeID) bool {
	n := d.v.Node(id)
	return n.Report == nil || n.Report.Replica == nil || d.v.paced(n.Report.Replica.Silence) < d.s.Policy.DeadAfter
}
