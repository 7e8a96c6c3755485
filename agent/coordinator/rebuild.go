package coordinator

import (
	"context"
	"fmt"

	"ha/api"
	"ha/internal/size"
	"ha/raftfsm"
)

// AskRebuild records a rebuild request, or only returns its plan for a dry run.
func (c *Coordinator) AskRebuild(ctx context.Context, in api.AskRebuild) (api.RebuildBegun, error) {
	var b api.RebuildBegun
	index, err := c.record(ctx, func(s *raftfsm.State, v *raftfsm.View) (*raftfsm.Command, error) {
		to, err := FindNode(s, in.Node)
		if err != nil {
			return nil, err
		}
		request := raftfsm.RebuildRequest{Recipient: to.ID, Copying: in.Copying, By: in.By}
		if in.From != "" {
			from, err := FindNode(s, in.From)
			if err != nil {
				return nil, err
			}
			request.From = from.ID
		}
		b = api.RebuildBegun{Node: to.ID, Name: to.Name, Seen: s.LastEvent(), Choice: []string{}, Plan: []string{}}
		if old, ok := s.RebuildRequest(to.ID); ok && in.Seen != 0 && old.Index > in.Seen && old.By == in.By {
			b.Index = old.Index // the client is retrying a request that is already recorded
			return nil, nil
		}
		request, cands, no := raftfsm.PlanRebuild(s, v, request)
		for _, d := range cands {
			b.Choice = append(b.Choice, d.Text)
		}
		if no.Code != "" {
			return nil, refusalError(no)
		}
		b.Donor = s.Name(cands[0].Node)
		b.Plan = describeRebuild(s, request, b.Donor)
		if in.DryRun {
			return nil, nil
		}
		return &raftfsm.Command{Kind: raftfsm.CmdRebuildRequest, RebuildRequest: &request}, nil
	})
	if index != 0 {
		b.Index = index
	}
	return b, err
}

// describeRebuild returns the steps of a rebuild for the operator.
func describeRebuild(s *raftfsm.State, w raftfsm.RebuildRequest, donor string) []string {
	name := s.Name(w.Recipient)
	var plan []string
	add := func(format string, args ...any) { plan = append(plan, fmt.Sprintf(format, args...)) }
	if s.IsAcker(w.Recipient) {
		add("%s leaves the ack set", name)
	}
	if w.InPlace {
		add("mysqld on %s is stopped and its data is removed: the node has no data until the copy is complete", name)
	}
	where := "into a separate directory, leaving the node's current data untouched"
	if w.InPlace && w.Engine.Streams() {
		where = "in place of its old data"
	} else if w.InPlace {
		where = "by a temporary server"
	}
	slow := ""
	if w.Throttle > 0 {
		slow = fmt.Sprintf(", at %s/s at most", size.Text(w.Throttle))
	}
	by := ""
	if w.Engine.Streams() {
		by = " by " + string(w.Engine)
	}
	add("the data of %s is copied to %s%s, %s%s", donor, name, by, where, slow)
	add("mysqld on %s is stopped, the copied data replaces its data directory, and mysqld is started with a new server_uuid", name)
	add("the rebuilt node replicates from %s and acknowledges commits again", s.Name(s.Primary))
	switch {
	case w.InPlace:
	case s.Policy.RebuildKeepOld:
		add("the node's old data is kept until the next rebuild (rebuild_keep_old)")
	default:
		add("the node's old data is removed once the new data contains all its transactions; data that no other node has is kept")
	}
	return plan
}

// CancelRebuild cancels a requested or automatic rebuild.
func (c *Coordinator) CancelRebuild(ctx context.Context, in api.AskRebuild) (api.RebuildBegun, error) {
	var b api.RebuildBegun
	index, err := c.record(ctx, func(s *raftfsm.State, _ *raftfsm.View) (*raftfsm.Command, error) {
		m, err := FindNode(s, in.Node)
		if err != nil {
			return nil, err
		}
		b = api.RebuildBegun{Node: m.ID, Name: m.Name, Seen: s.LastEvent(), Choice: []string{}, Plan: []string{}}
		if !s.RebuildRequested(m.ID) && !s.Rebuilding(m.ID) {
			b.Already, b.Text = true, m.Name+" is not being rebuilt"
			return nil, nil
		}
		why := ""
		if in.By != "" {
			why = "by " + in.By
		}
		return &raftfsm.Command{Kind: raftfsm.CmdCancel, Node: m.ID, Why: why}, nil
	})
	b.Index = index
	return b, err
}
