// This file handles requests for a switchover or a failover, and words their plans.

package coordinator

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"ha/api"
	"ha/health/status"
	"ha/internal/coded"
	"ha/raftfsm"
)

// Switchover records a switchover request, or only returns its plan for a dry run.
func (c *Coordinator) Switchover(ctx context.Context, in api.Ask) (api.Begun, error) {
	return c.ask(ctx, raftfsm.RequestSwitchover, in)
}

// Failover records a failover request, or only returns its plan for a dry run.
func (c *Coordinator) Failover(ctx context.Context, in api.Ask) (api.Begun, error) {
	return c.ask(ctx, raftfsm.RequestFailover, in)
}

func (c *Coordinator) ask(ctx context.Context, kind raftfsm.RequestKind, in api.Ask) (api.Begun, error) {
	var b api.Begun
	index, err := c.record(ctx, func(s *raftfsm.State, v *raftfsm.View) (*raftfsm.Command, error) {
		var to raftfsm.Member
		if in.Node != "" {
			var err error
			if to, err = FindNode(s, in.Node); err != nil {
				return nil, err
			}
		}
		b = api.Begun{Target: to.ID, Name: to.Name, Primary: s.Name(s.Primary), Epoch: s.Epoch, Seen: s.LastEvent()}
		b.Index = findRequest(s, kind, to, in.Seen)
		if b.Index != 0 {
			return nil, nil // the client is retrying a request that is already recorded
		}
		var r raftfsm.Request
		var no raftfsm.Refusal
		if kind == raftfsm.RequestSwitchover {
			r, no = raftfsm.PlanSwitchover(s, v, to.ID)
		} else {
			r, no = raftfsm.PlanFailover(s, v, to.ID, in.AllowLoss)
		}
		switch {
		case no.Code == coded.CodeAlready:
			b.Already = true
			b.Text = no.Text
			b.Plan = []string{}
			return nil, nil
		case no.Code != "":
			return nil, refusalError(no)
		}
		r.Timeout, r.EndBlockers = in.Timeout, in.EndBlockers
		if r.Target != "" {
			b.Target, b.Name = r.Target, s.Name(r.Target)
		}
		b.Warnings = status.PromotionWarnings(s, v, r.Target)
		b.Plan, b.Loss = describeRequest(s, v, r)
		if no := planImpasse(s, v, r, &b); no.Code != "" {
			return nil, refusalError(no)
		}
		if in.DryRun {
			return nil, nil
		}
		return &raftfsm.Command{Kind: raftfsm.CmdRequest, Request: &r}, nil
	})
	if index != 0 {
		b.Index = index
	}
	return b, err
}

// findRequest returns the Raft index of a request with the same kind and target recorded after index seen, or 0.
func findRequest(s *raftfsm.State, kind raftfsm.RequestKind, to raftfsm.Member, seen uint64) uint64 {
	for _, e := range s.Events {
		if seen != 0 && e.Index > seen && e.IsRequest(s, kind, to.ID) {
			return e.Index
		}
	}
	return 0
}

// answering returns the sorted names of the nodes whose agents have reported recently.
func answering(s *raftfsm.State, v *raftfsm.View, ids []raftfsm.NodeID) []string {
	return s.Names(slices.DeleteFunc(slices.Clone(ids), func(id raftfsm.NodeID) bool { return !v.Node(id).Live(s) }))
}

