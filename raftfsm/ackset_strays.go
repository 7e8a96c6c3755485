// This file finds and disconnects semi-sync replicas that are outside the ack set.

package raftfsm

import (
	"fmt"
	"slices"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
)

// If a replica outside the ack set acknowledges a commit, a failover may miss that commit. Three things
// prevent this: an agent stops acknowledging once it is outside the ack set (Dismissed), the primary reports
// its connected replicas (Strays), and the coordinator keeps replication accounts locked (cannotAcknowledge).

// levelReceiverEnds is the first feature level at which an agent stops acknowledging when its mysqld stops.
const levelReceiverEnds = 3

// Dismissed reports whether a node must stop acknowledging because the epoch is settled and the node is not in
// the ack set. It returns false if this state is older than token, the token of the node's last order.
func (s *State) Dismissed(id NodeID, token Token) bool {
	return !s.IsAcker(id) && id != s.Primary && s.Phase == PhaseSettled && s.Request == nil && s.AuthIndex >= token.Index
}

// Strays returns the server_uuids of the primary's semi-sync replicas that are not in the ack set.
func (s *State) Strays(primary *Report) []string {
	return slices.DeleteFunc(slices.Clone(primary.Attached), func(uuid string) bool {
		return slices.ContainsFunc(s.Ackers, func(a Acker) bool { return a.ServerUUID == uuid })
	})
}

// outsiderAcknowledges reports whether the primary has identified a semi-sync replica that is not a member.
func (s *State) outsiderAcknowledges(primary *Report) bool {
	return slices.ContainsFunc(s.Strays(primary), func(uuid string) bool {
		return uuid != "" && !slices.ContainsFunc(s.Members, func(m Member) bool { return m.ServerUUID == uuid })
	})
}

// ServerText names a connected server in a message. uuid is empty if the primary could not identify the server.
func ServerText(uuid string) string {
	if id, ok := gtid.ServerIDOf(uuid); ok {
		return fmt.Sprintf("the server with server_id %d", id)
	}
	if uuid == "" {
		return "an unidentified server"
	}
	return "server " + uuid
}

// disconnectStrays disconnects replicas that acknowledge commits although they are not in the ack set. It locks
// the replication accounts of former and unresponsive members; responsive ones get an order from another planner.
// A server that ha does not manage can reconnect, and is then shown in the status.
func (d ackPlanner) disconnectStrays(p *NodeView) {
	members := d.s.LogMembers()
	for _, user := range p.Report.Accounts {
		if !slices.ContainsFunc(members, func(m Member) bool { return m.ReplicationUser() == user }) {
			d.ensure(Order{To: d.s.Primary, Op: OpLockOut, Account: user})
			return
		}
	}
	o := p.lastOrder(OpBarrier)
	reportPrecedesBarrier := okAnswer(o) != nil && (p.Seen < o.Seen || p.Report.Stale)
	if d.s.K == 0 || reportPrecedesBarrier {
		return // the primary's report may still list replicas that have since been disconnected
	}
	strays := d.s.Strays(p.Report)
	if len(strays) == 0 {
		return
	}
	uuid := strays[0]
	d.explain("%s acknowledges commits of %s and is not in the ack set", ServerText(uuid), d.name(d.s.Primary))
	if m, ok := find(members, func(m Member) bool { return m.ServerUUID == uuid }); ok && uuid != "" {
		n, user := d.v.Node(m.ID), m.ReplicationUser()
		if !d.fresh(n) || n.Report.Mysqld != MysqldRunning && !slices.Contains(p.Report.Locked, user) {
			d.ensure(Order{To: d.s.Primary, Op: OpLockOut, Account: user, UUID: uuid})
			return
		}
	}
	d.ensure(Order{To: d.s.Primary, Op: OpBarrier, Allowed: uuids(d.s.Ackers)})
}

// cannotAcknowledge reports whether it is certain that a member sends no acknowledgements to any server. That is
// never certain for a hung mysqld, which may acknowledge when it resumes.
func (d *facts) cannotAcknowledge(id NodeID) bool {
	n := d.v.Node(id)
	known := d.fresh(n) && n.Report.Mysqld != MysqldHung && !n.Report.Stale
	if !known {
		return false
	}
	setToAcknowledge := n.Report.Replica != nil && n.Report.Replica.AckWanted
	return !setToAcknowledge && !d.mayAckWithoutMysqld(n) && !d.ackOrderPending(n)
}

// mayAckWithoutMysqld reports whether a node's agent may be acknowledging commits while its mysqld is down,
// which the node's reports would not show. That is the case if the primary lists the node as connected, or if
// the agent is of an older release that keeps acknowledging until it is ordered to stop.
func (d *facts) mayAckWithoutMysqld(n *NodeView) bool {
	m, _ := d.s.Member(n.ID)
	if m.Witness || n.Report.Mysqld == MysqldRunning {
		return false
	}
	if p := d.v.Node(d.s.Primary); d.fresh(p) && slices.Contains(d.s.Strays(p.Report), m.ServerUUID) {
		return true
	}
	agentsAcknowledge := d.s.Policy.AcksBy == AcksByAgent || d.s.Policy.AcksBy == AcksByAuto
	if n.Report.Level >= levelReceiverEnds || !agentsAcknowledge {
		return false
	}
	o := n.currentOrder(OpExclude, d.s) // the order fails if mysqld is down, but the agent has stopped acknowledging by then
	stopped := o != nil && o.Answer != nil && (o.Answer.OK || o.Answer.Code == coded.CodeFailed)
	return !stopped
}

// ackOrderPending reports whether a member that has left the ack set could still obey a delayed order to
// acknowledge. That is possible until its agent has received a newer order.
func (d *facts) ackOrderPending(n *NodeView) bool {
	return slices.ContainsFunc(d.s.Left, func(l Left) bool { return l.Node == n.ID && n.Report.Token.Index < l.Index })
}
