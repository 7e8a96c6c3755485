package raftfsm

import (
	"time"
)

// rejoinTimeout is how long after a rebuild the coordinator assumes that the member will soon enter the ack
// set, regardless of the member's reports.
const rejoinTimeout = 30 * time.Second

// awaitsOtherAcker reports whether a diverged acker must stay in the ack set until another member, which is
// being rebuilt or started, begins to acknowledge. Ackers are rebuilt one at a time, and a diverged acker still
// stores the transactions that it acknowledges.
func (d ackPlanner) awaitsOtherAcker(p *NodeView, diverged NodeID) bool {
	for _, m := range d.s.DataMembers() {
		if m.ID != d.s.Primary && m.ID != diverged && !m.barredFromAcks() && d.willAcknowledge(p, m) {
			d.explainFor(diverged, "has diverged, and keeps acknowledging until %s can replace it", m.Name)
			return true
		}
	}
	return false
}

func (d ackPlanner) willAcknowledge(p *NodeView, m Member) bool {
	n := d.v.Node(m.ID)
	acker := d.s.IsAcker(m.ID)
	// After a rebuild, a member needs time to restart, register its new server_uuid and have its data checked.
	if o := n.lastOrder(OpSwap); !acker && okAnswer(o) != nil && o.Age < rejoinTimeout {
		d.recheck(rejoinTimeout - o.Age)
		return true
	}
	if leased := d.s.Rebuilding(m.ID); leased || !d.fresh(n) {
		return leased
	}
	notFailing := func(o *OrderView) bool { return o == nil || o.Failed == 0 }
	switch {
	case acker: // the member is in the ack set, but may not have been ordered to acknowledge yet
		return n.Report.Replica != nil && !n.Report.Replica.AckWanted && notFailing(n.lastOrder(OpFollow))
	case n.Report.Mysqld == MysqldDown || n.Report.Mysqld == MysqldStarting:
		return notFailing(n.lastOrder(OpStart))
	case n.Report.Mysqld == MysqldRunning:
		if !d.needsRebuild(p, n) && !d.mustNotReplay(p, n) {
			c := n.Report.Replica
			failed := c != nil && (c.IOError != "" || c.SQLError != "")
			return !d.unreliableAcks(m.ID) && !failed
		}
		_, refusal := d.rebuilds.autoRebuildRefusal(m, "has diverged")
		return refusal == ""
	}
	return false
}

// blocksOwnRebuild reports whether an acker has diverged and would be rebuilt if its acknowledgements were
// not needed. A diverged acker cannot become the primary (S5), so a policy that prefers availability lets
// commits wait for fewer acknowledgements during the rebuild.
func (d ackPlanner) blocksOwnRebuild(p *NodeView, a Acker) bool {
	m, _ := d.s.Member(a.Node)
	n := d.v.Node(a.Node)
	if m.Witness || d.s.Policy.Availability == Strict || !d.holdsLease(p) {
		return false
	}
	awaitsRebuild := !m.Leaving && d.fresh(n) && d.needsRebuild(p, n)
	if !awaitsRebuild || d.awaitsOtherAcker(p, a.Node) {
		return false
	}
	_, refusal := d.rebuilds.autoRebuildRefusal(m, "has diverged")
	return refusal == ""
}
