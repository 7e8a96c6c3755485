package coordinator

import (
	"ha/coded"
	"ha/raftfsm"
)

func hasFullRaftDisk(r *raftfsm.Report) bool {
	return raftfsm.Says(r, coded.CodeRaftDisk)
}

// OtherVoter is a living voter to hand coordination to, off the primary's host if
// there is one; empty: none.
func OtherVoter(s *raftfsm.State, v *raftfsm.View) (to raftfsm.NodeID) {
	for _, n := range v.Nodes {
		if n.ID == v.Self || !n.Voter || n.Report == nil || n.Age > s.Policy.DeadAfter {
			continue
		}
		if to == "" || to == s.Primary {
			to = n.ID
		}
	}
	return to
}
