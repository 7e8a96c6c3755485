// This file chooses the new primary's first ack set and wait count, and commits the promotion.

package raftfsm

import (
	"slices"

	"ha/mysqlctl/gtid"
)

// promote commits the next epoch with its primary, ack set, k and floor in one command (R4), unless the old primary has
// to be looked at first (R13).
func (d failoverPlanner) promote(c sealed, executed gtid.Set, uuid string, f []sealed, lossy bool) {
	if d.looksAgain(c, f) {
		return
	}
	var ackers []Acker
	if d.s.Primary != "" || d.s.cutsOver() { // the first primary has no replication accounts yet, so it gets its ackers later (R5)
		ackers = d.initialAckers(c, executed, f)
	}
	var chained []Acker
	if c.m.ID == d.target() {
		chained = d.chainedAckers(f)
	}
	ackers = append(d.bestAckers(c.m.ID, d.withinZoneLimit(c.m.ID, ackers, chained), len(chained)), chained...)
	k := min(d.s.KPolicy(), len(ackers))
	if k == 0 && d.s.K > 0 && d.s.KPolicy() > 0 && d.s.Policy.Availability == Strict {
		ackers = d.bestAckers(c.m.ID, d.fallbackAckers(c.m.ID, executed, f), 0)
		k = min(1, len(ackers))
	}
	for _, a := range d.unsealedAckers(c.m.ID, f) {
		if !slices.ContainsFunc(ackers, func(o Acker) bool { return o.Node == a.Node }) {
			ackers = append(ackers, a)
		}
	}
	lossyMove := lossy && c.m.ID != d.s.Primary
	unverified := lossyMove && d.s.At(levelBreaks) && (d.reportsMissingRows(c.m.ID) || d.hidesErrant(c))
	d.commit(Command{Kind: CmdPromote, Epoch: d.s.Epoch + 1, Primary: c.m.ID, PrimaryUUID: uuid,
		Ackers: ackers, K: k, Floor: executed, Lossy: lossy || d.recoveredWithLoss(), Unverified: unverified})
}

// recoveredWithLoss reports whether `ha recover` has marked the current epoch as lossy, however well it is closed.
func (d failoverPlanner) recoveredWithLoss() bool {
	n := len(d.s.History)
	return n > 0 && d.s.History[n-1].Lossy && d.s.Request != nil && d.s.Request.AllowLoss
}

// chainedAckers returns the ackers that were not sealed because they already replicate from the target of a
// switchover. All their transactions came from the old primary or the target.
func (d failoverPlanner) chainedAckers(f []sealed) []Acker {
	var out []Acker
	chain := d.s.AckerIDs()
	if d.s.cutsOver() {
		chain = d.s.Request.Chain
	}
	for _, id := range chain {
		if d.isChained(id) && !slices.Contains(ids(f), id) {
			out = append(out, Acker{Node: id, ServerUUID: d.v.Node(id).Report.ServerUUID})
		}
	}
	return out
}

// initialAckers returns the sealed members that can acknowledge the candidate's commits immediately: they
// run, and hold no transaction that the candidate lacks. Members that are empty (and so may have no replication
// account) or whose acknowledgements are unreliable are left out. They can enter the ack set later (R5).
func (d failoverPlanner) initialAckers(c sealed, executed gtid.Set, f []sealed) []Acker {
	var out []Acker
	for _, x := range f {
		p := d.rowChanges(x)
		if r := d.v.Node(c.m.ID).Report; d.s.cutsOver() && (r == nil || !slices.Contains(r.Accounts, x.m.ReplicationUser())) {
			continue
		}
		if d.unreliableAcks(x.m.ID) || d.s.Outdated(c.m.ID) {
			continue
		}
		allowed := x.m.ID != c.m.ID && !x.m.Follower && !x.m.Maintained()
		works := x.a.Running && x.a.ServerUUID != "" && x.a.ApplierError == ""
		if allowed && works && executed.Contains(p) && !p.IsEmpty() {
			out = append(out, Acker{Node: x.m.ID, ServerUUID: x.a.ServerUUID})
		}
	}
	return out
}

// fallbackAckers returns an ack set for the strict policy when no member can acknowledge yet: all members that may
// do so later. Members with transactions that the new primary lacks are included only if there are no others.
func (d failoverPlanner) fallbackAckers(primary NodeID, executed gtid.Set, f []sealed) []Acker {
	var out, last []Acker
	for _, m := range d.s.LogMembers() {
		diverged := slices.ContainsFunc(f, func(x sealed) bool { return x.m.ID == m.ID && !executed.Contains(d.rowChanges(x)) })
		if m.ID == primary || m.ServerUUID == "" || d.s.Rebuilding(m.ID) || m.Follower || m.Maintained() {
			continue
		}
		a := Acker{Node: m.ID, ServerUUID: d.latestUUID(m, f)}
		if diverged {
			last = append(last, a)
		} else {
			out = append(out, a)
		}
	}
	if len(out) == 0 {
		return last
	}
	return out
}

// latestUUID returns the server_uuid under which a member may acknowledge in the next epoch. The recorded one is outdated
// if the member's log was truncated shortly before the failover.
func (d failoverPlanner) latestUUID(m Member, f []sealed) string {
	x, isSealed := find(f, func(x sealed) bool { return x.m.ID == m.ID })
	if isSealed && d.mayUseIdentity(m.ID, x.a.ServerUUID, x.a.Position()) {
		return x.a.ServerUUID
	}
	if r := d.v.Node(m.ID).Report; r != nil && d.mayUseIdentity(m.ID, r.ServerUUID, r.Position()) {
		return r.ServerUUID
	}
	return m.ServerUUID
}

// unsealedAckers returns the unreachable members that may still replicate from the candidate, because it was once
// a primary or a switchover target. The candidate would accept their acknowledgements, so they must be in its ack
// set. The old primary is left out if it took writes, because its replication channel was then reset.
func (d failoverPlanner) unsealedAckers(candidate NodeID, f []sealed) []Acker {
	wasPrimary := func(r EpochRecord) bool { return r.Primary == candidate }
	if !slices.ContainsFunc(d.s.History, wasPrimary) && len(d.s.History) < maxHistory && !slices.Contains(d.s.Targets, candidate) {
		return nil
	}
	var out []Acker
	for _, m := range d.s.LogMembers() {
		uuid := m.ServerUUID
		if r := d.v.Node(m.ID).Report; r != nil && r.ServerUUID != "" {
			uuid = r.ServerUUID
		}
		tookWrites := m.ID == d.s.Primary && d.s.wasSettled()
		answered := slices.Contains(ids(f), m.ID)
		if m.ID != candidate && !tookWrites && !answered && uuid != "" && !d.s.Rebuilding(m.ID) {
			out = append(out, Acker{Node: m.ID, ServerUUID: uuid})
		}
	}
	return out
}
