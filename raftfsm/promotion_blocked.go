// This file helps a promotion that no member acknowledges. Under the strict policy such a promotion can last for ever,
// so it cannot leave every repair to the settled epoch.

package raftfsm

// waitsInVain reports whether a promotion under the strict policy has long been without enough ackers. Any member may then
// be the one that ends it.
func (d *facts) waitsInVain() bool {
	promotes := d.s.Phase == PhasePromote && d.s.Policy.Availability == Strict
	return promotes && len(d.attached()) < d.s.K && d.v.PhaseAge > d.s.Policy.AckStalled
}

// endWaiting follows a policy that now asks for fewer acknowledgements, and lets rebuilds finish. It returns true if it
// added a command.
func (d *decider) endWaiting() bool {
	if !d.waitsInVain() {
		return false
	}
	if d.s.K > d.s.KPolicy() && d.holdsLease(d.v.Node(d.s.Primary)) {
		d.commit(Command{Kind: CmdAcks, Ackers: d.s.Ackers, K: d.s.KPolicy(), Why: "policy"})
		return true
	}
	for _, m := range d.s.DataMembers() {
		d.continueRebuild(m)
		if len(d.out.Commit) > 0 {
			return true
		}
	}
	return false
}

// continueRebuild brings a member's rebuild to an end. It lets none begin in place, because the primary that has failed
// may have been the reason why the member's data were not needed.
func (d *decider) continueRebuild(m Member) {
	n := d.v.Node(m.ID)
	lease, leased := d.s.Rebuild(m.ID)
	begun := n.Report != nil && n.Report.Rebuild != nil && n.Report.Rebuild.Index == lease.Index
	switch {
	case !leased:
		d.rebuilds.cancelOrphan(n, m)
	case lease.InPlace && !begun:
		d.rebuilds.endRebuild(m.ID, "the primary has changed")
	default:
		d.rebuilds.run(lease, n, m)
	}
}

// awaitedNewIdentity returns an acker that could end the promotion, but runs with another server_uuid than the one in the
// ack set. Only a new epoch can record that: without other ackers, no barrier proves that it has left the set (R5).
func (d *decider) awaitedNewIdentity() (Acker, bool) {
	if !d.waitsInVain() {
		return Acker{}, false
	}
	return find(d.s.Ackers, func(a Acker) bool {
		m, _ := d.s.Member(a.Node)
		n := d.v.Node(a.Node)
		if !d.running(n) || n.Report.ServerUUID == a.ServerUUID || m.barredFromAcks() {
			return false
		}
		diverged := d.replication.leftFloor(n.Report, true)
		return !diverged && d.mayUseIdentity(a.Node, n.Report.ServerUUID, n.Report.Position())
	})
}
