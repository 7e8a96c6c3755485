// This file grades each defect of a member's data for each use, and defines the candidates of last resort.

package raftfsm

import (
	"slices"

	"ha/internal/coded"
)

// SkippingProblems are the settings with which a replica records GTIDs without applying all their changes.
var SkippingProblems = []string{coded.CodeFilter, coded.CodeSkipErrors, coded.CodeExecMode}

// missingRowProblems are the problem codes that mean that a replica may lack rows although it has their GTIDs.
var missingRowProblems = append([]string{coded.CodeUnverified}, SkippingProblems...)

// grade says how serious a member's defect is for one use, such as a promotion or a backup.
type grade int

const (
	fit        grade = iota
	avoid            // any other fit member is preferred
	lastResort       // refused, but a failover accepts it if no other member can be promoted
	unfit            // refused; a failover accepts it only if an operator accepts data loss
)

// grades says how serious one defect is for each use. A use that is not listed is not affected.
type grades map[Use]grade

var (
	// incomplete grades a replica that lacks rows, or is not proven to have all of them.
	incomplete = grades{UseAck: unfit, UsePromote: unfit, UseCutover: unfit, UseDonate: unfit, UseBackup: unfit, UseArchive: unfit}
	// doubtful grades settings with which a replica skips rows instead of stopping on an error.
	doubtful = grades{UsePromote: avoid, UseCutover: avoid, UseDonate: unfit, UseBackup: unfit, UseArchive: unfit}
	// lacksTables grades a replica that has all transactions but still lacks some tables.
	lacksTables = grades{UsePromote: lastResort, UseCutover: unfit, UseDonate: unfit, UseBackup: unfit}
	// lacksRows grades a replica that has all transactions but lacks rows of tables that are in use. It is a poor
	// acker, because a failover could not use commits that only this replica has received.
	lacksRows = grades{UseAck: avoid, UsePromote: unfit, UseCutover: unfit, UseDonate: unfit, UseBackup: unfit}
	// uncompared grades a replica of a primary that may have lost a change in a crash. The doubt is about the primary,
	// so the replica may replace it.
	uncompared = grades{UseCutover: unfit, UseDonate: unfit, UseBackup: unfit}
	// suspected grades a replica that may lack a change. It has usually been the primary with these rows, so that
	// promoting it is better than having no primary. As the only acker of a commit, it would be the only successor.
	suspected = grades{UseAck: avoid, UsePromote: lastResort, UseCutover: unfit, UseDonate: unfit, UseBackup: unfit}
	// shrunk grades a replica that has lost transactions and is fetching them again.
	shrunk = grades{UsePromote: lastResort, UseCutover: unfit, UseDonate: unfit, UseBackup: unfit}
	// filteredSource grades a replica of a primary that keeps some schemas out of its binary log.
	filteredSource = grades{UseDonate: unfit, UseBackup: unfit}
	// filtersBinlog grades a replica whose binary log filters differ from the primary's.
	filtersBinlog = grades{UsePromote: lastResort, UseArchive: unfit}
	// cannotServe grades settings with which a primary would reject its clients or its replicas.
	cannotServe = grades{UsePromote: lastResort, UseCutover: unfit}
	// loading grades a primary in the middle of an import.
	loading = grades{UseDonate: unfit, UseBackup: unfit}
)

// replicaProblems says how serious each problem code is on a replica. For UseAck, see also [AckProblems].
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
	coded.CodeOtherFlavor:   {UsePromote: lastResort, UseCutover: unfit},
	coded.CodeGTIDOff:       cannotServe,
	coded.CodeBinlogOff:     cannotServe,
	coded.CodeNoSemisync:    cannotServe,
	coded.CodeBinlogFormat:  {UsePromote: avoid, UseCutover: avoid},
	coded.CodeBinlogError:   {UsePromote: avoid, UseCutover: avoid},
}

// grade says how serious a gap is for a use.
func (g Gap) grade(use Use) grade {
	switch {
	case g.differs() && use == UseArchive:
		return unfit // an update that changes nothing on this replica is missing from its binary log
	case g.IsPrecaution():
		return uncompared[use]
	case g.Kind == GapSuspected:
		return suspected[use]
	case g.AffectsRows():
		return lacksRows[use]
	}
	return lacksTables[use]
}

