// This file transfers the Raft leadership to another voter.

package coordinator

import (
	"context"
	"time"

	"ha/raftfsm"
)

// OtherVoter returns a live voter that can become the coordinator, preferably not the primary, or "" if there is none.
func OtherVoter(s *raftfsm.State, v *raftfsm.View) (to raftfsm.NodeID) {
	for _, n := range v.Nodes {
		if n.ID == v.Self || !n.Voter || !n.Live(s) {
			continue
		}
		if to == "" || to == s.Primary {
			to = n.ID
		}
	}
	return to
}

// Handover transfers the Raft leadership, and with it the coordinator's role, to another node.
func (c *Coordinator) Handover(ctx context.Context, s raftfsm.State, to raftfsm.NodeID, why string) {
	m, ok := s.Member(to)
	if !ok {
		return
	}
	hctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	c.Log.Info("handing coordination over", "to", m.Name, "why", why)
	if err := c.Raft.TransferLeadership(hctx, string(to), m.Address); err != nil && ctx.Err() == nil {
		c.Log.Warn("cannot hand coordination over", "to", m.Name, "err", err)
	}
}

// resign transfers the Raft leadership to another voter, because this node is being removed from the cluster.
func (c *Coordinator) resign(ctx context.Context) {
	s, v, leading := c.Snapshot()
	if !leading {
		return
	}
	for _, n := range v.Nodes {
		m, _ := s.Member(n.ID)
		if n.ID != c.Self && n.Voter && !m.Leaving && n.Live(&s) {
			c.Handover(ctx, s, n.ID, "this node is leaving the cluster")
			return
		}
	}
}
