package raftfsm

import (
	"slices"
	"time"

	"ha/coded"
)

// coolDown is how long a primary that lives is still left alone after the last
// promotion. A coordinator that did not see that does not hold back.
func (d *decider) coolDown() time.Duration {
	if len(d.s.History) < 2 || d.v.PhaseAge >= d.v.Leading {
		return 0
	}
	return d.s.Policy.CoolDown - d.v.PhaseAge
}

// trigger says why the primary has to be replaced; empty: not. dead
// says that it does nothing for clients any more, nor will.
func (d *decider) trigger(p *NodeView) (why reason, dead bool) {
	name := d.name(d.s.Primary)
	r := p.Report
	if d.lost(p) {
		return unreachable(name), p.Age > 2*d.s.Policy.DeadAfter
	}
	if r != nil && d.fresh(p) {
		switch {
		case r.Mysqld == MysqldDown && r.Token.Epoch == d.s.Epoch:
			return mysqldDied(name, false, saysLetGo(r)), true
		case d.hangs(p):
			return mysqldHangs(name, false), false
		case r.Mysqld == MysqldRunning && r.SuperReadOnly && r.Token.Epoch == d.s.Epoch && d.v.PhaseAge > d.s.Policy.DeadAfter:
			return fenced(name), true
		}
		return d.diskTrigger(r), false
	}
	if p.Age <= d.s.Policy.DeadAfter {
		return reason{}, false
	}
	switch hears := d.hears(d.s.Policy.DeadAfter); {
	case !d.closable():
		d.why("nothing was heard of %s, and its epoch cannot be closed: start %s", name, d.wouldClose(d.liveAckers()))
		return reason{}, false
	case !hears: // none of its commits is acknowledged: for long it might as well be dead
		return unreachable(name), p.Age > 2*d.s.Policy.DeadAfter
	case p.Age > d.s.Policy.Lease+FenceSlack:
		return leaseExpired(name), true // it is fenced, or has no agent
	}
	d.why("nothing was heard of %s, but its replicas hear it: its agent is lost", name)
	d.recheck(retryStep)
	return reason{}, false
}

// DiskProblems are the codes of the problems for which a primary is replaced once
// they have lasted, if another member does not have them.
var DiskProblems = []string{coded.CodeDiskFull, coded.CodeReadOnlyFS, coded.CodeDiskStall, coded.CodeDiskWait}

func diskProblem(r *Report) (Problem, bool) {
	if r == nil {
		return Problem{}, false
	}
	for _, p := range r.Problems {
		if slices.Contains(DiskProblems, p.Code) {
			return p, true
		}
	}
	return Problem{}, false
}

// diskTrigger: the primary's disk has been full, read-only or stalled for too long.
func (d *decider) diskTrigger(r *Report) reason {
	problem, sick := diskProblem(r)
	curable := problem.Code == coded.CodeDiskWait
	if !sick || problem.For < d.s.Policy.HungAfter || !curable && !d.closable() {
		return reason{}
	}
	if curable || d.anotherIsWell() {
		return diskFailed(d.name(d.s.Primary), problem.Code)
	}
	d.why("the disk of %s is not well (%s), and nobody else could take over", d.name(d.s.Primary), problem.Code)
	return reason{}
}

// anotherIsWell says that there is a member that could take over and whose disk is well.
func (d *decider) anotherIsWell() bool {
	return slices.ContainsFunc(d.s.DataMembers(), func(m Member) bool {
		_, sick := diskProblem(d.v.Node(m.ID).Report)
		return m.ID != d.s.Primary && d.cannotTakeOver(m.ID).Code == "" && !sick
	})
}
