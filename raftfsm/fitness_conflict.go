// This file judges a replica whose applier has stopped with an error that differing data can cause. Such an error does not
// show which side is wrong, and repairing or skipping it says nothing about the other rows.

package raftfsm

// hadConflict reports whether a member has had such an error since its data were last found equal. An agent before
// release 0.5.0 reports the error only while it lasts.
func hadConflict(r *Report) bool {
	return r.Conflict != "" || r.Replica != nil && r.Replica.MayShowDifference()
}

// ConflictAwaitsComparison reports whether a replica has got past a conflict, and is in doubt until it is compared with the
// primary. A member that cannot be equal to the primary is not compared, and its other defect decides how it is used.
func ConflictAwaitsComparison(s *State, r *Report) bool {
	if r == nil || r.Conflict == "" || r.Node == s.WithReceiverAsPrimary().Primary {
		return false
	}
	stillStopped := r.Replica != nil && r.Replica.SQLError != ""
	cannotBeEqual := s.Outdated(r.Node) || PartialCopy(s, r) || delayed(r)
	return !stillStopped && !cannotBeEqual
}

// describeConflict returns a text that follows the member's name.
func describeConflict(r *Report) string {
	return "may not have the primary's data: its replication had stopped (" + r.Conflict + "). It is compared automatically"
}