// describeRequest describes a switchover or failover for the operator: its steps, and the data that may be lost.
func describeRequest(s *raftfsm.State, v *raftfsm.View, r raftfsm.Request) (plan []string, loss string) {
	add := func(format string, args ...any) { plan = append(plan, fmt.Sprintf(format, args...)) }
	ackers := s.AckerIDs()
	var others []raftfsm.NodeID
	for _, m := range s.DataMembers() {
		if m.ID != s.Primary {
			others = append(others, m.ID)
		}
	}
	old, need := s.Name(s.Primary), raftfsm.Need(s.Ackers, s.K)
	up := answering(s, v, ackers)
	closing := "no other node is guaranteed to have all of the primary's commits, because replication is asynchronous"
	if s.K > 0 {
		closing = fmt.Sprintf("a failover needs %d of the %d acknowledging nodes (%s), and %d are reachable now",
			need, len(ackers), strings.Join(s.Names(ackers), ", "), len(up))
	}
	to := s.Name(r.Target)
	if r.Kind == raftfsm.RequestSwitchover {
		add("%s is prepared: it catches up with %s and starts a new binary log", to, old)
		if len(r.Chain) > 0 {
			add("%s replicates from %s in advance, so that the new primary's first commit is acknowledged at once", strings.Join(s.Names(r.Chain), " and "), to)
		}
		if r.EndBlockers {
			add("%s is made read-only, which closes epoch %d; sessions that block this are killed", old, s.Epoch)
		} else {
			add("%s is made read-only, which closes epoch %d; "+
				"if a session blocks this, %s stays the primary and nothing has changed (--end-blockers then kills all client sessions)", old, s.Epoch, old)
		}
		if p := v.Node(s.Primary).Report; p != nil && p.Waiting > 0 {
			add("%s on %s for acknowledgements, which must arrive before the switchover can finish",
				status.Plural(p.Waiting, "commit waits", "commits wait"), old)
		}
		add("if %s fails during the switchover, %s", old, closing)
		add("%s becomes the primary of epoch %d, and the others replicate from it", to, s.Epoch+1)
		return plan, ""
	}
	primaryUp := v.Node(s.Primary).Live(s)
	if primaryUp {
		add("%s is made read-only, or killed if that takes too long, which closes epoch %d", old, s.Epoch)
	} else {
		add("epoch %d is closed without %s, which does not answer: %s", s.Epoch, old, closing)
	}
	live := answering(s, v, others)
	if !primaryUp && (s.K == 0 || len(up) < need) {
		wait := s.Policy.Lease + raftfsm.FenceSlack
		add("the reachable nodes may lack committed rows: "+
			"once the old primary's lease has expired (%s), the best reachable node (%s) becomes the primary anyway", wait, strings.Join(live, ", "))
		silent := slices.DeleteFunc(s.Names(ackers), func(name string) bool { return slices.Contains(up, name) })
		loss = "rows that " + old + " wrote and no other node has"
		if len(silent) > 0 {
			loss = fmt.Sprintf("rows that %s wrote and that may have reached only %s", old, strings.Join(silent, ", "))
		}
		loss += "; they are not recovered automatically when those hosts return"
	}
	switch {
	case to == "" && len(live) == 1:
		add("%s becomes the primary of epoch %d", live[0], s.Epoch+1)
	case to == "":
		add("the most advanced of %s becomes the primary of epoch %d, and the others replicate from it", strings.Join(live, ", "), s.Epoch+1)
	default:
		add("%s becomes the primary of epoch %d if it has every row that may have been acknowledged, "+
			"otherwise the best node that has them all is promoted; the others replicate from the new primary", to, s.Epoch+1)
	}
	return plan, loss
}

// RequestHandOver requests a switchover to the best replica, on behalf of a primary whose host is shutting down.
func (c *Coordinator) RequestHandOver(ctx context.Context, req api.HandOver) (struct{}, error) {
	_, err := c.record(ctx, func(s *raftfsm.State, v *raftfsm.View) (*raftfsm.Command, error) {
		if s.Primary != req.From {
			return nil, nil
		}
		r, no := raftfsm.PlanSwitchover(s, v, "")
		if no.Code != "" {
			return nil, refusalError(no)
		}
		// Kill sessions that block the switchover: the host is shutting down, so they would be lost anyway.
		r.Timeout, r.EndBlockers = req.Timeout, true
		return &raftfsm.Command{Kind: raftfsm.CmdRequest, Request: &r}, nil
	})
	return struct{}{}, err
}
