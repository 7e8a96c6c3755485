package raftfsm

import (
	"slices"

	"ha/mysqlctl/gtid"
)

// Errant returns the transactions that were written directly on a node. They are the executed ones that the node
// did not receive by replication, that are not in known, and whose GTIDs do not have the primary's UUID.
func Errant(executed, received, known gtid.Set, primaryUUID string) gtid.Set {
	e := executed.Minus(known).Minus(received)
	return e.Minus(e.Only(primaryUUID))
}

// primaryExecuted returns the transactions that the primary has executed. It adds those that the primary had to
// apply for its promotion (State.Floor), because its latest report may be older than the promotion.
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

// errantOf returns the transactions that a member has and the running primary lacks, except known no-ops and those
// that the primary has sent but not yet reported.
func (d *facts) errantOf(p *NodeView, r *Report) gtid.Set {
	errant := d.notAtPrimary(p, r.Executed)
	if passed := d.passedOver(r.Executed, r.Received); !passed.IsEmpty() {
		errant = errant.Union(d.notAtPrimary(p, passed))
	}
	if errant.IsEmpty() {
		return errant
	}
	return errant.Minus(d.noOps(r.ServerUUID, r.NoOps)).Minus(d.sentByPrimary(r.Node, r.ServerUUID, r.Received))
}

// passedOver returns the leftovers of former primaries that a node has not applied, although it has received transactions
// of a later primary. If only the agent's log has them, mysqld replicates past them, and must never apply them on top
// of the newer rows. They count as errant, as they would if mysqld had applied them in time, and a candidate skips them.
func (d *facts) passedOver(executed, received gtid.Set) (passed gtid.Set) {
	if executed.Contains(received) {
		return passed
	}
	left := received.Minus(executed).Minus(d.s.Floor)
	if left = left.Minus(left.Only(d.s.PrimaryUUID)); left.IsEmpty() {
		return passed
	}
	has := executed.Union(received)
	newer := !d.s.Floor.Contains(has.Only(d.s.PrimaryUUID))
	for i, r := range slices.Backward(d.s.History) {
		tail := left.Only(r.UUID)
		if left = left.Minus(tail); newer {
			passed = passed.Union(tail)
		}
		// The state does not say in which of its past epochs a primary wrote a transaction, so assume the latest.
		newer = newer || i < len(d.s.History)-1 && !has.Only(r.UUID).IsEmpty()
	}
	return passed
}

// provenErrant returns the transactions that are certain to be errant on a member. The primary's report may be too
// old to show a recent transaction, so only those count that the member had before that report, according to its
// own reports or its checkpoint. Transactions that its agent has not yet checked for row changes are left out.
func (d *facts) provenErrant(p, n *NodeView) gtid.Set {
	errant := d.errantOf(p, n.Report).Minus(d.unexamined(p, n))
	if errant.IsEmpty() || p.Seen > n.Seen {
		return errant
	}
	var had gtid.Set
	if n.Earlier != nil {
		had = d.errantOf(p, n.Earlier)
	}
	if p.ReportAge < n.CheckpointAge {
		had = had.Union(d.s.Checkpoint(n.ID))
	}
	return errant.Intersect(had)
}

// lastingErrant is provenErrant without the transactions that may yet appear on the primary. A member is refused for a
// use because of the former, but given up only because of these.
func (d *facts) lastingErrant(p, n *NodeView) gtid.Set {
	errant := d.provenErrant(p, n)
	if errant.IsEmpty() {
		return errant
	}
	return errant.Minus(d.unsettled(n.Report))
}

// writtenByMembers returns the transactions of set that originated on a member. All others came from the
// external source, and are not errant even if the member that replicates from that source lacks them.
func (d *facts) writtenByMembers(set gtid.Set) gtid.Set {
	var own gtid.Set
	for _, m := range d.s.DataMembers() {
		own = own.Union(set.Only(m.ServerUUID))
	}
	return own
}

// noOps returns the transactions that are known to change no row, from own (the list of the server uuid) and from
// the other members' reports. A server is trusted only about transactions that originated on it, because the
// same GTID may be empty in one binary log and change rows in another.
func (d *facts) noOps(uuid string, own gtid.Set) gtid.Set {
	if !d.s.At(levelNoOps) {
		return gtid.Set{}
	}
	out := own.Only(uuid)
	for _, m := range d.s.DataMembers() {
		// Add the other members' no-ops, because this server may hold empty transactions with their GTIDs.
		if r := d.v.Node(m.ID).Report; r != nil && r.ServerUUID != uuid && !r.NoOps.IsEmpty() {
			out = out.Union(r.NoOps.Only(r.ServerUUID))
		}
	}
	return out
}

// unexamined returns the errant transactions that a member wrote itself and that its agent has not yet checked
// for row changes. Transactions that originated on another server are never checked.
func (d *facts) unexamined(p, n *NodeView) gtid.Set {
	if !d.s.At(levelNoOps) || n.Report.Examined == nil {
		return gtid.Set{}
	}
	if n.cannotExamine() {
		return gtid.Set{}
	}
	return d.errantOf(p, n.Report).Only(n.Report.ServerUUID).Minus(*n.Report.Examined)
}

// ErrantOf returns the transactions that a member has, that the primary lacks, and that may have changed a row.
// It leaves out those that the member's agent has not yet checked for row changes, or that may yet appear on the primary.
func ErrantOf(s *State, v *View, id NodeID) gtid.Set {
	d := newDecider(s, v)
	p, n := v.Node(s.Primary), v.Node(id)
	if p.Report == nil || n.Report == nil {
		return gtid.Set{}
	}
	errant := d.errantOf(p, n.Report).Minus(d.unexamined(p, n))
	return d.forDisplay(errant.Minus(d.unsettled(n.Report)), p, n)
}
