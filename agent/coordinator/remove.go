package coordinator

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"ha/internal/api"
	"ha/internal/coded"
	"ha/internal/status"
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
		if err := c.checkRemovable(s, v, m, silent && !in.Gone); err != nil {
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
func (c *Coordinator) checkRemovable(s *raftfsm.State, v *raftfsm.View, m raftfsm.Member, silent bool) error {
	needed := func(format string, args ...any) error {
		return refusalError{Code: coded.CodeNeeded, Text: fmt.Sprintf(format, args...)}
	}
	switch {
	case len(s.DataMembers()) == 1 && !m.Witness:
		return needed("%s is the last node with a mysqld", m.Name)
	case m.ID == s.Primary && s.Phase == raftfsm.PhaseRevoke:
		return beingReplaced(m)
	case m.ID == s.Primary:
		return coded.Refused(coded.CodeIsPrimary, "%s is the primary", m.Name).
			WithHint("make another node the primary first: ha switchover, then ha remove %s", m.Name)
	case silent && m.HoldsLog() && v.Leading <= s.Policy.DeadAfter:
		return refusalError{Code: coded.CodeSilent, Text: m.Name + " has not reported to the coordinator yet"}
	case silent && m.HoldsLog():
		return coded.Refused(coded.CodeSilent, "%s does not answer: its mysqld may still be running and acknowledging", m.Name).
			WithHint("start the node's agent and try again; if its host is permanently gone: ha remove %s --gone", m.Name)
	}
	// Raft can remove a member only if a majority of the remaining voters is reachable.
	var voters, up []string
	for _, r := range c.Servers() {
		if _, member := s.Member(r.ID); !member {
			return refusalError{Code: coded.CodeInProgress, Text: "another node is being removed from the Raft group"}
		}
		if !r.Voter || r.ID == m.ID {
			continue
		}
		voters = append(voters, s.Name(r.ID))
		if n := v.Node(r.ID); r.ID == c.Self || n.Live(s) {
			up = append(up, s.Name(r.ID))
		}
	}
	if 2*len(up) <= len(voters) {
		slices.Sort(voters)
		return needed("without %s only %d of the remaining %d voting agents (%s) would answer: the cluster would lose its quorum; start the unreachable agents, or remove them first",
			m.Name, len(up), len(voters), strings.Join(voters, ", "))
	}
	after := s.Clone()
	for i := range after.Members {
		after.Members[i].Leaving = after.Members[i].Leaving || after.Members[i].ID == m.ID
	}
	attached := 0
	for _, a := range s.Ackers {
		if a.Node != m.ID && raftfsm.IsAttached(s, v, a) {
			attached++
		}
	}
	if s.IsAcker(m.ID) && attached+raftfsm.ReadySpares(s, v) < min(s.K, after.KPolicy()) {
		return needed("commits need acknowledgements from %s: no other replica can acknowledge now", m.Name)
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
