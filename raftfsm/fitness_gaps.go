package raftfsm

import (
	"slices"

	"ha/coded"
)

// Writes with sql_log_bin=0 leave no trace in the GTID sets. The primary's agent finds the members
// that lack them, and the coordinator records its findings: they matter most when that agent is gone.

// Gap says how a member differs from the primary although it has the primary's GTIDs.
type Gap struct {
	Node NodeID  `json:"node"`
	Text string  `json:"text"`
	Kind GapKind `json:"kind,omitempty"`
}

// GapKind says what is known of a gap.
type GapKind string

// The kinds of gaps.
const (
	GapTables   GapKind = ""         // the member lacks tables
	GapDump     GapKind = "dump"     // it may lack rows of a dump that was loaded on the primary
	GapCompared GapKind = "compared" // `ha verify --data` has found different rows, of unknown cause
	GapAhead    GapKind = "ahead"    // the primary lacked rows when it was promoted
)

// AffectsRows reports whether only a comparison of all rows, or a rebuild, can close the gap.
func (g Gap) AffectsRows() bool { return g.Kind != GapTables }

// applyGaps records the gaps that the primary has found.
func (s mutation) applyGaps(c Command) {
	ofDump := func(g Gap) bool { return g.Kind == GapDump }
	if slices.ContainsFunc(c.Gaps, ofDump) && !slices.ContainsFunc(s.Gaps, ofDump) {
		s.UnloggedAt = c.At
	}
	s.setGaps(c.Gaps)
}

func (s mutation) setGaps(gaps []Gap) {
	if s.Gaps = slices.Clone(gaps); len(gaps) == 0 {
		s.Gaps = nil // as in a restored snapshot
	}
}

// rebaseGaps makes the gaps relative to a new primary. If its own rows were in doubt, any other member may
// differ from it.
func (s mutation) rebaseGaps(unverified bool) {
	own := func(g Gap) bool { return g.Node == s.Primary }
	if !unverified && !slices.ContainsFunc(s.Gaps, func(g Gap) bool { return own(g) && g.AffectsRows() }) {
		s.setGaps(slices.DeleteFunc(s.Gaps, own))
		return
	}
	s.Gaps = nil
	for _, m := range s.DataMembers() {
		if m.ID != s.Primary && !m.Follower {
			s.Gaps = append(s.Gaps, Gap{Node: m.ID, Kind: GapAhead,
				Text: s.Name(s.Primary) + " was promoted although it lacked rows, and " + m.Name + " has not been compared with it yet"})
		}
	}
}

// recordGaps records the gaps that the primary reports. It reports whether there is a command to commit.
func (d *decider) recordGaps() bool {
	i := d.integrity()
	if i == nil || i.Epoch != d.s.Epoch || !d.s.At(levelBreaks) || slices.Equal(i.Gaps, d.s.Gaps) {
		return false
	}
	d.commit(Command{Kind: CmdGaps, Gaps: i.Gaps})
	return true
}

// gapOf returns a member's gap according to the primary's report, or else to the state.
func (d *judge) gapOf(id NodeID) (Gap, bool) {
	gaps := d.s.Gaps
	if i := d.integrity(); i != nil && i.Epoch == d.s.Epoch {
		gaps = i.Gaps
	} else if i != nil {
		gaps = slices.Concat(i.Gaps, gaps)
	}
	if i := slices.IndexFunc(gaps, func(g Gap) bool { return g.Node == id }); i >= 0 {
		return gaps[i], true
	}
	return Gap{}, false
}

// describeGap returns a code, and a text that follows the member's name.
func (d *judge) describeGap(g Gap) (code, text string) {
	rebuild := "ha rebuild --node " + d.name(g.Node) + " --from " + d.name(d.s.Primary)
	switch g.Kind {
	case GapAhead:
		return coded.CodeUnlogged, "may have rows that the primary lacks: " + g.Text + ". Copy those that are needed to the primary, then run: " + rebuild
	case GapCompared:
		return coded.CodeUnverified, "does not have the primary's data: " + g.Text + ". Repair it and run `ha verify --data` again, or rebuild it with: " + rebuild
	}
	return coded.CodeUnlogged, "lacks data that were written without the binary log (sql_log_bin=0): " + g.Text + ". Copy them with: " + rebuild
}

// reportsMissingRows reports whether a member's agent has reported a problem that rules out its promotion.
func (d *judge) reportsMissingRows(id NodeID) bool {
	r := d.v.Node(id).Report
	return r != nil && slices.ContainsFunc(r.Problems, func(p Problem) bool { return replicaProblems[p.Code][UsePromote] == unfit })
}
