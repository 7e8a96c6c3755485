package raftfsm

import (
	"slices"

	"ha/coded"
)

func saysLetGo(r *Report) bool { return Says(r, coded.CodeLetGo) }

// Says tells whether a node reports a problem.
func Says(r *Report, code string) bool {
	return r != nil && slices.ContainsFunc(r.Problems, func(p Problem) bool { return p.Code == code })
}

// letGo says that the ackers of the epoch that is being closed may not know all that was
// acknowledged in it: only its primary does. It has said so, or so many of them were
// stopped before it that it may have been stopped after them, when it answers all.
func (d *decider) letGo() bool {
	r := d.v.Node(d.s.Primary).Report
	if DecodeCause(d.s.Cause, d.s.Why) == CauseAnswered || r != nil && r.Token.Epoch == d.s.Epoch && saysLetGo(r) {
		return true
	}
	left := 0
	for _, a := range d.s.Ackers {
		if Says(d.v.Node(a.Node).Report, coded.CodeLeftFirst) {
			left++
		}
	}
	return d.s.K > 0 && left >= Need(d.s.Ackers, d.s.K)
}
