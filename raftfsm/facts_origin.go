// This file decides which of a replica's transactions came from the primary. Their GTIDs do not tell: the output of
// mysqlbinlog, when it is replayed on the primary, keeps those of an outside server or of a former primary.

package raftfsm

import "ha/mysqlctl/gtid"

// arrivalsFromPrimary returns a member's arrivals if its server replicates from the primary of this epoch, or else nil.
func (d *facts) arrivalsFromPrimary(id NodeID, server string) *Arrivals {
	a := d.v.Node(id).Arrivals
	if a == nil || a.origin != (origin{epoch: d.s.Epoch, server: server, source: d.s.PrimaryUUID}) {
		return nil
	}
	return a
}

// sentByPrimary returns the part of a member's received transactions that is known to be from the primary of this epoch.
func (d *facts) sentByPrimary(id NodeID, server string, received gtid.Set) gtid.Set {
	a := d.arrivalsFromPrimary(id, server)
	if a == nil {
		return gtid.Set{}
	}
	return received.Minus(a.first).Minus(received.Only(server))
}

// unsettled returns a member's recent transactions, which may be from the primary although that is not known. A report's
// received set is older than its executed set, and the first report with a source does not say what came from there.
// The member's own writes, and leftovers of a former primary's own writes, are never unsettled.
func (d *facts) unsettled(r *Report) gtid.Set {
	a := d.arrivalsFromPrimary(r.Node, r.ServerUUID)
	if a == nil {
		return gtid.Set{}
	}
	settled := a.first.Minus(d.writtenElsewhere(a.first))
	if a.settled != nil {
		settled = *a.settled
	}
	recent := r.Position().Minus(settled)
	return recent.Minus(recent.Only(r.ServerUUID))
}

// writtenElsewhere returns the transactions of set that originated neither on a member nor on a former primary.
func (d *facts) writtenElsewhere(set gtid.Set) gtid.Set {
	set = set.Minus(d.writtenByMembers(set))
	for _, epoch := range d.s.History {
		set = set.Minus(set.Only(epoch.UUID))
	}
	return set
}
