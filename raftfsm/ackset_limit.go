// This file limits the ack set to two members where a commit can wait for only one acknowledgement (MariaDB), and ranks
// ackers and spares.

package raftfsm

import (
	"cmp"
	"slices"
	"strings"
)

// If a commit waits for only one acknowledgement, a failover must seal every acker, so each further acker is one
// more host whose loss can block a failover. The ack set of such a flavor is therefore kept at two members, the
// fewest with which commits continue when one fails. The other replicas are spares: they replicate without
// acknowledging. A spare enters the ack set just before the acker that it replaces leaves.

// limitedAckers is the size of the ack set if a commit waits for only one acknowledgement.
const limitedAckers = 2

// ackSetFull reports whether the ack set has reached the flavor's limit.
func (s *State) ackSetFull() bool { return s.Flavor.OneAck && len(s.Ackers) >= limitedAckers }

// KeepsSpares reports whether healthy replicas may be left out of the ack set, because of the flavor or the zones.
func KeepsSpares(s *State) bool { return s.Flavor.OneAck || WantsTwoZones(s, s.Primary) }

// NoPlaceFor reports whether a member stays outside the ack set even if it is healthy, because the set or the share
// of the primary's zone in it is full.
func (s *State) NoPlaceFor(id NodeID) bool {
	outside := id != s.Primary && !s.IsAcker(id)
	return outside && (s.ackSetFull() || zoneFull(s, id))
}

// Spare reports whether a member is outside the ack set only because that has no place for it.
func Spare(s *State, v *View, id NodeID) bool {
	return s.NoPlaceFor(id) && Fitness(s, v, id, UseAck).Code == ""
}

// drawback ranks the members that compete for a place in the ack set. Lower is better.
type drawback int

const (
	noDrawback    drawback = iota
	remoteInDoubt          // as inDoubt, but the member is in the second zone that the policy asks for
	sameZone               // the loss of the primary's zone would lose the commits that only this member has acknowledged
	inDoubt                // a failover would use the commits that only this member has acknowledged as a last resort
	defective              // a failover could not use the commits that only this member has acknowledged
	failing                // the member is about to leave the ack set
)

// drawbackUnder returns the drawback that a working member has as an acker of the given primary.
func (d *judge) drawbackUnder(primary, id NodeID) drawback {
	p, _ := d.s.Member(primary)
	local := p.Zone != "" && !apart(d.s, primary, id)
	avoided := d.grade(id, UseAck) == avoid
	switch {
	case !d.protectsCommits(id):
		return defective
	case avoided && !local && WantsTwoZones(d.s, primary):
		return remoteInDoubt
	case avoided:
		return inDoubt
	case local:
		return sameZone
	}
	return noDrawback
}

// protectsCommits reports whether a member's data let a failover use the commits that only this member has acknowledged.
func (d *judge) protectsCommits(id NodeID) bool {
	asAcker := d.grade(id, UseAck)
	return asAcker == fit || asAcker == avoid && d.grade(id, UsePromote) != unfit
}

// drawbackOf returns a member's drawback as an acker of the current primary.
func (d ackPlanner) drawbackOf(p *NodeView, id NodeID) drawback {
	r := d.v.Node(id).Report
	lags := r != nil && r.Replica != nil && r.Replica.Lag > d.s.Policy.MaxAckerLag
	if d.broken(p, id) || d.lastToStop(id) || (lags && !d.neededDespiteLag(p, id)) {
		return failing
	}
	return d.drawbackUnder(d.s.Primary, id)
}

// lastToStop reports whether a member's mysqld is shutting down, and that of another acker is too, or is down.
func (d ackPlanner) lastToStop(id NodeID) bool {
	r := d.v.Node(id).Report
	return r != nil && r.Stopping && slices.ContainsFunc(d.s.Ackers, func(a Acker) bool {
		n := d.v.Node(a.Node)
		return a.Node != id && (!d.running(n) || n.Report.Stopping)
	})
}

