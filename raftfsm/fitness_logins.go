package raftfsm

import "ha/coded"

// locksOut is for a replica that would refuse accounts that the primary lets in.
var locksOut = grades{UsePromote: lastResort}

// lostLogins describes the accounts that can log in to the primary but not to a replica; "" if
// there are none, or if the primary's agent is too old to report which accounts it locks out.
func lostLogins(primary, replica *Report) string {
	if primary == nil || primary.Level < levelBreaks {
		return ""
	}
	return ownProblem(primary, replica, coded.CodeLoginPlugin)
}