// defect returns the worst known defect of a member's data for a use. It does not check whether the member
// runs, so it also applies to a sealed member.
func (d *judge) defect(id NodeID, use Use) (worst Refusal, g grade) {
	found := func(h grade, code, text string) {
		if h > g {
			worst, g = Refusal{Code: code, Text: d.name(id) + " " + text, Predicate: text}, h
		}
	}
	r, p := d.v.Node(id).Report, d.v.Node(d.s.Primary).Report
	// The primary's data are correct by definition, unless the cluster replicates from an external source.
	reference := id == d.s.Primary && d.s.External == nil
	if owner := d.clonedIdentity(id); owner != "" {
		found(incomplete[use], coded.CodeSameID,
			"has the same server identity (auto.cnf) as "+d.name(owner)+", so both would give the same GTIDs to different transactions")
	}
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
	if skipped := d.skippedOwn(r); !skipped.IsEmpty() {
		found(incomplete[use], coded.CodeGTIDShrunk, "lacks transactions that have its own server_id, and so cannot receive them: "+skipped.String())
	}
	if gap, ok := d.gapOf(id); ok {
		if h := gap.grade(use); h > g {
			code, text := d.describeGap(gap)
			found(h, code, text)
		}
	}
	if r != nil && r.Suspicion != "" && id != d.s.WithReceiverAsPrimary().Primary {
		code, text := d.describeSuspicion(r)
		found(suspected[use], code, text)
	}
	if lost := lostLogins(p, r); lost != "" {
		found(locksOut[use], coded.CodeLoginPlugin, "would lock clients out: "+lost)
	}
	source := p
	if id == d.s.Primary { // this member replicates from an external source, which sends no reports to compare with
		source = nil
	}
	if text := replicaOnlyProblem(source, r, coded.CodeTablespace); text != "" {
		found(lacksTables[use], coded.CodeTablespace, "is not suitable: "+text)
	}
	if filter := replicaOnlyProblem(p, r, coded.CodeBinlogFilter); filter != "" {
		found(filtersBinlog[use], coded.CodeBinlogFilter, "would not write all rows to its binary log: "+filter)
	}
	if id != d.s.Primary && HasProblem(p, coded.CodeBinlogFilter) {
		found(filteredSource[use], coded.CodeBinlogFilter, "may lack rows: the primary keeps some schemas out of its binary log")
	}
	if m, _ := d.s.Member(id); shrunk[use] > g && r != nil && r.Mysqld == MysqldRunning && r.ServerUUID == m.ServerUUID {
		if lost := d.s.Checkpoint(id).Beyond(r.Position()); !lost.IsEmpty() {
			found(shrunk[use], coded.CodeGTIDShrunk, "has lost transactions that it had executed: "+lost.String())
		}
	}
	return worst, g
}

// replicaOnlyProblem returns the text of a problem that a replica reports and the primary does not.
func replicaOnlyProblem(primary, replica *Report, code string) string {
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
		return "filters out replicated rows: " + p.Text
	case slices.Contains(missingRowProblems, p.Code):
		return "may lack rows: " + p.Text
	}
	return "is not suitable: " + p.Text
}

// grade returns the grade of a member's worst defect for a use.
func (d *judge) grade(id NodeID, use Use) grade {
	_, g := d.defect(id, use)
	return g
}

// unreliableAcks reports whether a member could lose transactions that it has acknowledged.
func (d *judge) unreliableAcks(id NodeID) bool { return d.grade(id, UseAck) == unfit }

// needsRebuild reports whether replication will never make a member's data equal to the primary's.
func (d *judge) needsRebuild(p, n *NodeView) bool {
	return d.s.Outdated(n.ID) || !d.lastingErrant(p, n).IsEmpty() || !d.skippedOwn(n.Report).IsEmpty()
}

// locksOut grades a replica that would reject accounts that the primary accepts.
var locksOut = grades{UsePromote: lastResort}

// lostLogins describes the accounts that can log in to the primary but not to a replica. It returns "" if there
// are none, or if the primary's agent is too old to report its own unusable accounts for comparison.
func lostLogins(primary, replica *Report) string {
	if primary == nil || primary.Level < levelBreaks {
		return ""
	}
	return replicaOnlyProblem(primary, replica, coded.CodeLoginPlugin)
}

// hasUnloggedTables reports whether the primary has found tables that exist only on some nodes.
func (d *judge) hasUnloggedTables() bool {
	return HasProblem(d.v.Node(d.s.Primary).Report, coded.CodeUnlogged)
}

// Defect returns the defect in a member's data that keeps it from being promoted, if any.
func Defect(s *State, v *View, id NodeID) Refusal {
	if refusal, g := newJudge(s, v).defect(id, UsePromote); g >= lastResort {
		return refusal
	}
	return Refusal{}
}
