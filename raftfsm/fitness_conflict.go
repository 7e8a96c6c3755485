// This file judges a replica whose applier has stopped with an error that differing data can cause. Such an error does not
// show which side is wrong, and repairing or skipping it says nothing about the other rows.

package raftfsm

import "ha/internal/coded"

// hadConflict reports whether a member has had such an error since its data were last found equal. An agent before
// release 0.5.0 reports the error only while it lasts.
func hadConflict(r *Report) bool {
	return r.Conflict != "" || r.Replica != nil && r.Replica.MayShowDifference()
}

// ConflictAwaitsComparison reports whether a replica has got past a conflict, and can be compared with the primary.
func ConflictAwaitsComparison(s *State, r *Report) bool {
	isReplica := r.Node != s.WithReceiverAsPrimary().Primary
	return r.Conflict != "" && isReplica && !r.applierFailed() && canBeEqual(s, r)
}

func (r *Report) applierFailed() bool { return r.Replica != nil && r.Replica.SQLError != "" }

// canBeEqual reports whether a comparison with the primary could end the doubt about a replica.
func canBeEqual(s *State, r *Report) bool {
	return !s.Outdated(r.Node) && !PartialCopy(s, r) && !delayed(r)
}

// describeConflict returns an error code and a text that follows the member's name.
func (d *judge) describeConflict(r *Report) (code, text string) {
	if r.applierFailed() {
		return coded.CodeNotFollowing, "does not replicate from the primary, and may have other data (" + r.Conflict + ")"
	}
	text = "may not have the primary's data: its replication had stopped (" + r.Conflict + "). "
	if !canBeEqual(d.s, r) {
		return coded.CodeUnverified, text + "It cannot be compared, so run: ha rebuild --node " + d.name(r.Node) + " --from best"
	}
	return coded.CodeUnverified, text + "It is compared automatically"
}
