// This file keeps the members' server_uuids distinct. Two servers with one server_uuid give the same GTIDs to
// different transactions, which no comparison of GTID sets reveals. On MariaDB the UUID stands for the server_id.

package raftfsm

import (
	"slices"

	"ha/mysqlctl/gtid"
)

// IdentityOwner returns the member other than id to which a server_uuid belongs, or "" if id may use it. If it is
// recorded for several members, it belongs to the one on which the cluster depends most.
func (s *State) IdentityOwner(id NodeID, uuid string) NodeID {
	if uuid == "" {
		return ""
	}
	var owner NodeID
	for i := range s.Members {
		if m := &s.Members[i]; m.ServerUUID == uuid && (owner == "" || s.identityRank(m.ID) > s.identityRank(owner)) {
			owner = m.ID
		}
	}
	if uuid == s.PrimaryUUID {
		owner = s.Primary
	}
	if owner == id {
		return ""
	}
	return owner
}

// identityRank says how much the cluster depends on a member keeping its server_uuid; 0 means not at all.
func (s *State) identityRank(id NodeID) int {
	switch {
	case id == s.Primary, s.Primary == "" && id == s.Founder:
		return 2
	case s.IsAcker(id):
		return 1
	}
	return 0
}

// CopiedFrom reports whether a member's server must give up the server_uuid in its data directory before it starts,
// and which other member has it. An acker keeps the one with which it entered the ack set, because a failover could
// not otherwise count it.
func (s *State) CopiedFrom(id NodeID, uuid string) (Member, bool) {
	if own, _ := s.Member(id); uuid == "" || own.ServerUUID == uuid && s.identityRank(id) > 0 {
		return Member{}, false
	}
	return find(s.Members, func(m Member) bool { return m.ID != id && m.ServerUUID == uuid })
}

// clonedIdentity returns the member with whose identity the server of id is running, or "".
func (d *facts) clonedIdentity(id NodeID) NodeID {
	r := d.v.Node(id).Report
	if r == nil || id == d.s.Primary {
		return ""
	}
	return d.s.IdentityOwner(id, r.ServerUUID)
}

// mayUseIdentity reports whether a member could acknowledge under a server_uuid with which it holds these transactions.
// An empty server has to be rebuilt first, which changes its server_uuid again.
func (d *judge) mayUseIdentity(id NodeID, uuid string, position gtid.Set) bool {
	if uuid == "" || position.IsEmpty() || d.unreliableAcks(id) {
		return false
	}
	reportedByAnother := slices.ContainsFunc(d.v.Nodes, func(n NodeView) bool {
		return n.ID != id && n.Report != nil && n.Report.ServerUUID == uuid
	})
	return !reportedByAnother && d.s.IdentityOwner(id, uuid) == ""
}
