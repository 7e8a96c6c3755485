// This file answers an orchestrator that stops one host at a time, and counts a member that is out of service as that one.

package raftfsm

import (
	"slices"

	"ha/internal/coded"
)

// OutOfService returns why a member does not do all of its work, or "".
func OutOfService(s *State, v *View, id NodeID) string {
	d, n := newJudge(s, v), v.Node(id)
	m, _ := s.Member(id)
	switch {
	case !n.Live(s):
		return m.Name + " does not answer"
	case m.Leaving || d.stopping(id):
		return m.Name + " is being stopped or removed"
	case m.Maintained():
		return m.Name + " is under maintenance"
	case s.Rebuilding(id) || s.RebuildRequested(id):
		return m.Name + " is being rebuilt"
	case m.Witness && !m.KeepsLog:
		return ""
	case !d.running(n):
		return m.Name + " has no running server"
	case id == s.Primary:
		return ""
	case !m.Witness && !d.replicatesFromPrimary(n):
		return m.Name + " does not replicate"
	case !m.Follower && s.KPolicy() > 0 && !Protects(s, v, id):
		return m.Name + " does not acknowledge commits"
	}
	return ""
}

// CanDrain decides whether the cluster can do without whichever member the orchestrator stops next. If members are out
// of service and can say so, it will stop only one of them. A silent member may still count as available there.
func CanDrain(s *State, v *View) Refusal {
	d := newJudge(s, v)
	if p := v.Node(s.Primary); s.Phase != PhaseSettled || s.Request != nil || !d.running(p) || p.Report.SuperReadOnly {
		return needed("the cluster has no settled primary")
	}
	live := slices.DeleteFunc(slices.Clone(s.Members), func(m Member) bool { return !v.Node(m.ID).Live(s) })
	next := slices.DeleteFunc(slices.Clone(live), func(m Member) bool { return OutOfService(s, v, m.ID) == "" })
	if len(next) == 0 {
		next = live
	}
	for _, m := range next {
		if no := CanDoWithout(s, v, m.ID, ForShutdown); no.Code != "" {
			return no
		}
	}
	return Refusal{}
}

// checkShutdown is like checkStop, but the member's vote is missing too, and a primary cannot refuse to go.
func (d *judge) checkShutdown(m Member) Refusal {
	if !d.votesWithout(m.ID).Majority() {
		return needed("the cluster would lose its quorum without %s", m.Name)
	}
	if m.ID == d.s.Primary && !slices.ContainsFunc(d.s.DataMembers(), func(o Member) bool {
		no := Fitness(d.s, d.v, o.ID, UsePromote)
		return o.ID != m.ID && (no.Code == "" || no.Code == coded.CodeNewer)
	}) {
		return needed("no other node can take over from %s", m.Name)
	}
	return d.checkStop(m)
}
