// This file records the members whose tables or rows differ although their GTID sets are equal.

package raftfsm

import (
	"slices"

	"ha/internal/coded"
)

// Writes with sql_log_bin=0 leave no trace in the GTID sets. The primary's agent finds the members that lack
// such writes. The coordinator records them in the state, so that a failover knows them after that agent is gone.

// Gap says how a member differs from the primary although it has the primary's GTIDs.
type Gap struct {
	Node NodeID  `json:"node"`
	Text string  `json:"text"`
	Kind GapKind `json:"kind,omitempty"`
	// Load is the time at which the primary noticed the cause, in Unix milliseconds. It identifies the SQL dump of a
	// GapDump. A GapAhead has it only while it is a precaution, and no difference has been found.
	Load int64 `json:"load,omitempty"`
}

// GapKind says in what way a member's data differ from the primary's.
type GapKind string

// The kinds of gaps.
const (
	GapTables   GapKind = ""         // the member lacks tables
	GapDump     GapKind = "dump"     // the member may lack rows of an SQL dump that was loaded on the primary
	GapCompared GapKind = "compared" // `ha verify --data` has found different rows, of unknown cause
	GapAhead    GapKind = "ahead"    // the primary may have lacked rows when it was promoted, or lost some in a crash
	// GapSuspected marks a member that has not been compared, although a crash or another member's result suggests a difference.
	GapSuspected GapKind = "suspected"
)

// LevelPrecautions is the first level at which the state tells a precaution from a difference, and knows GapSuspected.
const LevelPrecautions = 5

// Repair records the end of a difference that was only on one replica. Until then, that replica's binary log may lack
// updates, and its backups may hold wrong rows.
type Repair struct {
	Node NodeID `json:"node"`
	At   int64  `json:"at"` // in Unix milliseconds
}

// AffectsRows reports whether the gap concerns rows rather than tables. Only a full comparison or a rebuild clears it.
func (g Gap) AffectsRows() bool { return g.Kind != GapTables }

// differs reports whether the member's rows differ for an unknown reason, so that its binary log may lack updates.
func (g Gap) differs() bool { return g.Kind == GapCompared || g.Kind == GapAhead }

// IsUnlogged reports whether the gap is put down to a change that is not in the binary log.
func (g Gap) IsUnlogged() bool { return g.Kind != GapCompared && g.Kind != GapSuspected }

// IsPrecaution reports whether the only doubt is about the primary, which may have lost a change that the member has.
func (g Gap) IsPrecaution() bool { return g.Kind == GapAhead && g.Load != 0 }

// RowsDiffer reports whether the state records that a member's rows differ for an unknown reason.
func (s *State) RowsDiffer(id NodeID) bool { return rowsDiffer(s.Gaps, id) }

// HasGap reports whether the state records that a member may not have the primary's tables and rows.
func (s *State) HasGap(id NodeID) bool {
	return slices.ContainsFunc(s.Gaps, func(g Gap) bool { return g.Node == id })
}

// ComparisonFailed reports whether a comparison has found other rows on a member.
func (s *State) ComparisonFailed(id NodeID) bool {
	return slices.ContainsFunc(s.Gaps, func(g Gap) bool { return g.Node == id && g.Kind == GapCompared })
}

// MisleadsReaders reports whether a comparison has found other rows on a replica, and another replica can take its readers.
// Only the ack set shows which replicas work. Without such a one, reads go on rather than fail. The state does not have the
// result of every comparison, so r is the replica's report, or nil.
func (s *State) MisleadsReaders(id NodeID, r *Report) bool {
	differs := s.ComparisonFailed(id) || ReportsDifference(r) && !PartialCopy(s, r)
	return differs && slices.ContainsFunc(s.DataMembers(), func(m Member) bool {
		inService := s.IsAcker(m.ID) && !m.Leaving && !m.Maintained()
		return inService && m.ID != s.Primary && m.ID != id && !s.HasGap(m.ID)
	})
}

func rowsDiffer(gaps []Gap, id NodeID) bool {
	return slices.ContainsFunc(gaps, func(g Gap) bool { return g.Node == id && g.differs() })
}

// applyGaps records the members that lack data that were written on the primary with sql_log_bin=0.
func (s mutation) applyGaps(c Command) {
	newDump := func(g Gap) bool {
		return g.Kind == GapDump && !slices.ContainsFunc(s.Gaps, func(o Gap) bool { return o.Kind == GapDump && o.Load >= g.Load })
	}
	if slices.ContainsFunc(c.Gaps, newDump) {
		s.UnloggedAt = c.At
	}
	for _, g := range s.Gaps {
		switch {
		case !g.differs() || rowsDiffer(c.Gaps, g.Node):
		case g.IsPrecaution() && s.At(LevelPrecautions): // the rows were equal
		case g.Kind == GapCompared && s.replicaAgrees():
			s.addRepair(Repair{Node: g.Node, At: c.At})
		default: // the change may have been on the primary, and then no binary log has it
			s.UnloggedAt = c.At
		}
	}
	s.setGaps(c.Gaps)
}

// replicaAgrees reports whether some replica is not known to differ from the primary.
func (s mutation) replicaAgrees() bool {
	return slices.ContainsFunc(s.DataMembers(), func(m Member) bool {
		return m.ID != s.Primary && !m.Follower && !s.HasGap(m.ID)
	})
}

// addRepair replaces a member's last repair, and forgets the earlier repairs of nodes that have left the cluster.
func (s mutation) addRepair(r Repair) {
	s.Repairs = append(slices.DeleteFunc(s.Repairs, func(o Repair) bool {
		_, member := s.Member(o.Node)
		return o.Node == r.Node || !member
	}), r)
}

