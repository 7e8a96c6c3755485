// This file decides whether the primary is replaced because of its disk.

package raftfsm

import (
	"slices"
	"time"

	"ha/internal/coded"
)

// DiskProblems are the codes of disk problems. If one of them persists on the primary, the primary is replaced
// by a member with a healthy disk.
var DiskProblems = []string{coded.CodeDiskFull, coded.CodeReadOnlyFS, coded.CodeDiskStall, coded.CodeDiskWait}

func diskProblem(r *Report) (Problem, bool) {
	if r == nil {
		return Problem{}, false
	}
	return find(r.Problems, func(p Problem) bool { return slices.Contains(DiskProblems, p.Code) })
}

// refusesWrites reports whether a disk problem makes writes fail. A commit that meets it does not recover as from a
// stall: mysqld either sleeps for a minute, or prints a stack trace and aborts.
func refusesWrites(p Problem) bool {
	return p.Code == coded.CodeDiskFull || p.Code == coded.CodeReadOnlyFS || p.Code == coded.CodeDiskWait
}

// refusedWriteSooner is how many times sooner than hung_after a primary is replaced if its commits wait on such a disk.
const refusedWriteSooner = 30

// diskFailure returns a reason if the disk of the primary p is full, read-only or stalled.
//
// Within hung_after, the regular probes show the state of every disk. A decision before that rests only on probes that
// are newer than the trouble: the problem may have ended, or have struck the other hosts too.
func (d failoverPlanner) diskFailure(p *NodeView) reason {
	problem, found := diskProblem(p.Report)
	restartHelps := problem.Code == coded.CodeDiskWait
	if !found || !restartHelps && !d.closable() {
		return reason{}
	}
	limit := d.hungAfter(d.s.Primary)
	waited := p.Report.WaitingFor
	lasts := problem.For >= limit
	stopsCommits := refusesWrites(problem) && waited >= limit/refusedWriteSooner
	isProven := lasts || stopsCommits && d.probedWithin(d.s.Primary, p.ReportAge+waited)
	if !isProven {
		return reason{}
	}
	failed := diskFailed(d.name(d.s.Primary), problem.Code)
	if restartHelps {
		return failed
	}
	successors := d.successorsWithoutDiskProblem()
	for _, m := range successors {
		if lasts || d.probedWithin(m.ID, p.ReportAge+problem.For) {
			return failed
		}
	}
	if len(successors) == 0 {
		d.explain("the disk of %s is unhealthy (%s), and no other member could take over", d.name(d.s.Primary), problem.Code)
	}
	return reason{}
}

// successorsWithoutDiskProblem returns the members that could take over, and report no problem with their disks.
func (d failoverPlanner) successorsWithoutDiskProblem() []Member {
	var successors []Member
	for _, m := range d.s.DataMembers() {
		_, unhealthy := diskProblem(d.v.Node(m.ID).Report)
		if m.ID != d.s.Primary && d.checkTarget(m.ID).Code == "" && !unhealthy {
			successors = append(successors, m)
		}
	}
	return successors
}

// probeAskInterval is how often a node is asked to probe its disk. It is shorter than the interval of its reports.
const probeAskInterval = 20 * time.Millisecond

// probedWithin reports whether a node's report rests on a probe of its disk that began less than the given time ago. If
// not, it asks for a report, which makes the node probe.
func (d failoverPlanner) probedWithin(id NodeID, limit time.Duration) bool {
	n := d.v.Node(id)
	if n.Report != nil && n.Report.DiskProbeAge > 0 && n.ReportAge+n.Report.DiskProbeAge < limit {
		return true
	}
	if n.ReportAge >= probeAskInterval && !slices.Contains(d.out.Ask, id) {
		d.out.Ask = append(d.out.Ask, id)
	}
	d.recheck(probeAskInterval)
	return false
}

const (
	// SlowSync is the sync time from which a disk can be slow, if another host's is slowSyncRatio times as fast.
	SlowSync      = 20 * time.Millisecond
	slowSyncRatio = 5
	// verySlowSync is the sync time from which any disk is slow.
	verySlowSync = 250 * time.Millisecond
	// slowDiskAfter lets a burst pass, and lets the other hosts notice if the cause has struck them too.
	slowDiskAfter = 15 * time.Second
)

// syncsPerCommit is how many syncs a commit may have to wait for on a slow disk, with those of other commits and of
// InnoDB's flushing.
const syncsPerCommit = 40

// SlowCommitTime returns how long a commit may take because the server's disk is slow, or 0 if that is not slow.
func (r *Report) SlowCommitTime() time.Duration {
	if r.DiskSync < SlowSync {
		return 0
	}
	return syncsPerCommit * r.DiskSync
}

// ComparesDisks reports whether the primary's disk may soon count as slow. A busy replica otherwise has only two recent
// probes, which can both be fast by chance on a disk that it shares with the primary.
func (obs *Observations) ComparesDisks(s *State) bool {
	if s.Primary == "" {
		return false
	}
	r := obs.node(s.Primary).report
	return r != nil && r.DiskSync >= SlowSync
}

// SlowPrimaryDisk reports whether the primary's disk delays its commits, and returns a member that could take over
// with a much faster one, if any. That causes no failover, because the load may be what slows the disk.
func SlowPrimaryDisk(s *State, v *View) (faster NodeID, slow bool) {
	d, p := newJudge(s, v), v.Node(s.Primary)
	if !d.running(p) || p.Report.DiskSlowFor < slowDiskAfter {
		return "", false
	}
	limit := p.Report.DiskSync / slowSyncRatio
	for _, m := range s.DataMembers() {
		if m.ID == s.Primary || d.checkTarget(m.ID).Code != "" {
			continue
		}
		if took := v.Node(m.ID).Report.DiskSync; took > 0 && took <= limit {
			faster, limit = m.ID, took
		}
	}
	return faster, faster != "" || p.Report.DiskSync >= verySlowSync
}
