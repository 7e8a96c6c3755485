package raftfsm

import (
	"slices"
)

// A node under maintenance belongs to the operator: until the maintenance ends, its mysqld is not started,
// stopped, reconfigured or rebuilt. The node leaves the ack set first. From then on the coordinator treats it
// like a node that has stopped reporting.

// Maintained reports whether the node is under maintenance.
func (m Member) Maintained() bool { return m.Maintenance != "" }

// HandsOff reports whether a node is under maintenance and has left the ack set, so that it must get no more orders.
func (s *State) HandsOff(id NodeID) bool {
	m, _ := s.Member(id)
	return m.Maintained() && id != s.Primary && !s.IsAcker(id)
}

// keepAcknowledging repairs the replication of an acker whose maintenance cannot begin yet, because commits need it.
// It may have stopped acknowledging in a removal that was aborted, or in a restart. A node that is in the ack set only
// as a precaution (unsealedAckers) has not followed this epoch's primary, and is left to the operator.
func (d replicationPlanner) keepAcknowledging(p, n *NodeView, m Member) {
	a, acker := d.s.Acker(m.ID)
	if !acker || !d.running(n) || d.acknowledgingExcept(m.ID) >= d.s.K {
		return
	}
	r := n.Report
	primary, _ := d.s.Member(d.s.Primary)
	// A server whose agent acknowledges loses its channel in a restart.
	otherSource := r.Replica != nil && (r.Replica.SourceHost != primary.MySQLHost || r.Replica.SourcePort != primary.MySQLPort)
	followed := r.Token.Epoch == d.s.Epoch && r.ServerUUID == a.ServerUUID && r.SuperReadOnly && !otherSource
	if followed && !d.follows(r, true) && d.errantOf(p, r).IsEmpty() {
		d.follow(p, n, m, true)
	}
}

// setMaintenance begins the maintenance of a node, or ends it if c.Why is empty.
func (s mutation) setMaintenance(c Command) string {
	m, ok := s.Member(c.Node)
	switch {
	case !ok:
		return "no such member"
	case m.Maintenance == c.Why && m.MaintainedUntil == c.Until:
		return "unchanged"
	case c.Why != "" && (m.Witness || m.ID == s.Primary || s.Rebuilding(m.ID)):
		return "maintenance is not possible on the primary, a witness or a node that is being rebuilt"
	}
	s.updateMember(c.Node, func(m *Member) { m.Maintenance, m.MaintainedUntil = c.Why, c.Until })
	return ""
}

// AsyncForMaintenance reports whether the policy asks for no acknowledgement only because of maintenance.
func AsyncForMaintenance(s *State) bool {
	return s.KPolicy() == 0 && acksWith(s, func(Member) bool { return false }) > 0
}

// acksWith returns what KPolicy would be if exactly the selected members were under maintenance.
func acksWith(s *State, maintained func(Member) bool) int {
	assumed := *s
	assumed.Members = slices.DeleteFunc(slices.Clone(s.Members), maintained)
	for i := range assumed.Members {
		assumed.Members[i].Maintenance = ""
	}
	return assumed.KPolicy()
}
