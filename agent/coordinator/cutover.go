package coordinator

import (
	"context"

	"ha/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

// Cutover records that the external source of a migration no longer accepts writes, so that a member can
// become the primary. A repeated request succeeds with Already set.
func (c *Coordinator) Cutover(ctx context.Context, in api.CutoverAt) (api.Begun, error) {
	var b api.Begun
	index, err := c.record(ctx, func(s *raftfsm.State, v *raftfsm.View) (*raftfsm.Command, error) {
		b = api.Begun{Epoch: s.Epoch, Seen: s.LastEvent(), Plan: []string{}, Target: in.Node, Name: s.Name(in.Node)}
		if s.External == nil {
			b.Already = true
			return nil, nil
		}
		if m, ok := raftfsm.MemberAhead(s, v, in.Node, in.Floor); in.Off && ok {
			return nil, refusalError{
				Code: coded.CodeBehind,
				Text: m.Name + " has received transactions that " + b.Name +
					" lacks, and will become the node that replicates from the external source within seconds",
			}
		}
		cmd := raftfsm.PlanCutover(s, v, in.Node, in.Floor)
		return &cmd, nil
	})
	b.Index = index
	return b, err
}

// HandBack begins to reverse a cutover by closing the primary's epoch. If it succeeds, the cluster has no
// primary or will soon have none, and the original external source may be made writable again.
func (c *Coordinator) HandBack(ctx context.Context, in api.CutoverAt) (api.Begun, error) {
	var b api.Begun
	index, err := c.record(ctx, func(s *raftfsm.State, _ *raftfsm.View) (*raftfsm.Command, error) {
		b = api.Begun{Epoch: s.Epoch, Seen: s.LastEvent(), Plan: []string{}}
		switch {
		case s.External != nil && s.External.Receiver == in.Node: // the cluster is confirmed to follow the source
			b.Already = true
			return nil, nil
		case in.Confirm:
			return nil, refusalError{Code: coded.CodeNotSettled, Text: "the cluster no longer replicates from its external source through " + s.Name(in.Node)}
		case s.FormerExternal == nil || s.Primary != in.Node:
			return nil, refusalError{
				Code: coded.CodeNotSettled,
				Text: "cannot hand the writes back: this node is not the primary, or the cluster was not migrated from an external source",
			}
		case s.Phase != raftfsm.PhaseSettled || s.Request != nil || s.Intent != nil:
			return nil, refusalError{Code: coded.CodeInProgress, Text: "another change of the cluster is under way"}
		}
		return &raftfsm.Command{Kind: raftfsm.CmdHandBack}, nil
	})
	b.Index = index
	return b, err
}
