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

// AckersWanted returns how many of the given number of eligible replicas belong in the ack set.
func (s *State) AckersWanted(eligible int) int {
	if s.Flavor.OneAck {
		return min(eligible, limitedAckers)
	}
	return eligible
}

// AckSetFull reports whether the ack set has reached its limit, so that a healthy replica outside it is a spare.
func (s *State) AckSetFull() bool { return s.Flavor.OneAck && len(s.Ackers) >= limitedAckers }

// Spare reports whether a member is outside the ack set only because that is full.
func Spare(s *State, v *View, id NodeID) bool {
	return s.AckSetFull() && !s.IsAcker(id) && Fitness(s, v, id, UseAck).Code == ""
}

// drawback ranks the members that compete for a place in a limited ack set. Lower is better.
type drawback int

const (
	noDrawback drawback = iota
	sameZone            // the loss of the primary's zone would lose the commits that only this member has acknowledged
	defective           // a failover could not use the commits that only this member has acknowledged
	failing             // the member is about to leave the ack set
)

// drawbackUnder returns the drawback that a working member has as an acker of the given primary.
func (d *judge) drawbackUnder(primary, id NodeID) drawback {
	p, _ := d.s.Member(primary)
	switch m, _ := d.s.Member(id); {
	case d.grade(id, UseAck) != fit:
		return defective
	case m.Zone != "" && m.Zone == p.Zone:
		return sameZone
	}
	return noDrawback
}

// drawbackOf returns a member's drawback as an acker of the current primary.
func (d ackPlanner) drawbackOf(p *NodeView, id NodeID) drawback {
	m, _ := d.s.Member(id)
	n, policy := d.v.Node(id), &d.s.Policy
	if m.barredFromAcks() || d.s.RebuildRequested(id) || n.Detached >= policy.AckerGone || n.Age > policy.Lease || d.unreliableAcks(id) {
		return failing
	}
	if r := n.Report; r != nil && (d.needsRebuild(p, n) || r.Replica != nil && (r.Replica.SQLError != "" || r.Replica.Lag > policy.MaxAckerLag)) {
		return failing
	}
	return d.drawbackUnder(d.s.Primary, id)
}

// entrants returns the members in the order in which they are considered for the ack set.
func (d ackPlanner) entrants(p *NodeView) []Member {
	members := d.s.LogMembers()
	if d.s.Flavor.OneAck {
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

// hasPlaceFor reports whether the ack set has a free place for a member, or an acker that is worse than it.
func (d ackPlanner) hasPlaceFor(p *NodeView, id NodeID) bool {
	return !d.s.AckSetFull() || d.countAsGood(p, d.s.Ackers, id) < limitedAckers
}

// displaced reports whether an acker has lost its place, because enough others that are as good acknowledge.
func (d ackPlanner) displaced(p *NodeView, id NodeID) bool {
	return d.s.AckSetFull() && d.countAsGood(p, d.acknowledging(), id) >= limitedAckers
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
