package raftfsm

import (
	"slices"

	"ha/coded"
)

// Whatever acknowledges outside the ack set releases commits that a failover does not look for.
// Three parties prevent that: the agent ends its own receiver (Dismissed), the primary reports who
// is attached to it (Strays), and the coordinator keeps accounts locked (harmless).

// levelReceiverEnds is the first level at which an agent's receiver ends with its mysqld.
const levelReceiverEnds = 3

// Dismissed says that a node must not acknowledge: a settled primary's ack set is without it.
// token is that of the node's last order. A state that is older than it says nothing.
func (s *State) Dismissed(id NodeID, token Token) bool {
	_, acker := s.Acker(id)
	return !acker && id != s.Primary && s.Phase == PhaseSettled && s.Request == nil && s.AuthIndex >= token.Index
}

// Strays returns the server_uuids that acknowledge according to the primary's report, and are not
// in the ack set.
func (s *State) Strays(primary *Report) []string {
	return slices.DeleteFunc(slices.Clone(primary.Attached), func(uuid string) bool {
		return slices.ContainsFunc(s.Ackers, func(a Acker) bool { return a.ServerUUID == uuid })
	})
}

// shutOut ends the connections of strays. It locks accounts that no member has any more, and that
// of a stray member whose reports cannot show a receiver. Other members get orders of their own.
// A stranger comes back: status names it.
func (d *decider) shutOut(p *NodeView) {
	members := d.s.LogMembers()
	for _, user := range p.Report.Accounts {
		if !slices.ContainsFunc(members, func(m Member) bool { return m.ReplicationUser() == user }) {
			d.keep(Order{To: d.s.Primary, Op: OpLockOut, Account: user})
			return
		}
	}
	if o := p.last(OpBarrier); d.s.K == 0 || carriedOut(o) != nil && p.Seen < o.Seen {
		return // the report is from before they were ended
	}
	strays := d.s.Strays(p.Report)
	if len(strays) == 0 {
		return
	}
	uuid := strays[0]
	d.why("server %s acknowledges commits of %s and is not in the ack set", uuid, d.name(d.s.Primary))
	if i := slices.IndexFunc(members, func(m Member) bool { return m.ServerUUID == uuid }); i >= 0 {
		n, user := d.v.Node(members[i].ID), members[i].ReplicationUser()
		if !d.fresh(n) || n.Report.Mysqld != MysqldRunning && !slices.Contains(p.Report.Locked, user) {
			d.keep(Order{To: d.s.Primary, Op: OpLockOut, Account: user, UUID: uuid})
			return
		}
	}
	d.keep(Order{To: d.s.Primary, Op: OpBarrier, Allowed: uuids(d.s.Ackers)})
}

// harmless says that the member acknowledges nothing, to whomever it replicates from. Of a server
// that hangs nothing is seen: it may when it goes on.
func (d *decider) harmless(id NodeID) bool {
	n := d.v.Node(id)
	return d.fresh(n) && n.Report.Mysqld != MysqldHung && (n.Report.Replica == nil || !n.Report.Replica.AckWanted) && !d.mayReceiveAlone(n) && !d.mayBeTold(n)
}

// mayReceiveAlone says that an agent may acknowledge although its mysqld does not run, which its
// reports would not show. Either the primary sees it attached, or it is of the release in which
// only an order ends its receiver.
func (d *decider) mayReceiveAlone(n *NodeView) bool {
	m, _ := d.s.Member(n.ID)
	if m.Witness || n.Report.Mysqld == MysqldRunning {
		return false
	}
	if p := d.v.Node(d.s.Primary); d.fresh(p) && slices.Contains(d.s.Strays(p.Report), m.ServerUUID) {
		return true
	}
	if by := d.s.Policy.AcksBy; n.Report.Level >= levelReceiverEnds || by != AcksByAgent && by != AcksByAuto {
		return false
	}
	o := n.under(OpExclude, d.s) // it fails without a mysqld, but only after the receiver has ended
	return o == nil || o.Answer == nil || !o.Answer.OK && o.Answer.Code != coded.CodeFailed
}

// mayBeTold says that the order to acknowledge, given to the member before it left
// the ack set, may reach it still: its agent has stored no token of after that.
func (d *decider) mayBeTold(n *NodeView) bool {
	return slices.ContainsFunc(d.s.Left, func(l Left) bool { return l.Node == n.ID && n.Report.Token.Index < l.Index })
}
