package coordinator

import (
	"context"
	"slices"

	"ha/api"
	"ha/health/status"
	"ha/internal/coded"
	"ha/raftfsm"
)

// Remove starts removing a node from the cluster. For a node whose host is permanently gone (--gone), the caller
// must repeat the request: the first request marks the node as leaving, and a later one deletes it.
func (c *Coordinator) Remove(ctx context.Context, in api.Ask) (api.Begun, error) {
	var b api.Begun
	index, err := c.record(ctx, func(s *raftfsm.State, v *raftfsm.View) (*raftfsm.Command, error) {
		b = api.Begun{Primary: s.Name(s.Primary), Epoch: s.Epoch, Seen: s.LastEvent(), Plan: []string{}}
		m, err := FindNode(s, in.Node)
		if err != nil {
			if s.WasRemoved(in.Node) {
				b.Already, b.Text = true, in.Node+" was already removed"
				err = nil
			}
			return nil, err
		}
		b.Target, b.Name = m.ID, m.Name
		silent := !v.Node(m.ID).Live(s)
		switch {
		case m.Leaving && in.Gone && silent && !s.IsAcker(m.ID) && m.HoldsLog():
			if err := checkDisconnected(s, v, m); err != nil {
				return nil, err
			}
			return &raftfsm.Command{Kind: raftfsm.CmdRemoveMember, Node: m.ID, Why: "its host is gone for good"}, nil
		case m.Leaving:
			b.Index, b.Text = s.LastEvent(), m.Name+" is already being removed"
			return nil, nil
		}
		if err := checkRemovable(s, v, m, silent && !in.Gone); err != nil {
			return nil, err
		}
		b.Warnings = status.RemovalWarnings(s, v, m)
		if in.DryRun {
			return nil, nil
		}
		m.Leaving = true
		return &raftfsm.Command{Kind: raftfsm.CmdMember, Member: &m}, nil
	})
	if index != 0 {
		b.Index = index
	}
	if err == nil && b.Index != 0 && b.Target == c.Self {
		c.resign(ctx) // the leader cannot be removed from the Raft group
	}
	return b, err
}

// checkRemovable returns an error if the node cannot be removed.
func checkRemovable(s *raftfsm.State, v *raftfsm.View, m raftfsm.Member, silent bool) error {
	switch no := raftfsm.CanDoWithout(s, v, m.ID, raftfsm.ForRemoval); {
	case no.Code == coded.CodeIsPrimary && s.Phase == raftfsm.PhaseRevoke:
		return beingReplaced(m)
	case no.Code == coded.CodeIsPrimary:
		return coded.Refused(coded.CodeIsPrimary, "%s", no.Text).
			WithHint("make another node the primary first: ha switchover, then ha remove %s", m.Name)
	case silent && m.HoldsLog() && v.Leading <= s.Policy.DeadAfter:
		return refusalError{Code: coded.CodeSilent, Text: m.Name + " has not reported to the coordinator yet"}
	case silent && m.HoldsLog():
		return coded.Refused(coded.CodeSilent, "%s does not answer: its mysqld may still be running and acknowledging", m.Name).
			WithHint("start the node's agent and try again; if its host is permanently gone: ha remove %s --gone", m.Name)
	case no.Code != "":
		return refusalError(no)
	}
	return nil
}

// checkDisconnected returns an error if m's mysqld is still connected as a replica to another member.
func checkDisconnected(s *raftfsm.State, v *raftfsm.View, m raftfsm.Member) error {
	for _, o := range s.DataMembers() {
		if n := v.Node(o.ID); m.ServerUUID != "" && n.Live(s) && slices.Contains(n.Report.Dumps, m.ServerUUID) {
			return coded.Refused(coded.CodeNeeded, "mysqld on %s is not gone: it still replicates from %s", m.Name, o.Name).
				WithHint("stop that mysqld, or start its agent and remove %s without --gone", m.Name)
		}
	}
	return nil
}