func (s mutation) setGaps(gaps []Gap) {
	s.Gaps = slices.Clone(gaps)
	if len(gaps) == 0 {
		s.Gaps = nil // use nil, so that the state equals one restored from a snapshot
	}
}

// rebaseGaps updates State.Gaps after the promotion c. They describe differences from the former primary, and a member
// without one is only taken to have that primary's rows. If there is a doubt whether the new primary has them too, every
// member needs a gap until it is compared.
func (s mutation) rebaseGaps(c Command, former NodeID) {
	isOwn := func(g Gap) bool { return g.Node == s.Primary }
	own, _ := find(s.Gaps, isOwn)
	name := s.Name(s.Primary)
	precise := s.At(LevelPrecautions) && !c.Unverified
	// Such a member may be the one that has the new primary's rows.
	anotherDiffers := slices.ContainsFunc(s.Gaps, func(g Gap) bool { return !g.IsUnlogged() })
	switch {
	case precise && own.IsPrecaution():
		s.doubtOthers(Gap{Kind: GapSuspected, Load: own.Load, Text: name + " has replaced a primary that may have lost a change"})
	case precise && own.Kind == GapSuspected:
		s.doubtOthers(Gap{Kind: GapAhead, Load: own.Load, Text: name + " may have lacked a change when it was promoted"})
	case c.Unverified || own.AffectsRows():
		s.Gaps = nil
		s.doubtOthers(Gap{Kind: GapAhead, Text: name + " was promoted although it lacked rows"})
	case precise && anotherDiffers && former != s.Primary:
		s.doubtOthers(Gap{Kind: GapSuspected, Load: c.At, Text: name + " was promoted while a replica's rows were in doubt"})
	default:
		s.setGaps(slices.DeleteFunc(s.Gaps, isOwn))
	}
}

// doubtOthers gives each replica without a gap the one in doubt, and removes the primary's.
func (s mutation) doubtOthers(doubt Gap) {
	var gaps []Gap
	for _, m := range s.DataMembers() {
		gap, known := find(s.Gaps, func(g Gap) bool { return g.Node == m.ID })
		switch {
		case m.ID == s.Primary, m.Follower && !known:
			continue
		case !known:
			gap = doubt
			gap.Node = m.ID
			gap.Text += ", and " + m.Name + " has not been compared with it yet"
		case !gap.AffectsRows(): // equal table names must not end the doubt about its rows
			gap.Kind, gap.Load = GapDump, doubt.Load
		}
		gaps = append(gaps, gap)
	}
	s.setGaps(gaps)
}

// recordGaps records which members the primary reports as lacking data. It returns true if it added a command.
func (d *decider) recordGaps() bool {
	i := d.integrity()
	if i == nil || i.Epoch != d.s.Epoch || !d.s.At(levelBreaks) || slices.Equal(i.Gaps, d.s.Gaps) {
		return false
	}
	d.commit(Command{Kind: CmdGaps, Gaps: i.Gaps})
	return true
}

// gapOf returns how a member's data differ from the primary's. It prefers the primary's report to the state.
func (d *judge) gapOf(id NodeID) (Gap, bool) {
	gaps := d.s.Gaps
	if i := d.integrity(); i != nil && i.Epoch == d.s.Epoch {
		gaps = i.Gaps
	} else if i != nil {
		gaps = slices.Concat(i.Gaps, gaps)
	}
	return find(gaps, func(g Gap) bool { return g.Node == id })
}

// mayHaveRightRows reports whether a member differs from the primary in a way that does not show which of them is wrong.
// No history of roles can tell that, so a rebuild keeps the old data of every such member.
func (d *judge) mayHaveRightRows(id NodeID) bool {
	gap, found := d.gapOf(id)
	return gap.Kind == GapAhead || found && !gap.IsUnlogged()
}

// mayHaveOwnWrites reports whether a member's gap may consist of rows that clients wrote, and that the primary lacks.
func (d *judge) mayHaveOwnWrites(id NodeID) bool {
	gap, _ := d.gapOf(id)
	return gap.Kind == GapAhead || d.mayHaveRightRows(id) && id == d.s.formerPrimary()
}

// formerPrimary returns the last primary before the present one, or "".
func (s *State) formerPrimary() NodeID {
	for _, epoch := range slices.Backward(s.History) {
		if epoch.Primary != s.Primary {
			return epoch.Primary
		}
	}
	return ""
}

// describeGap returns an error code and a description of the difference. The text follows the member's name.
func (d *judge) describeGap(g Gap) (code, text string) {
	rebuild := "ha rebuild --node " + d.name(g.Node) + " --from " + d.name(d.s.Primary)
	switch g.Kind {
	case GapAhead:
		return coded.CodeUnlogged, "may have rows that the primary lacks: " + g.Text + ". Copy those that are needed to the primary, then run: " + rebuild
	case GapSuspected:
		return coded.CodeUnverified, "may not have the primary's data: " + g.Text + ". It is compared automatically"
	case GapCompared:
		advice := "Repair it and run `ha verify --data` again, or rebuild it with: "
		if d.mayHaveOwnWrites(g.Node) {
			advice = "It was the primary before, so its rows may be the right ones. Correct the primary where that is wrong, then run: "
		}
		return coded.CodeUnverified, "does not have the primary's data: " + g.Text + ". " + advice + rebuild
	}
	return coded.CodeUnlogged, "lacks data that were written without the binary log (sql_log_bin=0): " + g.Text + ". Copy them with: " + rebuild
}

// reportsMissingRows reports whether a member's agent has reported a problem that rules out its promotion.
func (d *judge) reportsMissingRows(id NodeID) bool {
	r := d.v.Node(id).Report
	return r != nil && slices.ContainsFunc(r.Problems, func(p Problem) bool { return replicaProblems[p.Code][UsePromote] == unfit })
}
