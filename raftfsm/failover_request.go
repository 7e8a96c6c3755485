package raftfsm

import (
	"fmt"
	"slices"

	"ha/internal/coded"
)

// PlanFailover validates an operator's failover and returns the request to commit. The member to becomes the
// primary; if to is empty, the best candidate does.
func PlanFailover(s *State, v *View, to NodeID, allowLoss bool) (Request, Refusal) {
	d := newDecider(s, v)
	m, member := s.Member(to)
	switch {
	case s.Primary == "" && !(s.cutsOver() && allowLoss):
		return Request{}, Refusal{
			Code: coded.CodeNotSettled,
			Text: "the cluster has no primary to replace: it is still starting, or replicates from an external source",
		}
	case to != "" && (!member || m.Witness):
		return Request{}, Refusal{Code: coded.CodeNoData, Text: string(to) + " is not a member with a mysqld"}
	case to == s.Primary && to != "":
		return Request{}, Refusal{Code: coded.CodeIsPrimary, Text: s.Name(to) + " is the primary that the failover would replace"}
	case s.Rebuilding(to):
		return Request{}, Refusal{Code: coded.CodeRebuilding, Text: m.Name + " is being rebuilt"}
	case s.Phase == PhasePromote && !allowLoss,
		s.Phase == PhasePromote && d.fresh(v.Node(s.Primary)) && v.PhaseAge < restartTimeout:
		return Request{}, Refusal{Code: coded.CodeNotSettled, Text: s.Name(s.Primary) + " is still being promoted"}
	case s.Request != nil && !(allowLoss && s.Phase == PhaseRevoke):
		return Request{}, Refusal{Code: coded.CodeInProgress, Text: "a " + string(s.Request.Kind) + " is under way"}
	case !allowLoss && !d.closable() && !d.fresh(v.Node(s.Primary)):
		return Request{}, Refusal{
			Code: coded.CodeCannotClose,
			Text: "epoch " + fmt.Sprint(s.Epoch) + " cannot be closed: acknowledged rows may be on hosts that do not answer; start " +
				d.failover.neededToClose(d.liveAckers()) + ", or accept their loss",
		}
	case !slices.ContainsFunc(s.DataMembers(), func(m Member) bool { return m.ID != s.Primary && d.fresh(v.Node(m.ID)) }):
		return Request{}, Refusal{Code: coded.CodeNoCandidate, Text: "no replica that could be promoted is reachable"}
	}
	if refusal := d.failover.noFitSuccessor(to); refusal.Code != "" && !allowLoss {
		return Request{}, Refusal{Code: refusal.Code, Text: refusal.Text + "; --allow-data-loss promotes it anyway"}
	}
	if empty := d.failover.emptyCandidates(); to == "" && allowLoss && len(empty) > 0 {
		return Request{}, Refusal{
			Code: coded.CodeNoCandidate,
			Text: "all other reachable members are empty (" + names(s, empty) + "): name one of them to start over without data",
		}
	}
	return Request{Kind: RequestFailover, Target: to, AllowLoss: allowLoss}, Refusal{}
}

// noFitSuccessor refuses a failover to a member whose data are incomplete. If no member is named, it refuses
// only if the data of all replicas are incomplete.
func (d failoverPlanner) noFitSuccessor(to NodeID) (refusal Refusal) {
	for _, m := range d.s.DataMembers() {
		if m.ID == d.s.Primary || to != "" && m.ID != to {
			continue
		}
		defect, g := d.defect(m.ID, UsePromote)
		if g < unfit {
			return Refusal{}
		}
		refusal = defect
	}
	return refusal
}

// emptyCandidates returns the reachable replicas if none of them has any transactions, and nil otherwise.
func (d failoverPlanner) emptyCandidates() (empty []NodeID) {
	for _, m := range d.s.DataMembers() {
		n := d.v.Node(m.ID)
		if d.s.Rebuilding(m.ID) || m.ID == d.s.Primary || !d.fresh(n) {
			continue
		}
		if n.Report.Mysqld != MysqldRunning || !n.Report.Position().IsEmpty() {
			return nil
		}
		empty = append(empty, m.ID)
	}
	return empty
}
