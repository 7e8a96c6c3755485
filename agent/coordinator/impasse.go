// This file refuses a requested failover that would lose data, unless --allow-data-loss is given.

package coordinator

import (
	"fmt"

	"ha/api"
	"ha/health/status"
	"ha/internal/coded"
	"ha/raftfsm"
)

// planImpasse handles a failover request that cannot be completed without data loss, although enough agents
// answer. It adds the expected loss to the plan in b, or refuses the request.
func planImpasse(s *raftfsm.State, v *raftfsm.View, r raftfsm.Request, b *api.Begun) raftfsm.Refusal {
	if r.Kind != raftfsm.RequestFailover || b.Loss != "" {
		return raftfsm.Refusal{}
	}
	im, blocked := raftfsm.FindImpasse(s, v, r.Target)
	if !blocked {
		if why := raftfsm.IncompleteSuccessor(s, v, r.Target); why != "" && r.AllowLoss {
			b.Loss = "the transactions that the new primary lacks: " + why
		}
		return raftfsm.Refusal{}
	}
	code := coded.CodeCannotClose
	if im.Closed {
		code = coded.CodeNoCandidate
	}
	switch {
	case im.Successor == "":
		return raftfsm.Refusal{Code: code, Text: im.Why + "; " + im.Advice}
	case !r.AllowLoss:
		return raftfsm.Refusal{Code: code, Text: im.Why + "; " + im.Advice + ", or accept data loss with --allow-data-loss"}
	}
	successor := s.Name(im.Successor)
	b.Plan = []string{
		"a failover without data loss is not possible: " + im.Why,
		fmt.Sprintf("%s becomes the primary of epoch %d with the data it has, and the others replicate from it", successor, s.Epoch+1),
	}
	b.Loss = "rows that " + s.Name(s.Primary) + " wrote and " + successor + " lacks"
	if !im.Lost.IsEmpty() {
		b.Loss = fmt.Sprintf("%s that %s lacks and that may have been acknowledged (%s)",
			status.Plural(int(im.Lost.Count()), "transaction", "transactions"), successor, im.Lost)
	}
	return raftfsm.Refusal{}
}
