package raftfsm

import "slices"

// A primary counts acknowledgements without regard to where they come from. So that each commit reaches a second
// zone, fewer than k ackers are local, that is, in the primary's zone (R11). The remote ackers then also suffice to
// close the epoch when that zone is lost. The other local replicas are spares. They acknowledge only while no remote
// replica can.

// zoneFull reports whether a member is local, and the ack set has as many local members as R11 allows.
func zoneFull(s *State, id NodeID) bool {
	if !WantsTwoZones(s, s.Primary) || apart(s, s.Primary, id) {
		return false
	}
	local := localAckers(s, s.Primary, s.Ackers)
	return local < len(s.Ackers) && local >= s.KPolicy()-1
}

// usableAckers returns the attached ackers other than except that protect commits and can stay in the ack set.
func (d ackPlanner) usableAckers(p *NodeView, except NodeID) (local, remote []Acker) {
	if d.s.K > 0 && d.stalled() {
		return nil, nil
	}
	for _, a := range d.attached() {
		n := d.v.Node(a.Node)
		switch {
		case a.Node == except || d.broken(p, a.Node) || d.needsNewLog(p, a.Node) || !d.protectsCommits(a.Node):
		case d.fresh(n) && (n.Report.Stopping || n.Report.Mysqld == MysqldDown):
		case apart(d.s, d.s.Primary, a.Node):
			remote = append(remote, a)
		default:
			local = append(local, a)
		}
	}
	return local, remote
}

// zoneAdmits reports whether R11 lets a member enter the ack set, or has to give way because the member is needed.
func (d ackPlanner) zoneAdmits(p *NodeView, id NodeID) bool {
	if !WantsTwoZones(d.s, d.s.Primary) || apart(d.s, d.s.Primary, id) {
		return true
	}
	if localAckers(d.s, d.s.Primary, d.s.Ackers)+1 < min(d.s.K, d.s.KPolicy()) {
		return true
	}
	if local, remote := d.usableAckers(p, id); len(remote) > 0 && len(local)+len(remote) >= d.s.KPolicy() {
		return false
	}
	// The remote ackers also disconnect when the primary's zone is lost. A local acker that entered then would block
	// the failover.
	d.recheck(retryStep)
	return d.holdsLease(p)
}

// zoneDisplaces reports whether a local acker has to leave for R11 to hold. That takes more evidence of a working
// remote acker than zoneAdmits needs, so that a local replica does not enter and leave in turn.
func (d ackPlanner) zoneDisplaces(p *NodeView, id NodeID) bool {
	if !zoneFull(d.s, id) {
		return false
	}
	local, remote := d.usableAckers(p, id)
	return len(local) >= d.s.KPolicy()-1 && slices.ContainsFunc(remote, func(a Acker) bool {
		n := d.v.Node(a.Node)
		return d.running(n) && Acknowledges(d.s, d.v, a.Node) && d.isReceiving(a.Node)
	})
}

// mayChain reports whether a member may start to acknowledge to the next primary before its promotion. A local one may
// have no place in that ack set.
func mayChain(s *State, target, id NodeID) bool {
	return !WantsTwoZones(s, target) || apart(s, target, id)
}

// neededDespiteLag reports whether a member has to acknowledge even if its applier lags: commits can reach a second zone
// only through it, or it replaces an acker that is about to go.
func (d ackPlanner) neededDespiteLag(p *NodeView, id NodeID) bool {
	if !WantsTwoZones(d.s, d.s.Primary) || d.needsNewLog(p, id) {
		return false
	}
	local, remote := d.usableAckers(p, id)
	return len(remote) == 0 && apart(d.s, d.s.Primary, id) || len(local)+len(remote) < d.s.KPolicy()
}

// needsNewLog reports whether a witness lags for good, because it lacks GTIDs that are in no binary log of the primary,
// such as those of an imported dump. It could not reconnect as an acker, and can start a new log only outside the ack set.
func (d ackPlanner) needsNewLog(p *NodeView, id NodeID) bool {
	r := d.v.Node(id).Report
	if r == nil || r.Replica == nil || r.Replica.Lag <= d.s.Policy.MaxAckerLag {
		return false
	}
	m, _ := d.s.Member(id)
	return m.Witness && !r.Position().Contains(p.Report.Purged)
}

// withinZoneLimit returns the members of able that may be in the first ack set of a new primary, along with chained.
func (d failoverPlanner) withinZoneLimit(primary NodeID, able, chained []Acker) []Acker {
	remote := func(a Acker) bool { return apart(d.s, primary, a.Node) && d.protectsCommits(a.Node) }
	if !WantsTwoZones(d.s, primary) || !slices.ContainsFunc(slices.Concat(able, chained), remote) {
		return able
	}
	var kept []Acker
	places := d.s.KPolicy() - 1 - localAckers(d.s, primary, chained)
	for _, a := range able {
		if apart(d.s, primary, a.Node) {
			kept = append(kept, a)
		} else if places > 0 {
			kept, places = append(kept, a), places-1
		}
	}
	return kept
}

// zoneLimitNeeds reports whether the candidate's first ack set may break R11 unless more of the pending members are
// sealed. Either it has no remote acker yet, or a local member would have to be in it (see unsealedAckers).
func (d failoverPlanner) zoneLimitNeeds(c sealed, f []sealed, pending []NodeID) bool {
	if !WantsTwoZones(d.s, c.m.ID) {
		return false
	}
	ackers := append(d.initialAckers(c, c.reachable(), f), d.chainedAckers(f)...)
	return slices.ContainsFunc(pending, func(id NodeID) bool {
		if apart(d.s, c.m.ID, id) {
			return localAckers(d.s, c.m.ID, ackers) == len(ackers)
		}
		return id != d.s.Primary
	})
}
