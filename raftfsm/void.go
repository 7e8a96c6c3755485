package raftfsm

import (
	"ha/mysqlctl/gtid"
)

// A server logs some statements under a GTID of its own though it is a replica and
// read-only (FLUSH, REPAIR). The sets do not tell them from rows that others lack. So the
// node reads in its binary log what it wrote by itself (OpExamine), and says which of it is
// void: it changes no row. That bars no candidate and is no reason to copy anything; the
// primary commits an empty transaction for each (OpFillGaps), and the sets are equal again.
//
// What a candidate must hold (R2, required) does not ask for voids: it counts them as rows.

// examineTries is how often a node may fail to say what it wrote by itself: after that
// all of it counts as a difference, for nothing waits for ever.
const examineTries = 3

// void gives the transactions that are known to change no row, for a server that has said
// so of own. Each server is believed about what it made itself alone: a GTID that stands
// for nothing in one log may stand for a row in another.
func (d *decider) void(uuid string, own gtid.Set) gtid.Set {
	if !d.s.At(levelVoid) {
		return gtid.Set{}
	}
	out := own.Only(uuid)
	for _, m := range d.s.DataMembers() {
		// A primary that dies with an empty transaction of another's has not diverged.
		if r := d.v.Node(m.ID).Report; r != nil && r.ServerUUID != uuid && !r.Void.IsEmpty() {
			out = out.Union(r.Void.Only(r.ServerUUID))
		}
	}
	return out
}

// errantSealed is what keeps a sealed member from being promoted: what it wrote by itself
// and nobody knows to change no row. What the primary has executed is no difference.
func (d *decider) errantSealed(x sealed) gtid.Set {
	if d.s.cutsOver() { // all that the source ever had is the floor
		return d.rows(x).Minus(d.s.Floor)
	}
	if x.m.ID == d.s.Primary || d.s.Primary == "" {
		return gtid.Set{}
	}
	errant := Errant(x.a.Executed, x.a.Received, d.s.Floor.Union(d.s.Checkpoint(d.s.Primary)), d.s.PrimaryUUID)
	return errant.Minus(d.void(x.a.ServerUUID, x.a.Void))
}

// rows are the transactions that a sealed member holds and that may have changed a row.
func (d *decider) rows(x sealed) gtid.Set {
	return x.a.Position().Minus(d.void(x.a.ServerUUID, x.a.Void))
}

// Difference gives what a member has executed, the primary has not, and that may have
// changed a row: as far as anybody has looked.
func Difference(s *State, v *View, id NodeID) gtid.Set {
	d := &decider{s: s, v: v}
	p, n := v.Node(s.Primary), v.Node(id)
	if p.Report == nil || n.Report == nil {
		return gtid.Set{}
	}
	return d.errantOf(p, n.Report).Minus(d.unread(p, n))
}

// unread is what a member wrote by itself and has not looked at yet. What others wrote
// first is a difference, whatever its log says.
func (d *decider) unread(p, n *NodeView) gtid.Set {
	if !d.s.At(levelVoid) || n.Report.Examined == nil {
		return gtid.Set{}
	}
	if o := n.last(OpExamine); o != nil && o.Failed >= examineTries {
		return gtid.Set{}
	}
	return d.errantOf(p, n.Report).Only(n.Report.ServerUUID).Minus(*n.Report.Examined)
}

// examine has a member look what it wrote by itself. It says whether that is to be waited
// for.
func (d *decider) examine(p, n *NodeView) bool {
	unread := d.unread(p, n)
	if unread.IsEmpty() {
		return false
	}
	d.whyAbout(n.ID, "looks in its binary log for what it wrote by itself: %s", unread)
	d.keep(Order{To: n.ID, Op: OpExamine, Await: unread})
	return true
}

// fillGaps has the primary commit empty transactions for those that change no row and
// that it lacks.
func (d *decider) fillGaps(p *NodeView) {
	if !d.s.At(levelVoid) || len(d.attached()) < d.s.K { // they would wait for acknowledgements
		return
	}
	var gaps gtid.Set
	for _, m := range d.s.DataMembers() {
		n := d.v.Node(m.ID)
		if _, leased := d.s.Rebuild(m.ID); m.ID == d.s.Primary || leased || !d.fresh(n) || n.Report.Mysqld != MysqldRunning || n.Report.Void.IsEmpty() || d.twin(m.ID) {
			continue
		}
		void := n.Report.Void.Only(n.Report.ServerUUID)
		gaps = gaps.Union(d.notAtPrimary(p, void.Intersect(n.Report.Executed)))
	}
	if !gaps.IsEmpty() {
		d.keep(Order{To: d.s.Primary, Op: OpFillGaps, Await: gaps})
	}
}

// twin says that another member gives out GTIDs of the same server_uuid, as its data
// directory was copied: what is nothing here may be a row there.
func (d *decider) twin(id NodeID) bool {
	uuid := d.v.Node(id).Report.ServerUUID
	for _, m := range d.s.DataMembers() {
		if r := d.v.Node(m.ID).Report; m.ID != id && (m.ServerUUID == uuid || r != nil && r.ServerUUID == uuid) {
			return true
		}
	}
	return false
}
