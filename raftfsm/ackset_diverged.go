package raftfsm

import (
	"time"
)

// rejoinTimeout is how long a rebuilt member is expected to enter the ack set, whatever it reports meanwhile.
const rejoinTimeout = 30 * time.Second

// awaitsOtherAcker reports whether a diverged acker must stay because another member is being rebuilt, is
// about to be, or has been and will soon acknowledge. Ackers are rebuilt one at a time, and a diverged one
// still stores what it acknowledges.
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
	_, acker := d.s.Acker(m.ID)
	// A rebuilt member restarts, gets a new server_uuid and may be compared before it counts as fit.
	if o := n.lastOrder(OpSwap); !acker && okAnswer(o) != nil && o.Age < rejoinTimeout {
		d.recheck(rejoinTimeout - o.Age)
		return true
	}
	if _, leased := d.s.Rebuild(m.ID); leased || !d.fresh(n) {
		return leased
	}
	notFailing := func(o *OrderView) bool { return o == nil || o.Failed == 0 }
	switch {
	case acker: // it has yet to be told to acknowledge
		return n.Report.Replica != nil && !n.Report.Replica.AckWanted && notFailing(n.lastOrder(OpFollow))
	case n.Report.Mysqld == MysqldDown || n.Report.Mysqld == MysqldStarting:
		return notFailing(n.lastOrder(OpStart))
	case n.Report.Mysqld == MysqldRunning:
		if !d.needsRebuild(p, n) && !d.mustNotReplay(p, n) {
			c := n.Report.Replica
			return !d.unreliableAcks(m.ID) && (c == nil || c.IOError == "" && c.SQLError == "")
		}
		_, refusal := d.rebuilds.autoRebuildRefusal(m, "has diverged")
		return refusal == ""
	}
	return false
}

// blocksOwnRebuild reports whether an acker has diverged and would be rebuilt if its acknowledgements were
// not needed. It could not succeed the primary (S5), so a policy that prefers availability lowers k for the
// duration of the rebuild.
func (d ackPlanner) blocksOwnRebuild(p *NodeView, a Acker) bool {
	m, _ := d.s.Member(a.Node)
	n := d.v.Node(a.Node)
	if m.Witness || d.s.Policy.Availability == Strict || !d.holdsLease(p) || m.Leaving || !d.fresh(n) || !d.needsRebuild(p, n) || d.awaitsOtherAcker(p, a.Node) {
		return false
	}
	_, refusal := d.rebuilds.autoRebuildRefusal(m, "has diverged")
	return refusal == ""
}
