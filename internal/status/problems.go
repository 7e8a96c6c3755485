// This file decides how severe the problems that agents report are, and which of them degrade the cluster.

package status

import (
	"cmp"

	"ha/internal/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

// problemKind describes how a problem that an agent reports affects the cluster's status. The zero value is a
// warning that leaves the cluster's health unchanged. A problem that makes a node unfit needs no entry in
// problemKinds, because the cluster is then degraded anyway if it lacks an acker or a node to promote.
type problemKind struct {
	severity api.Severity
	// degrades is true if the problem, on any node, makes the cluster's health degraded.
	degrades bool
	// stopsClients is true if clients may be unable to write while the primary has the problem.
	stopsClients bool
	// losesRows is true if the problem, on the primary, can keep committed rows from reaching the replicas.
	losesRows bool
	// allowedOnFollower is true if the problem is a setting that a follower may have on purpose, such as a delay.
	allowedOnFollower bool
}

var problemKinds = map[string]problemKind{
	coded.CodeDiskFull:     {degrades: true, stopsClients: true},
	coded.CodeReadOnlyFS:   {degrades: true, stopsClients: true},
	coded.CodeDiskStall:    {degrades: true, stopsClients: true},
	coded.CodeDiskWait:     {degrades: true, stopsClients: true},
	coded.CodeDataRemoved:  {degrades: true, stopsClients: true},
	coded.CodeRaftDisk:     {degrades: true},
	coded.CodeAgentRefused: {degrades: true},
	coded.CodeTwoClusters:  {degrades: true, severity: api.Critical},
	coded.CodeSourceClosed: {degrades: true},
	coded.CodeUnreachable:  {degrades: true},
	coded.CodeInitFile:     {degrades: true},
	coded.CodeOtherFlavor:  {degrades: true},

	coded.CodeClusterOptions: {degrades: true},
	coded.CodeMysqldConfig:   {degrades: true},

	coded.CodeOfflineMode:   {stopsClients: true},
	coded.CodeRefusesWrites: {stopsClients: true},
	coded.CodeWritesLocked:  {stopsClients: true},
	coded.CodeVIPNotServed:  {stopsClients: true},
	coded.CodeVIPDuplicate:  {stopsClients: true},

	coded.CodeBinlogFilter:     {losesRows: true},
	coded.CodeVersionedByID:    {losesRows: true},
	coded.CodeUnloggedSequence: {losesRows: true},

	coded.CodeRestartPending: {severity: api.Info},

	coded.CodeDelay:      {allowedOnFollower: true},
	coded.CodeFilter:     {allowedOnFollower: true},
	coded.CodeSyncBinlog: {allowedOnFollower: true},
	coded.CodeFlushLog:   {allowedOnFollower: true},
}

// ProblemSeverity returns the severity with which the status shows a reported problem.
func ProblemSeverity(code string) api.Severity {
	return cmp.Or(problemKinds[code].severity, api.Warning)
}

// problemIssues adds the problems that a node's agent reports.
func (b *statusBuilder) problemIssues(m raftfsm.Member, r *raftfsm.Report) {
	if r.Overloaded() {
		b.degraded = b.degraded || m.ID == b.State.Primary // its reports may be seconds old
		b.issue(api.Warning, coded.CodeOverloaded, m.Name, "", "the host of %s is overloaded, and gets %d times the usual time to answer", m.Name, r.Slowdown)
	}
	for _, p := range r.Problems {
		kind := problemKinds[p.Code]
		if p.Code == "" && p.Text == "" || m.Follower && kind.allowedOnFollower { // older agents report empty problems
			continue
		}
		if kind.degrades || m.ID == b.State.Primary && (kind.stopsClients || kind.losesRows && len(b.State.DataMembers()) > 1) {
			b.degraded = true
		}
		b.issue(ProblemSeverity(p.Code), cmp.Or(p.Code, coded.CodeProblem), m.Name, p.Next, "%s: %s", m.Name, cmp.Or(p.Text, "its agent reports "+p.Code))
	}
}

// defectIssue reports a defect in a member's data that the coordinator has found and the member's agent has not.
func (b *statusBuilder) defectIssue(m raftfsm.Member, r *raftfsm.Report) {
	no := raftfsm.Defect(&b.State, b.View, m.ID)
	if no.Code == "" || raftfsm.HasProblem(r, no.Code) {
		return
	}
	if b.State.Outdated(m.ID) {
		b.degraded = true
	}
	b.issue(api.Warning, no.Code, m.Name, "", "%s", no.Text)
}
