// This file derives what follows from MariaDB's GTIDs, such as a former primary that would reuse its own.

package raftfsm

import (
	"slices"

	"ha/mysqlctl/gtid"
)

// This file holds what can be concluded only from domain GTIDs (see package gtid), which all servers draw from one
// sequence. For MySQL's GTIDs, each function here changes nothing.

// fromSources returns the transactions that a sealed server has received from another. A server with domain GTIDs
// reports only those that it has not applied, but it writes only under its own ID and never receives that ID.
func fromSources(a *Answer) gtid.Set {
	if _, domains := gtid.ServerIDOf(a.ServerUUID); !domains {
		return a.Received
	}
	all := a.Position()
	return all.Minus(all.Only(a.ServerUUID))
}

// skippedOwn returns the transactions that have a replica's ID, and that it has passed over: it wrote them as a
// primary and then lost them, or they were replayed on the primary. A server ignores without an error what arrives under
// its own ID, so it will never get them.
func (d *facts) skippedOwn(r *Report) gtid.Set {
	var skipped gtid.Set
	if r == nil || r.Mysqld != MysqldRunning {
		return skipped
	}
	atPrimary := d.s.Floor.Union(d.s.Checkpoint(d.s.Primary))
	for _, lost := range atPrimary.Only(r.ServerUUID).Minus(r.Executed).State() {
		if slices.ContainsFunc(r.Executed.Latest(), func(g gtid.DomainGTID) bool { return g.Domain == lost.Domain && g.Number > lost.Number }) {
			skipped = skipped.Union(lost.Through().Beyond(r.Executed.Only(r.ServerUUID)))
		}
	}
	return skipped
}

// wouldReuseGTIDs reports whether a sealed server has lost transactions of its own that another one has. As the
// primary it would issue their GTIDs again, and no server would notice that the contents differ.
func wouldReuseGTIDs(x sealed, f []sealed) bool {
	if _, domains := gtid.ServerIDOf(x.a.ServerUUID); !domains {
		return false
	}
	return slices.ContainsFunc(f, func(o sealed) bool { return !x.a.Position().Contains(o.a.Position().Only(x.a.ServerUUID)) })
}

// ownTail returns the transactions in set that a replica has logged itself, other than as a primary.
func (d *facts) ownTail(id NodeID, set gtid.Set) gtid.Set {
	if !d.isDomainReplica(id) {
		return gtid.Set{}
	}
	m, _ := d.s.Member(id)
	return set.Only(m.ServerUUID).Minus(d.s.Floor).Minus(d.s.Checkpoint(d.s.Primary))
}

// OwnTail returns the transactions in set that a replica with domain GTIDs has logged itself. The primary uses the same
// sequence numbers, so its binary logs cannot be replayed on a copy that has them.
func OwnTail(s *State, id NodeID, set gtid.Set) gtid.Set { return (&facts{s: s}).ownTail(id, set) }

func (d *facts) isDomainReplica(id NodeID) bool {
	m, _ := d.s.Member(id)
	_, domains := gtid.ServerIDOf(m.ServerUUID)
	return domains && id != d.s.Primary && d.s.Primary != ""
}

// removable returns the transactions that a replica may yet remove from its binary log as no-ops.
func (d *facts) removable(n *NodeView) gtid.Set {
	if n.Report.Examined == nil || n.cannotExamine() {
		return gtid.Set{}
	}
	return d.ownTail(n.ID, n.Report.Executed).Minus(*n.Report.Examined)
}

// mayRemoveNoOps reports whether a replica may remove its own no-ops from its binary log. It may not if its checkpoint
// has them, because it would seem to have lost data, or if another member has them, because their GTIDs are used again.
func (d *facts) mayRemoveNoOps(id NodeID) bool {
	return d.isDomainReplica(id) && !slices.ContainsFunc(d.s.DataMembers(), func(m Member) bool {
		held := d.s.Checkpoint(m.ID)
		if r := d.v.Node(m.ID).Report; r != nil && m.ID != id {
			held = held.Union(r.Position())
		}
		return !d.ownTail(id, held).IsEmpty()
	})
}

// levelRelaxed is the first level at which every agent accepts a replica without gtid_strict_mode, and turns that on
// again before a promotion.
const levelRelaxed = 4

// MayRelaxOrder reports whether a replica's source is the primary, and no change of primary is being prepared. Its applier
// may then pass its own statements. order is the token of the replica's last order, which s must not be older than.
func MayRelaxOrder(s *State, order Token, sourceUUID string) bool {
	calm := s.External == nil && s.Request == nil && s.Phase != PhaseRevoke
	followsPrimary := s.Primary != "" && sourceUUID == s.PrimaryUUID
	return s.At(levelRelaxed) && s.AuthIndex >= order.Index && calm && followsPrimary
}

// prepareOrder returns the order that makes a sealed member apply its relay log.
func (d *facts) prepareOrder(x sealed) Order {
	o := Order{To: x.m.ID, Op: OpPrepare}
	if d.mayRemoveNoOps(x.m.ID) {
		o.Discard = true
		o.Keep = x.a.Executed
	}
	return o
}

// sealAnswer returns the position with which a member has answered the seal order o, or nil. In a failover, that may be
// a provisional answer, which stays valid while the order is repeated. Another member can be promoted meanwhile.
func (d failoverPlanner) sealAnswer(o *OrderView) *Answer {
	planned := d.s.Request != nil && d.s.Request.Kind != RequestFailover
	if a := okAnswer(o); a != nil || o == nil || planned {
		return a
	}
	a := o.Answer
	if o.InFlight {
		a = o.Earlier
	}
	if a == nil || !a.Provisional || a.Token.Index < d.s.PhaseIndex {
		return nil
	}
	return a
}

// finishing returns a member that has the required transactions, and can be promoted once its applier has finished a
// long transaction and its no-ops are removed.
func (d failoverPlanner) finishing(f []sealed, required requirement) (sealed, bool) {
	return find(f, func(x sealed) bool {
		wanted := d.target() == "" || d.target() == x.m.ID
		return x.a.Provisional && d.fresh(d.v.Node(x.m.ID)) && required.metBy(x.a.Position()) && wanted
	})
}

// hidesErrant reports whether the promotion of a member could hide that the others lack its errant transactions. They
// may have passed those numbers, and the member's next GTID stands for all of its earlier ones.
func (d failoverPlanner) hidesErrant(x sealed) bool {
	return d.isDomainReplica(x.m.ID) && !d.errantSealed(x).IsEmpty()
}

// forDisplay removes from a member's errant transactions the numbers that name no transaction.
func (d *facts) forDisplay(errant gtid.Set, p, n *NodeView) gtid.Set {
	if errant.State() == nil {
		return errant
	}
	if shown := errant.Intersect(n.Report.Position().Beyond(d.primaryExecuted(p))); !shown.IsEmpty() {
		return shown
	}
	return errant
}
