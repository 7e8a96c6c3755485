package raftfsm

import "ha/coded"

// A node under maintenance is a person's: its mysqld is neither started nor stopped, told
// nothing and copied to from nowhere, until that person ends it. It leaves the ack set first; from
// then on the coordinator treats it as one that is silent.

// Maintained says that a person works on the node.
func (m Member) Maintained() bool { return m.Maintenance != "" }

// HandsOff says that nothing may be asked of a node any more.
func (s *State) HandsOff(id NodeID) bool {
	m, ok := s.Member(id)
	if !ok || !m.Maintained() || id == s.Primary {
		return false
	}
	_, acker := s.Acker(id)
	return !acker
}

// maintain begins or ends it, as Member says.
func (s *State) maintain(c Command) string {
	for i := range s.Members {
		m := &s.Members[i]
		if m.ID != c.Node {
			continue
		}
		_, copied := s.Rebuild(m.ID)
		switch {
		case m.Maintenance == c.Why && m.MaintainedUntil == c.Until:
			return "unchanged"
		case c.Why != "" && (m.Witness || m.ID == s.Primary || copied):
			return "it is the primary, is being copied to or has no mysqld"
		}
		m.Maintenance, m.MaintainedUntil = c.Why, c.Until
		return ""
	}
	return "no such member"
}

// RefuseMaintenance says why a person cannot have a node.
func RefuseMaintenance(s *State, m Member) Refusal {
	_, copied := s.Rebuild(m.ID)
	_, wanted := s.RebuildRequest(m.ID)
	others := 0
	for _, o := range s.DataMembers() {
		if o.ID != m.ID && !o.Maintained() && !o.Leaving {
			others++
		}
	}
	switch {
	case m.Witness:
		return Refusal{Code: coded.CodeNoData, Text: m.Name + " is a witness and has no mysqld"}
	case others == 0:
		return Refusal{Code: coded.CodeNeeded, Text: m.Name + " is the last node with a mysqld that is not under maintenance"}
	case m.ID == s.Primary:
		return Refusal{Code: coded.CodeIsPrimary, Text: m.Name + " is the primary"}
	case copied || wanted:
		return Refusal{Code: coded.CodeRebuilding, Text: m.Name + " is being rebuilt"}
	}
	return Refusal{}
}