// broken reports whether a member has to leave the ack set as soon as another one can replace it.
func (d ackPlanner) broken(p *NodeView, id NodeID) bool {
	m, _ := d.s.Member(id)
	n, policy := d.v.Node(id), &d.s.Policy
	absent := n.Detached >= policy.AckerGone || n.Age > policy.Lease
	if m.barredFromAcks() || d.s.RebuildRequested(id) || absent || d.unreliableAcks(id) {
		return true
	}
	r := n.Report
	if r == nil {
		return false
	}
	applierFailed := r.Replica != nil && r.Replica.SQLError != ""
	return d.needsRebuild(p, n) || applierFailed
}

// entrants returns the replicas outside the ack set, in the order in which they are considered for it.
func (d ackPlanner) entrants(p *NodeView) []Member {
	members := slices.DeleteFunc(d.s.LogMembers(), func(m Member) bool {
		return d.s.IsAcker(m.ID) || m.ID == d.s.Primary || m.barredFromAcks()
	})
	if KeepsSpares(d.s) {
		slices.SortStableFunc(members, func(a, b Member) int {
			return cmp.Or(cmp.Compare(d.drawbackOf(p, a.ID), d.drawbackOf(p, b.ID)), compareAsSuccessors(a, b))
		})
	}
	return members
}

// compareAsSuccessors sorts first the member that the operator prefers as the next primary.
func compareAsSuccessors(a, b Member) int {
	return cmp.Or(trueFirst(!a.NoPromote, !b.NoPromote), cmp.Compare(b.Priority, a.Priority), strings.Compare(a.Name, b.Name))
}

// hasPlaceFor reports whether the ack set has a free place for a member, or an acker that is worse than it. If all
// ackers are lost together, as with their zone, a spare does not wait until they count as gone.
func (d ackPlanner) hasPlaceFor(p *NodeView, id NodeID) bool {
	if !d.s.ackSetFull() {
		return true
	}
	allAckersLost := len(d.attached()) == 0 && d.holdsLease(p)
	return allAckersLost || d.countAsGood(p, d.s.Ackers, id) < limitedAckers
}

// displaced reports whether an acker has lost its place, because enough others that are as good acknowledge.
func (d ackPlanner) displaced(p *NodeView, id NodeID) bool {
	silent := func(a Acker) bool { return !d.v.Node(a.Node).Live(d.s) } // the primary goes on listing a host that is lost
	return d.s.ackSetFull() && d.countAsGood(p, slices.DeleteFunc(d.acknowledging(), silent), id) >= limitedAckers
}

// countAsGood counts the ackers other than id whose drawback is no greater than that of id.
func (d ackPlanner) countAsGood(p *NodeView, ackers []Acker, id NodeID) int {
	own, count := d.drawbackOf(p, id), 0
	for _, a := range ackers {
		if a.Node != id && d.drawbackOf(p, a.Node) <= own {
			count++
		}
	}
	return count
}

// bestAckers returns those of the sealed members in able that get a place in the ack set of a new primary, of which
// taken places are in use. A member that has little left to apply is the first to connect, and so is preferred.
func (d failoverPlanner) bestAckers(primary NodeID, able []Acker, taken int) []Acker {
	if !d.s.Flavor.OneAck {
		return able
	}
	slow := func(a Acker) bool { n := d.v.Node(a.Node); return !d.running(n) || n.Drain() > d.s.Policy.AcksShort/2 }
	slices.SortStableFunc(able, func(a, b Acker) int {
		x, _ := d.s.Member(a.Node)
		y, _ := d.s.Member(b.Node)
		return cmp.Or(trueFirst(!slow(a), !slow(b)), cmp.Compare(d.drawbackUnder(primary, a.Node), d.drawbackUnder(primary, b.Node)), compareAsSuccessors(x, y))
	})
	return able[:min(len(able), max(limitedAckers-taken, 0))]
}
