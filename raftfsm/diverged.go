package raftfsm

import "time"

// rebuiltPatience is how long after its data were replaced a member is expected in the ack set,
// whatever it reports meanwhile.
const rebuiltPatience = 30 * time.Second

// returning says that a member other than the one that has diverged is being copied or
// will be, or comes back from that and will soon acknowledge. Until then the diverged one
// stays: ackers are copied anew one after the other, and it keeps what it acknowledges.
func (d *decider) returning(p *NodeView, diverged NodeID) bool {
	for _, m := range d.s.DataMembers() {
		if m.ID != d.s.Primary && m.ID != diverged && !m.aside() && d.comesBack(p, m) {
			d.whyAbout(diverged, "has diverged, and goes on acknowledging until %s does", m.Name)
			return true
		}
	}
	return false
}

func (d *decider) comesBack(p *NodeView, m Member) bool {
	n := d.v.Node(m.ID)
	_, acker := d.s.Acker(m.ID)
	// It restarts, gets a new server_uuid and may be compared before it counts as fit.
	if o := n.last(OpSwap); !acker && carriedOut(o) != nil && o.Age < rebuiltPatience {
		d.recheck(rebuiltPatience - o.Age)
		return true
	}
	if _, leased := d.s.Rebuild(m.ID); leased || !d.fresh(n) {
		return leased
	}
	goesWell := func(o *OrderView) bool { return o == nil || o.Failed == 0 }
	switch {
	case acker: // and is yet to be told that it acknowledges
		return n.Report.Replica != nil && !n.Report.Replica.AckWanted && goesWell(n.last(OpFollow))
	case n.Report.Mysqld == MysqldDown || n.Report.Mysqld == MysqldStarting:
		return goesWell(n.last(OpStart))
	case n.Report.Mysqld == MysqldRunning:
		if !d.needsCopy(p, n) && !d.mustNotReplay(p, n) {
			c := n.Report.Replica
			return !d.worthlessAcks(m.ID) && (c == nil || c.IOError == "" && c.SQLError == "")
		}
		_, no := d.copyRefused(m, "has diverged")
		return no == ""
	}
	return false
}
