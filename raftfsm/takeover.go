package raftfsm

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ha/coded"
)

// TakeOver says in what time a member could succeed the primary, or why it could not. Whether it is
// fit is for [Fitness] to say; this adds whether it has the transactions, and how long it needs to
// apply them. The text of a refusal does not begin with the member's name.
func TakeOver(s *State, v *View, id NodeID) (time.Duration, Refusal) {
	d := &decider{s: s, v: v}
	n, p := v.Node(id), v.Node(s.Primary)
	no := func(code, format string, args ...any) (time.Duration, Refusal) {
		return 0, Refusal{Code: code, Text: fmt.Sprintf(format, args...)}
	}
	unfit := d.fitness(id, UsePromote)
	switch {
	case unfit.Code == coded.CodeSilent && (n.Report == nil || n.Age > s.Policy.DeadAfter):
		return no(coded.CodeSilent, "is silent")
	case unfit.Code == coded.CodeSilent:
		return no(coded.CodeSilent, "its mysqld is %s", n.Report.Mysqld)
	case unfit.Code != "" && unfit.Code != coded.CodeNotFollowing:
		return no(unfit.Code, "%s", cmp.Or(unfit.Predicate, unfit.Text))
	}
	c := n.Report.Replica
	switch {
	case c != nil && c.SQLError != "":
		return no(coded.CodeBehind, "cannot apply")
	case d.running(p) && s.Phase != PhaseRevoke:
		switch unreceived := p.Report.Executed.Minus(n.Report.Position()).Count(); {
		case c == nil || !c.IORunning || c.SourceUUID != s.PrimaryUUID || unreceived > 0 && c.Silence > StandsAfter:
			return no(coded.CodeNotFollowing, "does not receive")
		case unfit.Code != "":
			return no(unfit.Code, "does not apply")
		case unreceived > switchoverBehind:
			return no(coded.CodeBehind, "has not received %d transactions", unreceived)
		}
	default:
		if lacks := d.lacksAcknowledged(id); !lacks.IsEmpty() {
			return no(coded.CodeBehind, "lacks transactions that may have been acknowledged: %s", lacks)
		}
	}
	if n.Backlog > 0 && delayed(n.Report) {
		return no(coded.CodeBehind, "is delayed on purpose and has to apply %s", n.Backlogged())
	}
	return n.Drain(), Refusal{}
}

// Defect returns what is wrong with a member's data that keeps it from being promoted, if anything.
func Defect(s *State, v *View, id NodeID) Refusal {
	if no, g := (&decider{s: s, v: v}).defect(id, UsePromote); g >= lastResort {
		return no
	}
	return Refusal{}
}

// LastResort says that a member is refused a promotion, and that a failover would take it all the same
// if there were nobody else.
func LastResort(s *State, v *View, id NodeID) bool {
	d := &decider{s: s, v: v}
	no, g := d.defect(id, UsePromote)
	return g == lastResort && d.fitness(id, UsePromote) == no
}

// NotRebuilt says why a replica will not be rebuilt until somebody acts. If commitsWait, no rebuild can
// begin: it needs a commit, and with availability=strict none ends while too few ackers are attached.
// Otherwise why is set for an outdated member whose rebuild has to be requested.
func NotRebuilt(s *State, v *View, id NodeID) (why string, commitsWait bool) {
	d := &decider{s: s, v: v}
	m, _ := s.Member(id)
	p := v.Node(s.Primary)
	if id == s.Primary || m.Witness || !d.running(p) {
		return "", false
	}
	detached := func(a Acker) bool { return !slices.Contains(p.Report.Attached, a.ServerUUID) }
	if s.Policy.Availability == Strict && !p.Report.SuperReadOnly && len(slices.DeleteFunc(slices.Clone(s.Ackers), detached)) < s.K {
		return "commits wait for an acknowledgement", true
	}
	if _, leased := s.Rebuild(id); leased || !s.Outdated(id) || v.Node(id).Report == nil {
		return "", false
	}
	_, o := d.copyObstacle(m)
	return o.lasting, false
}

// olderOf gives one of the others that could not follow this one, as its MySQL is of an older
// series. The present primary does not count: it is the last that is upgraded.
func (d *decider) olderOf(id NodeID, others []NodeID) NodeID {
	mine := d.v.Node(id).Report
	for _, o := range others {
		r := d.v.Node(o).Report
		if o != id && o != d.s.Primary && mine != nil && r != nil && r.Version != "" && CompareVersions(mine.Version, r.Version) > 0 {
			return o
		}
	}
	return ""
}

func delayed(r *Report) bool { return Says(r, coded.CodeDelay) }
