package coordinator

import (
	"cmp"
	"context"

	"ha/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

// Join adds a node to the cluster, or replies with the reason why it cannot.
func (c *Coordinator) Join(ctx context.Context, req api.JoinRequest) api.JoinReply {
	s, v, leading := c.Snapshot()
	switch {
	case !leading:
		return api.JoinReply{Err: "not the coordinator"}
	case s.Cluster == "":
		return api.JoinReply{Err: "the cluster is being bootstrapped"}
	case req.Cluster != "" && req.Cluster != s.Cluster:
		return api.JoinReply{Refused: true, Code: coded.CodeOtherCluster,
			Err: "this node belongs to cluster " + req.Cluster + ", not to " + s.Cluster}
	case max(req.Level, 1) < s.Level:
		return api.JoinReply{Refused: true, Code: coded.CodeOldRelease,
			Err: "the cluster uses features that this agent's release lacks: install the release that the other nodes run"}
	}
	ok := api.JoinReply{OK: true, Cluster: s.Cluster, AgentPassword: s.AgentPassword}
	m := req.Member
	m.Follower = m.Follower && s.At(raftfsm.LevelFollower)
	m.KeepsLog = m.KeepsLog && s.At(raftfsm.LevelKeepsLog)
	_, known := s.Member(m.ID)
	if req.Was && !known {
		return api.JoinReply{Refused: true, Code: coded.CodeRemoved, Err: m.Name + " was removed from the cluster"}
	}
	flavor := s.Flavor // a node whose flavor is unknown checks it before it starts mysqld
	if req.Flavor != nil {
		flavor = *req.Flavor
	}
	if refusal := s.CheckFlavor(m, flavor); refusal.Code != "" {
		return api.JoinReply{Refused: true, Code: refusal.Code, Err: refusal.Text}
	}
	if old, taken := conflictingMember(&s, m); taken {
		if reply, gone := c.replaceMember(ctx, s, v, old); !gone {
			return reply
		}
		return api.JoinReply{Err: "the coordinator has just removed a dead member that had this node's name or address, " +
			"so the next attempt to join can succeed"} // the node retries at once
	}
	if s.IdentityOwner(m.ID, m.ServerUUID) != "" {
		m.ServerUUID = "" // the node replaces it before it starts mysqld
	}
	if old, known := s.Member(m.ID); known {
		if m = m.WithRecorded(old); !old.HoldsLog() && m.HoldsLog() {
			m.ReplicationPassword = cmp.Or(m.ReplicationPassword, req.Member.ReplicationPassword)
		}
		if m == old {
			return ok
		}
		if m.Address != old.Address {
			if duplicate := c.FindDuplicate(ctx, old, m.Address); duplicate != "" {
				return api.JoinReply{
					Refused: true,
					Code:    coded.CodeSameID,
					Err:     "the agent at " + duplicate + " has the same node id: one of the two has a copy of the other's data_dir",
				}
			}
		}
	}
	cmd := raftfsm.Command{Kind: raftfsm.CmdMember, Member: &m, Flavor: flavor}
	if req.Level < raftfsm.LevelCurrent {
		cmd.On = s.Version // drop the command if the state changes first: the cluster's feature level may be raised
	}
	if _, dropped, err := c.Apply(ctx, cmd); err != nil || dropped != "" && (cmd.On != 0 || s.Founder == "" && !known) {
		return api.JoinReply{Err: "the join was not committed; try again"}
	}
	c.wake()
	return ok
}

// conflictingMember returns another member with the joining node's name or address. Raft rejects duplicate
// addresses, so a host that was reinstalled under another name could otherwise never join.
func conflictingMember(s *raftfsm.State, m raftfsm.Member) (raftfsm.Member, bool) {
	if old, taken := s.MemberByName(m.Name); taken && old.ID != m.ID {
		return old, true
	}
	if _, known := s.Member(m.ID); known {
		return raftfsm.Member{}, false // members can exchange addresses, and each announces its own
	}
	for _, old := range s.Members {
		if old.Address == m.Address && old.ID != m.ID {
			return old, true
		}
	}
	return raftfsm.Member{}, false
}

// replaceMember removes a dead member whose name or address a new node uses. It refuses if the member
// is alive.
func (c *Coordinator) replaceMember(ctx context.Context, s raftfsm.State, v raftfsm.View, old raftfsm.Member) (api.JoinReply, bool) {
	n := v.Node(old.ID)
	switch {
	case c.Answers(ctx, old):
		return api.JoinReply{Refused: true, Code: coded.CodeNameTaken,
			Err: "a live node at " + old.Address + " is called " + old.Name}, false
	case n.Live(&s):
		return api.JoinReply{Err: old.Name + " at " + old.Address + " has the same name or address as this node, and was alive a moment ago"}, false
	case v.Leading <= s.Policy.DeadAfter:
		return api.JoinReply{Err: "the coordinator does not know yet whether " + old.Name + " at " + old.Address + " is alive"}, false
	case old.ID == s.Primary || s.IsAcker(old.ID):
		c.mu.Lock()
		if c.seen != nil {
			c.seen.Replaced(old.ID)
		}
		c.mu.Unlock()
		return api.JoinReply{Err: old.Name +
			" has the same name or address as this node; it is down, but cannot be replaced while it is the primary or in the ack set"}, false
	}
	if err := checkDisconnected(&s, &v, old); err != nil {
		return api.JoinReply{Err: err.Error()}, false // the old member's mysqld may still be acknowledging commits
	}
	return api.JoinReply{}, c.commit(ctx, []raftfsm.Command{{Kind: raftfsm.CmdRemoveMember, Node: old.ID, On: s.Version}})
}
