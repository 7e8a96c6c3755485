// This file judges a replica whose agent suspects its data (Report.Suspicion). Either its applier has stopped with an
// error that differing data can cause, and repairing or skipping that says nothing about the other rows. Or it was filled
// from the binary logs, which lack whatever was written with sql_log_bin=0.

package raftfsm

import "ha/internal/coded"

// isSuspect reports whether a member's data must be compared before they are given up. An agent before release 0.5.0
// reports an applier error only while it lasts.
func isSuspect(r *Report) bool {
	return r.Suspicion != "" || r.Replica != nil && r.Replica.MayShowDifference()
}

// InDoubt reports whether the state or a member's report, which may be nil, says that its rows may differ from its source's.
func InDoubt(s *State, id NodeID, r *Report) bool {
	inherited := s.DoubtsSource() && s.External.Receiver == id
	return inherited || s.HasGap(id) || reportsDoubt(r)
}

// reportsDoubt reports whether a member's agent has any reason to have its data compared.
func reportsDoubt(r *Report) bool {
	return r != nil && isSuspect(r) || HasProblem(r, coded.CodeUnverified)
}

// SuspectAwaitsComparison reports whether a replica is suspected, and can be compared with the primary.
func SuspectAwaitsComparison(s *State, r *Report) bool {
	isReplica := r.Node != s.WithReceiverAsPrimary().Primary
	canBeEqual := !s.Outdated(r.Node) && !PartialCopy(s, r) && !delayed(r)
	return r.Suspicion != "" && isReplica && !s.DoubtsSource() && !r.applierFailed() && canBeEqual
}

func (r *Report) applierFailed() bool { return r.Replica != nil && r.Replica.SQLError != "" }

// describeSuspicion returns an error code and a text that follows the member's name.
func (d *judge) describeSuspicion(r *Report) (code, text string) {
	if r.applierFailed() {
		return coded.CodeNotFollowing, "does not replicate from the primary, and may have other data"
	}
	text = "may not have the primary's data: " + r.Suspicion + ". "
	if delayed(r) {
		rebuild := "ha rebuild --node " + d.name(r.Node) + " --from best"
		return coded.CodeUnverified, text + "Remove its delay until it has been compared, or run: " + rebuild
	}
	return coded.CodeUnverified, text + "It is compared automatically"
}
