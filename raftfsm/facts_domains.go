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

// skippedOwn returns the transactions that a replica wrote as a primary, then lost, and has since passed over. A
// server ignores without an error what arrives under its own ID, so it will never get them back.
func (d *facts) skippedOwn(r *Report) gtid.Set {
	var skipped gtid.Set
	if r == nil || r.Mysqld != MysqldRunning {
		return skipped
	}
	for _, lost := range d.s.Floor.Only(r.ServerUUID).Minus(r.Executed).State() {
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
