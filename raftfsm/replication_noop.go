// This file resolves errant transactions that change no rows by having the primary commit empty transactions for them.

package raftfsm

import (
	"time"

	"ha/mysqlctl/gtid"
)

// Even a read-only replica logs some statements (FLUSH, REPAIR) under a GTID of its own. GTID sets cannot
// tell these from rows that other members lack. So the node reads its own transactions in its binary log
// (OpExamine) and reports which are no-ops, meaning that they change no row. A no-op neither disqualifies a
// candidate nor causes a rebuild: the primary commits an empty transaction with the same GTID, and the sets
// are equal again. With domain GTIDs that is impossible, and the node removes the no-op from its log instead.
//
// A no-op still counts among the transactions that a failover requires its candidate to have (safety rule R2).

// maxExamineFailures is how often a node may fail to examine its own transactions. After that all of them
// count as errant, so that nothing waits forever.
const maxExamineFailures = 3

// examineAgainAfter is how long those failures count. Their cause may be gone by the node's next own statement.
const examineAgainAfter = time.Minute

// cannotExamine ignores failures from before the agent's start, because all orders fail while a host is down.
func (n *NodeView) cannotExamine() bool {
	o := n.lastOrder(OpExamine)
	return o != nil && !o.InFlight && o.Failed >= maxExamineFailures && o.Age < examineAgainAfter && o.Age <= n.RunFor
}

// removesNoOps reports whether the node's report may show an applier that its agent has stopped to remove no-ops.
func (n *NodeView) removesNoOps() bool {
	o := n.lastOrder(OpExamine)
	if o == nil || !o.Order.Discard {
		return false
	}
	justAnswered := okAnswer(o) != nil && !n.reportedSince(o)
	return o.InFlight || justAnswered
}

// examine orders a member to check whether the transactions that it wrote itself changed any rows. It reports
// whether the result is still pending.
func (d replicationPlanner) examine(p, n *NodeView) bool {
	pending := d.unexamined(p, n)
	if pending.IsEmpty() {
		return false
	}
	d.explainFor(n.ID, "is checking whether its own transactions changed any rows: %s", pending)
	d.ensure(Order{To: n.ID, Op: OpExamine, Await: pending, Discard: d.mayRemoveNoOps(n.ID)})
	return true
}

// removeNoOps is examine for a change of primary, which needs it only with domain GTIDs.
func (d replicationPlanner) removeNoOps(p, n *NodeView) bool {
	return p.Report != nil && d.running(n) && d.mayRemoveNoOps(n.ID) && d.examine(p, n)
}

// injectEmptyTransactions has the primary commit an empty transaction for each GTID that a replica has used for
// a statement that changed no row.
func (d replicationPlanner) injectEmptyTransactions(p *NodeView) {
	if !d.s.At(levelNoOps) || len(d.attached()) < d.s.K { // the commits would wait for acknowledgements
		return
	}
	var gaps gtid.Set
	for _, m := range d.s.DataMembers() {
		n := d.v.Node(m.ID)
		if m.ID == d.s.Primary || d.s.Rebuilding(m.ID) || !d.running(n) || n.Report.NoOps.IsEmpty() || d.sharesUUID(m.ID) {
			continue
		}
		noOps := n.Report.NoOps.Only(n.Report.ServerUUID)
		gaps = gaps.Union(d.notAtPrimary(p, noOps.Intersect(n.Report.Executed)))
	}
	if !gaps.IsEmpty() {
		d.ensure(Order{To: d.s.Primary, Op: OpInjectEmpty, Await: gaps})
	}
}

// sharesUUID reports whether another member issues GTIDs with the same server_uuid, because a datadir was
// copied. The same GTID may then be empty on one server and change rows on the other.
func (d replicationPlanner) sharesUUID(id NodeID) bool {
	uuid := d.v.Node(id).Report.ServerUUID
	for _, m := range d.s.DataMembers() {
		r := d.v.Node(m.ID).Report
		reportsIt := r != nil && r.ServerUUID == uuid
		if m.ID != id && (m.ServerUUID == uuid || reportsIt) {
			return true
		}
	}
	return false
}
