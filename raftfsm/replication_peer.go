// This file lets a replica fetch from another replica the transactions that the primary has purged.

package raftfsm

import (
	"slices"
)

// A member that was offline may need transactions that the primary has purged but another member still has.
// It replicates from that member until the primary can serve it, which avoids a rebuild.

// followPeer points a member at a replica that has the binary logs that the primary has purged. It reports
// whether there is such a replica.
func (d replicationPlanner) followPeer(p, n *NodeView, m Member) bool {
	if d.s.IsAcker(m.ID) {
		return false
	}
	for _, o := range d.s.DataMembers() {
		if d.canServe(p, n, m, o) {
			d.explainFor(m.ID, "is fetching from %s the transactions that %s has purged", o.Name, d.name(d.s.Primary))
			d.ensure(Order{To: m.ID, Op: OpFollow, Source: d.sourceFor(o, m)})
			return true
		}
	}
	return false
}

// peerTimeoutFactor, multiplied by Policy.DeadAfter, is how long a member may try to reach the replica from
// which it fetches purged transactions.
const peerTimeoutFactor = 10

// followsPeer reports whether a member is already fetching purged transactions from another replica. If that
// replica refuses it too, the member is rebuilt.
func (d replicationPlanner) followsPeer(p, n *NodeView, m Member) bool {
	c := n.Report.Replica
	if c == nil || n.Report.Position().Contains(p.Report.Purged) {
		return false
	}
	o, found := find(d.s.DataMembers(), func(o Member) bool {
		return o.ID != d.s.Primary && o.MySQLHost == c.SourceHost && o.MySQLPort == c.SourcePort
	})
	switch {
	case !found || !d.canServe(p, n, m, o):
		return false
	case n.Report.refusedBySource() || !c.IORunning && d.v.paced(c.Silence) > peerTimeoutFactor*d.s.Policy.DeadAfter:
		d.rebuilds.rebuildDiverged(m, "it needs transactions that the primary has purged, and "+o.Name+" cannot send them")
		return true
	}
	d.explainFor(m.ID, "is fetching from %s the transactions that %s has purged", o.Name, d.name(d.s.Primary))
	return c.IOWanted && c.SQLRunning && !c.AckWanted
}

// canServe reports whether o is a healthy replica from which the member m can fetch all the transactions that m
// lacks and the primary has purged.
func (d replicationPlanner) canServe(p, n *NodeView, m, o Member) bool {
	l := d.v.Node(o.ID)
	isPeer := o.ID != m.ID && o.ID != d.s.Primary && !d.s.Rebuilding(o.ID) && !o.Leaving
	if !isPeer || !d.fresh(l) || d.s.Outdated(m.ID) || d.fitness(o.ID, UseArchive).Code != "" {
		return false
	}
	r, c := l.Report, l.Report.Replica
	return c != nil && c.IORunning && c.SQLRunning && c.SourceUUID == d.s.PrimaryUUID &&
		!slices.Contains(r.Locked, m.ReplicationUser()) && d.errantOf(p, r).IsEmpty() &&
		r.Executed.Contains(p.Report.Purged) && n.Report.Position().Contains(r.Purged)
}
