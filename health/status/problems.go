// This file turns the problems that agents report into issues. Their effects are in package codes.

package status

import (
	"cmp"

	"ha/api"
	"ha/internal/coded"
	"ha/internal/coded/codes"
	"ha/raftfsm"
)

// ProblemSeverity returns the severity with which the status shows a reported problem.
func ProblemSeverity(code string) api.Severity {
	switch codes.EffectOf(code) {
	case codes.SplitsWrites:
		return api.Critical
	case codes.Informs:
		return api.Info
	}
	return api.Warning
}

// stopsClients reports whether clients may be unable to write while the primary has a problem.
func stopsClients(code string) bool {
	effect := codes.EffectOf(code)
	return effect == codes.StopsClients || effect == codes.StopsHost
}

// isExcused reports whether nothing is expected of a member, because it is a replica under maintenance.
func (b *statusBuilder) isExcused(m raftfsm.Member) bool {
	return m.Maintained() && m.ID != b.State.Primary
}

// differenceInMaintenance reports that a replica under maintenance differs. That is not excused, because the primary may be
// the one that is wrong.
func (b *statusBuilder) differenceInMaintenance(m raftfsm.Member) {
	if b.State.ComparisonFailed(m.ID) {
		next := "`ha verify --data` shows the difference; after the maintenance, `ha status` says how to resolve it"
		b.issue(api.Warning, coded.CodeUnverified, m.Name, next, "%s does not have the primary's data", m.Name)
	}
}

// problemsOf returns the problems of a live member that count.
func (b *statusBuilder) problemsOf(m raftfsm.Member) (counted []raftfsm.Problem) {
	for _, p := range b.Reports[m.ID].Report.Problems {
		empty := p.Code == "" && p.Text == "" // older agents report those
		intended := m.Follower && codes.EffectOf(p.Code) == codes.SuitsFollower
		if !empty && !intended && !b.isExcused(m) {
			p.Code = cmp.Or(p.Code, coded.CodeProblem)
			counted = append(counted, p)
		}
	}
	return counted
}

// problemIssues adds the problems that a node's agent reports.
func (b *statusBuilder) problemIssues(m raftfsm.Member, r *raftfsm.Report) {
	if r.Overloaded() {
		b.issue(api.Warning, coded.CodeOverloaded, m.Name, "", "the host of %s is overloaded, and gets %d times the usual time to answer", m.Name, r.Slowdown)
	}
	for _, p := range b.problemsOf(m) {
		if p.Code == coded.CodeDelay && b.State.Phase == raftfsm.PhaseRevoke {
			p.Next = "do not change the delay until there is a primary: mysqld would discard the transactions that it holds back"
		}
		b.issue(ProblemSeverity(p.Code), p.Code, m.Name, p.Next, "%s: %s", m.Name, cmp.Or(p.Text, "its agent reports "+p.Code))
	}
}

// defectIssue reports a defect in a member's data that the coordinator has found and the member's agent has not.
func (b *statusBuilder) defectIssue(m raftfsm.Member, r *raftfsm.Report) {
	no := raftfsm.Defect(&b.State, b.View, m.ID)
	reported := raftfsm.HasProblem(r, no.Code) || no.Code == coded.CodeNotFollowing // a stopped applier has its own issue
	if no.Code != "" && !reported {
		b.issue(api.Warning, no.Code, m.Name, "", "%s", no.Text)
	}
}

// suspectedReceiverIssue reports a doubt about the member that replicates from an external source. No agent can settle
// it, because a comparison needs an account on that source.
func (b *statusBuilder) suspectedReceiverIssue(m raftfsm.Member, r *raftfsm.Report) {
	applierFailed := r.Replica != nil && !r.Replica.SQLRunning && r.Replica.SQLError != ""
	hasOwnIssue := applierFailed || raftfsm.HasProblem(r, coded.CodeUnverified)
	if raftfsm.InDoubt(&b.State, m.ID, r) && !hasOwnIssue {
		b.issue(api.Warning, coded.CodeUnverified, m.Name, "compare them, and again after a repair: ha verify --data --user ACCOUNT --password-file FILE",
			"%s may not have the data of %s%s", m.Name, b.external.Address(), Colon(r.Suspicion))
	}
}

// slowDiskIssue reports a primary whose commits wait for its disk.
func (b *statusBuilder) slowDiskIssue() {
	faster, slow := raftfsm.SlowPrimaryDisk(&b.State, b.View)
	if !slow {
		return
	}
	next := "check the load and the limits of the disk of " + b.primary.Name
	if faster != "" {
		command := "ha switchover --to " + b.name(faster)
		if b.report.SlowCommitTime() > b.State.Policy.Lease { // the primary cannot wait for its commits
			command += " --end-blockers"
		}
		next = "run `" + command + "`, then " + next
	}
	b.issue(api.Warning, coded.CodeSlowDisk, b.primary.Name, next,
		"a sync of the disk of %s takes %d ms, and every commit waits for several", b.primary.Name, b.report.DiskSync.Milliseconds())
}
