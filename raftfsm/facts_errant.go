package raftfsm

import (
	"ha/mysqlctl/gtid"
)

// Errant returns the transactions that were written on a node itself: those it has executed that it did not
// receive, that are not in known, and that the primary's server did not issue.
func Errant(executed, received, known gtid.Set, primaryUUID string) gtid.Set {
	e := executed.Minus(known).Minus(received)
	return e.Minus(e.Only(primaryUUID))
}

// primaryExecuted returns what the settled primary has executed. It includes the floor, because the report
// may predate the moment when the primary had applied all of it.
func (d *facts) primaryExecuted(p *NodeView) gtid.Set { return p.Report.Executed.Union(d.s.Floor) }

// notAtPrimary returns the part of a member's set that the running primary has not executed. It leaves out
// the primary's own transactions, which can reach a replica before they appear in the primary's gtid_executed
// or in its report.
func (d *facts) notAtPrimary(p *NodeView, set gtid.Set) gtid.Set {
	surplus := set.Minus(d.primaryExecuted(p))
	if d.s.External != nil {
		surplus = d.writtenByMembers(surplus)
	}
	return surplus.Minus(surplus.Only(d.s.PrimaryUUID))
}

// errantOf returns what a member has executed and the running primary has not, without known no-op
// transactions.
func (d *facts) errantOf(p *NodeView, r *Report) gtid.Set {
	errant := d.notAtPrimary(p, r.Executed)
	if errant.IsEmpty() {
		return errant
	}
	return errant.Minus(d.noOps(r.ServerUUID, r.NoOps))
}

// provenErrant returns the errant transactions that a member already had before the primary's set was read. A
// subset is a subset whichever set was read first, but a surplus is not proof. Reports arrive at regular
// intervals, so the primary's may always come just before the member's; then the member's checkpoint, which
// is older than both, is the proof. Transactions that the member's agent has not examined yet prove nothing.
func (d *facts) provenErrant(p, n *NodeView) gtid.Set {
	errant := d.errantOf(p, n.Report).Minus(d.unexamined(p, n))
	switch {
	case errant.IsEmpty() || p.Seen > n.Seen:
		return errant
	case p.ReportAge < n.CheckpointAge:
		return errant.Intersect(d.s.Checkpoint(n.ID))
	}
	return gtid.Set{}
}

// writtenByMembers returns the part of a set that the members' own servers wrote. The rest came from the
// external source, and a replica may have more of that than the receiver.
func (d *facts) writtenByMembers(set gtid.Set) gtid.Set {
	var own gtid.Set
	for _, m := range d.s.DataMembers() {
		own = own.Union(set.Only(m.ServerUUID))
	}
	return own
}

// noOps returns the transactions that are known to change no row, given that the server uuid has reported own
// as no-ops. A server is trusted only about its own transactions: a GTID that is a no-op in one log may be a
// row in another.
func (d *facts) noOps(uuid string, own gtid.Set) gtid.Set {
	if !d.s.At(levelNoOps) {
		return gtid.Set{}
	}
	out := own.Only(uuid)
	for _, m := range d.s.DataMembers() {
		// A primary that dies with an empty transaction for another server's GTID has not diverged.
		if r := d.v.Node(m.ID).Report; r != nil && r.ServerUUID != uuid && !r.NoOps.IsEmpty() {
			out = out.Union(r.NoOps.Only(r.ServerUUID))
		}
	}
	return out
}

// unexamined returns the transactions that a member wrote itself and has not examined yet. Errant
// transactions that originate elsewhere always count, whatever the member's log says.
func (d *facts) unexamined(p, n *NodeView) gtid.Set {
	if !d.s.At(levelNoOps) || n.Report.Examined == nil {
		return gtid.Set{}
	}
	if o := n.lastOrder(OpExamine); o != nil && o.Failed >= maxExamineFailures {
		return gtid.Set{}
	}
	return d.errantOf(p, n.Report).Only(n.Report.ServerUUID).Minus(*n.Report.Examined)
}

// ErrantOf returns the transactions that a member has executed, that the primary has not, and that may have
// changed a row. It leaves out those that have yet to be examined.
func ErrantOf(s *State, v *View, id NodeID) gtid.Set {
	d := newDecider(s, v)
	p, n := v.Node(s.Primary), v.Node(id)
	if p.Report == nil || n.Report == nil {
		return gtid.Set{}
	}
	return d.errantOf(p, n.Report).Minus(d.unexamined(p, n))
}
