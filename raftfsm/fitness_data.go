package raftfsm

import (
	"slices"

	"ha/coded"
)

// SkippingProblems are the settings with which a replica records GTIDs without applying all their changes.
var SkippingProblems = []string{coded.CodeFilter, coded.CodeSkipErrors, coded.CodeExecMode}

// lackingProblems are the problems with which a replica may lack rows that its GTIDs promise.
var lackingProblems = append([]string{coded.CodeUnverified}, SkippingProblems...)

// grade is how much a defect speaks against a use.
type grade int

const (
	fit        grade = iota
	avoid            // any other fit member is preferred
	lastResort       // refused, but a failover takes it if nobody else can be promoted
	unfit            // refused; a failover takes it only if a person accepts the loss
)

// grades are those of one defect. A use that is not listed is not affected.
type grades map[Use]grade

var (
	// incomplete is for data that lack rows, or cannot be shown to have them all.
	incomplete = grades{UseAck: unfit, UsePromote: unfit, UseCutover: unfit, UseDonate: unfit, UseBackup: unfit, UseArchive: unfit}
	// doubtful is for settings that skip rows only after something else went wrong.
	doubtful = grades{UsePromote: avoid, UseCutover: avoid, UseDonate: unfit, UseBackup: unfit, UseArchive: unfit}
	// lacksUnlogged is for a replica that has the whole binary log, and lacks some tables all the same.
	lacksUnlogged = grades{UsePromote: lastResort, UseCutover: unfit, UseDonate: unfit, UseBackup: unfit}
	// lacksRows is the same for rows of tables that are in use. Its log is as good as ever, but no
	// other replica can be promoted with commits that only this one has received.
	lacksRows = grades{UseAck: avoid, UsePromote: unfit, UseCutover: unfit, UseDonate: unfit, UseBackup: unfit}
	// shrunk is for a replica that is receiving again what it lost.
	shrunk = grades{UsePromote: lastResort, UseCutover: unfit, UseDonate: unfit, UseBackup: unfit}
	// partial is for a replica of a primary that keeps some schemas out of its binary log.
	partial = grades{UseDonate: unfit, UseBackup: unfit}
	// logsLess is for a replica that keeps other schemas out of its binary log than the primary does.
	logsLess = grades{UsePromote: lastResort, UseArchive: unfit}
	// cannotServe is for settings with which a primary would keep out its clients or its replicas.
	cannotServe = grades{UsePromote: lastResort, UseCutover: unfit}
	// loading is for a primary in the middle of an import.
	loading = grades{UseDonate: unfit, UseBackup: unfit}
)

// replicaProblems grades the problems that a replica reports. [AckProblems] come on top.
var replicaProblems = map[string]grades{
	coded.CodeUnverified:    incomplete,
	coded.CodeFilter:        incomplete,
	coded.CodeSkipErrors:    doubtful,
	coded.CodeExecMode:      doubtful,
	coded.CodeDelay:         {UseCutover: unfit, UseBackup: avoid},
	coded.CodeNotRefilled:   {UsePromote: avoid},
	coded.CodeNoTLS:         {UsePromote: avoid},
	coded.CodeOfflineMode:   cannotServe,
	coded.CodeRefusesWrites: cannotServe,
	coded.CodeDataRemoved:   incomplete,
	coded.CodeGTIDOff:       cannotServe,
	coded.CodeBinlogOff:     cannotServe,
	coded.CodeNoSemisync:    cannotServe,
	coded.CodeBinlogFormat:  {UsePromote: avoid, UseCutover: avoid},
	coded.CodeBinlogError:   {UsePromote: avoid, UseCutover: avoid},
}

// defect returns the worst that is known against a member's data for a use. It does not ask
// whether the member runs, so it also holds for one that was sealed.
func (d *decider) defect(id NodeID, use Use) (worst Refusal, g grade) {
	found := func(h grade, code, text string) {
		if h > g {
			worst, g = Refusal{Code: code, Text: d.name(id) + " " + text, Predicate: text}, h
		}
	}
	r, p := d.v.Node(id).Report, d.v.Node(d.s.Primary).Report
	// The primary's data are the reference. Those of a receiver are not: it is a replica.
	reference := id == d.s.Primary && d.s.Outside == nil
	if r != nil {
		for _, problem := range r.Problems {
			h := replicaProblems[problem.Code][use]
			if reference {
				h = fit
			}
			if use == UseAck && slices.Contains(AckProblems, problem.Code) {
				h = unfit
			}
			if h > g {
				found(h, problem.Code, problemText(problem))
			}
		}
	}
	if reference {
		if why := d.loading(); why != "" {
			found(loading[use], coded.CodeLoading, "is loading data without the binary log ("+why+"): wait until that has ended")
		}
		return worst, g
	}
	if b := d.breakAgainst(id); b != nil {
		found(incomplete[use], b.Code, b.Consequence())
	}
	if gap, ok := d.gapOf(id); ok {
		h := lacksUnlogged[use]
		if gap.AffectsRows() {
			h = lacksRows[use]
		}
		if h > g {
			code, text := d.describeGap(gap)
			found(h, code, text)
		}
	}
	if lost := lostLogins(p, r); lost != "" {
		found(locksOut[use], coded.CodeLoginPlugin, "would lock clients out: "+lost)
	}
	other := p
	if id == d.s.Primary { // a receiver, of whose source nothing is known
		other = nil
	}
	if text := ownProblem(other, r, coded.CodeTablespace); text != "" {
		found(lacksUnlogged[use], coded.CodeTablespace, "is not suited: "+text)
	}
	if filter := ownProblem(p, r, coded.CodeBinlogFilter); filter != "" {
		found(logsLess[use], coded.CodeBinlogFilter, "would not pass on all rows: "+filter)
	}
	if id != d.s.Primary && Says(p, coded.CodeBinlogFilter) {
		found(partial[use], coded.CodeBinlogFilter, "may lack rows: the primary keeps some schemas out of its binary log")
	}
	if m, _ := d.s.Member(id); shrunk[use] > g && r != nil && r.Mysqld == MysqldRunning && r.ServerUUID == m.ServerUUID {
		if lost := d.s.Checkpoint(id).Minus(r.Position()); !lost.IsEmpty() {
			found(shrunk[use], coded.CodeGTIDShrunk, "has lost transactions that it had executed: "+lost.String())
		}
	}
	return worst, g
}

// ownProblem returns the text of a problem that a replica reports and the primary does not.
func ownProblem(primary, replica *Report, code string) string {
	if replica == nil {
		return ""
	}
	for _, p := range replica.Problems {
		if p.Code == code && (primary == nil || !slices.Contains(primary.Problems, p)) {
			return p.Text
		}
	}
	return ""
}

func problemText(p Problem) string {
	switch {
	case p.Code == coded.CodeFilter:
		return "leaves out rows that it is sent: " + p.Text
	case slices.Contains(lackingProblems, p.Code):
		return "may lack rows: " + p.Text
	}
	return "is not suited: " + p.Text
}

// grade is that of a member's worst defect for a use.
func (d *decider) grade(id NodeID, use Use) grade {
	_, g := d.defect(id, use)
	return g
}

// worthlessAcks says that a member may not hold what it acknowledges.
func (d *decider) worthlessAcks(id NodeID) bool { return d.grade(id, UseAck) == unfit }

// needsCopy says that replication will never make a member's data equal to the primary's.
func (d *decider) needsCopy(p, n *NodeView) bool {
	return d.s.Outdated(n.ID) || !d.provenErrant(p, n).IsEmpty()
}
