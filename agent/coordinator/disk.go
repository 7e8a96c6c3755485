package coordinator

import (
	"ha/coded"
	"ha/raftfsm"
)

func hasFullRaftDisk(r *raftfsm.Report) bool {
	return raftfsm.HasProblem(r, coded.CodeRaftDisk)
}

// OtherVoter returns a live voter to hand coordination to, preferably not the primary, or "".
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
