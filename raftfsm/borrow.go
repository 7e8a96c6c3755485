package raftfsm

import (
	"slices"
)

// A member that was away may lack what the primary's binary logs do not hold any more, and
// another member's do: that one leads it on until the primary can, and nothing is copied.

// borrow has a member follow another one that has the logs which the primary lacks. It says
// whether there is one.
func (d *decider) borrow(p, n *NodeView, m Member) bool {
	if _, acker := d.s.Acker(m.ID); acker {
		return false
	}
	for _, o := range d.s.DataMembers() {
		if d.lends(p, n, m, o) {
			d.whyAbout(m.ID, "gets from %s what the binary logs of %s do not hold any more", o.Name, d.name(d.s.Primary))
			d.keep(Order{To: m.ID, Op: OpFollow, Source: d.sourceAt(o, m)})
			return true
		}
	}
	return false
}

// borrowBound is for how long a member may try to reach who has the logs, in times of
// Policy.DeadAfter.
const borrowBound = 10

// borrows says that a member follows another one for that. Where it is sent away there, too,
// it is copied anew.
func (d *decider) borrows(p, n *NodeView, m Member) bool {
	c := n.Report.Replica
	if c == nil || n.Report.Position().Contains(p.Report.Purged) {
		return false
	}
	from := slices.IndexFunc(d.s.DataMembers(), func(o Member) bool {
		return o.ID != d.s.Primary && o.MySQLHost == c.SourceHost && o.MySQLPort == c.SourcePort
	})
	if from < 0 {
		return false
	}
	o := d.s.DataMembers()[from]
	switch {
	case !d.lends(p, n, m, o):
		return false
	case n.Report.refused() || !c.IORunning && c.Silence > borrowBound*d.s.Policy.DeadAfter:
		d.diverged(m, "it lacks what the primary has purged, and "+o.Name+" cannot send it")
		return true
	}
	d.whyAbout(m.ID, "gets from %s what the binary logs of %s do not hold any more", o.Name, d.name(d.s.Primary))
	return c.IOWanted && c.SQLRunning && !c.AckWanted
}

// lends says that o is a sound replica, and that its binary logs lead n on to where the
// primary's begin.
func (d *decider) lends(p, n *NodeView, m, o Member) bool {
	l := d.v.Node(o.ID)
	_, copied := d.s.Rebuild(o.ID)
	if o.ID == m.ID || o.ID == d.s.Primary || copied || o.Leaving || !d.fresh(l) || d.s.Outdated(m.ID) || d.fitness(o.ID, UseArchive).Code != "" {
		return false
	}
	r, c := l.Report, l.Report.Replica
	return c != nil && c.IORunning && c.SQLRunning && c.SourceUUID == d.s.PrimaryUUID &&
		!slices.Contains(r.Locked, m.ReplicationUser()) && d.errantOf(p, r).IsEmpty() &&
		r.Executed.Contains(p.Report.Purged) && n.Report.Position().Contains(r.Purged)
}
