// This file records a GTID reset or an unlogged import on the primary, after which the other members must be rebuilt.

package raftfsm

import (
	"slices"

	"ha/internal/coded"
	"ha/internal/history"
	"ha/mysqlctl/gtid"
)

// Equal GTID sets imply equal data only while every change goes through the primary's binary log under a new
// GTID. RESET BINARY LOGS AND GTIDS and SET GLOBAL gtid_purged violate that; such a change is called a break.
// The primary's agent reports the break, and the coordinator records it. Every other member then counts as
// outdated until it is rebuilt from an up-to-date member.

// levelBreaks is the first feature level at which the state records GTID resets and imports on the primary.
const levelBreaks = 3

// Integrity is an agent's report of changes that bypassed its server's binary log.
type Integrity struct {
	// Break is the latest GTID reset or import on this server while it was the primary. The agent reports it
	// until the replicated state has recorded it.
	Break *Break `json:"break,omitempty"`
	// Loading describes the evidence that an import is still bypassing the binary log. It is empty once the import
	// has ended.
	Loading string `json:"loading,omitempty"`
	// Purged is the last value of gtid_purged that the agent has checked for signs of an import, or nil if unknown.
	Purged *gtid.Set `json:"purged,omitempty"`
	// Gaps are the members that lack tables or rows of this primary.
	Gaps []Gap `json:"gaps,omitempty"`
	// Epoch is the epoch in which the agent loaded State.Gaps. If it is the current epoch, Gaps replaces State.Gaps.
	Epoch uint64 `json:"epoch,omitempty"`
	// Checked is the Request.Index of the last request that made the agent repeat its search for unlogged changes.
	Checked uint64 `json:"checked,omitempty"`
	// Crashed means that the server's data are unverified because crash recovery may have lost a logged change.
	Crashed bool `json:"crashed,omitempty"`
}

// Break is a GTID reset or an unlogged import on the primary: a change that replication cannot pass on.
type Break struct {
	ID   string `json:"id"`
	Code string `json:"code"` // coded.CodeGTIDReset or coded.CodeUnlogged
	Text string `json:"text"` // what happened, and on which node

	// The following fields are set only in the replicated state, not in an agent's report.

	// Loading is true while the data are still changing, so that a copy would be incomplete.
	Loading bool `json:"loading,omitempty"`
	// Index is the Raft index at which the break was last updated. A rebuild that began earlier copied outdated data.
	Index uint64 `json:"index,omitempty"`
	// Outdated lists the members, with their server_uuids, whose data predate this change.
	Outdated []Acker `json:"outdated,omitempty"`
	// Lost is true if an operator promoted an outdated member. Outdated then lists the members that hold the
	// abandoned data.
	Lost bool `json:"lost,omitempty"`
	// Reset is the ID of the most recent GTID reset, which may be this Break or an earlier one.
	Reset string `json:"reset,omitempty"`
}

// Consequence tells the operator why an outdated member must be rebuilt. The text follows the member's name.
func (b *Break) Consequence() string {
	switch {
	case b.Lost:
		return "holds data that the primary lacks (" + b.Text + "), and has to be rebuilt"
	case b.Loading:
		return "lacks data that the primary has (" + b.Text + "), and has to be rebuilt once the load has ended"
	}
	return "lacks data that the primary has (" + b.Text + "), and has to be rebuilt"
}

// Outdated reports whether a member's data predate the last GTID reset or import on the primary (State.Break).
func (s *State) Outdated(id NodeID) bool {
	if s.Break == nil || len(s.Break.Outdated) == 0 {
		return false
	}
	m, _ := s.Member(id)
	return slices.ContainsFunc(s.Break.Outdated, m.isListedAs)
}

// isListedAs reports whether an entry of Break.Outdated refers to this member. A data member matches by node ID
// or by server_uuid, because either can change while its data stay outdated. A witness matches only by server_uuid.
func (m Member) isListedAs(o Acker) bool {
	sameServer := o.ServerUUID != "" && o.ServerUUID == m.ServerUUID
	sameNode := o.Node == m.ID && !m.Witness
	return sameServer || sameNode
}

// setBreak records a GTID reset or an import on the primary, or the end of that import. A reset makes the
// recorded floor and the primary's checkpoint meaningless, so the floor is replaced and the checkpoint dropped.
func (s mutation) setBreak(index uint64, c Command) string {
	if s.Primary == "" || c.Break == nil {
		return "there is no primary"
	}
	b := Break{ID: c.Break.ID, Code: c.Break.Code, Text: c.Break.Text, Loading: c.Break.Loading, Index: index}
	if s.Break != nil {
		b.Reset = s.Break.Reset
		b.Lost = s.Break.Lost && len(s.Break.Outdated) > 0
	}
	if b.Code == coded.CodeGTIDReset {
		if b.Reset != b.ID {
			s.fork(history.Reset, c.At, gtid.Set{})
		}
		b.Reset = b.ID
		s.Floor = c.Floor
		s.dropCheckpoint(s.Primary)
	}
	for _, m := range s.LogMembers() {
		// A witness stores only the binary log, so an import does not affect it. A GTID reset does.
		affected := !m.Witness || b.Code == coded.CodeGTIDReset || s.Outdated(m.ID)
		if m.ID != s.Primary && affected {
			b.Outdated = append(b.Outdated, Acker{Node: m.ID, ServerUUID: m.ServerUUID})
		}
	}
	s.Break = &b
	if !b.Loading {
		s.UnloggedAt = c.At
	}
	return ""
}

// markRebuilt removes the recipient of a successful rebuild from the outdated members, if the copy is
// complete.
func (s mutation) markRebuilt(r Rebuild) {
	if s.Break == nil || r.Index < s.Break.Index || s.Outdated(r.Donor) {
		return
	}
	m, _ := s.Member(r.Recipient)
	s.Break.Outdated = slices.DeleteFunc(s.Break.Outdated, m.isListedAs)
	if len(s.Break.Outdated) == 0 {
		s.Break.Outdated = nil // use nil, so that the state equals one restored from a snapshot
	}
}

// adoptPrimary handles the promotion of a member whose data were outdated. Its data now define what is correct,
// and GTIDs cannot show how the other members differ, so all of them are marked as outdated.
func (s mutation) adoptPrimary(index uint64) {
	if !s.Outdated(s.Primary) {
		return
	}
	b := s.Break
	b.Lost = true
	b.Loading = false
	b.Index = index
	b.Outdated = nil
	for _, m := range s.DataMembers() {
		if m.ID != s.Primary {
			b.Outdated = append(b.Outdated, Acker{Node: m.ID, ServerUUID: m.ServerUUID})
		}
	}
}

// integrity returns the primary's report of changes that bypassed its binary log, or nil if there is no report.
func (d *judge) integrity() *Integrity {
	if p := d.v.Node(d.s.Primary).Report; p != nil && d.s.External == nil {
		return p.Integrity
	}
	return nil
}

// unrecordedBreak returns a GTID reset or import that the primary reports and the state has not recorded yet.
func (d *judge) unrecordedBreak() *Break {
	i := d.integrity()
	reported := i != nil && i.Break != nil
	if reported && (d.s.Break == nil || d.s.Break.ID != i.Break.ID) {
		return i.Break
	}
	return nil
}

// breakAgainst returns the GTID reset or import on the primary that has made a member's data outdated, if any.
func (d *judge) breakAgainst(id NodeID) *Break {
	if d.s.Outdated(id) {
		return d.s.Break
	}
	b := d.unrecordedBreak()
	if m, _ := d.s.Member(id); b == nil || m.Witness && b.Code != coded.CodeGTIDReset {
		return nil
	}
	return b
}

// loading describes the unlogged import that is running on the primary, or returns "" if there is none.
func (d *judge) loading() string {
	if i := d.integrity(); i != nil && i.Loading != "" {
		return i.Loading
	}
	if b := d.s.Break; b != nil && b.Loading {
		return b.Text
	}
	return ""
}

// recordBreak records a GTID reset or import that the primary reports. It returns true if it added a command.
func (d *decider) recordBreak() bool {
	i := d.integrity()
	if i == nil || !d.s.At(levelBreaks) {
		return false
	}
	b := d.unrecordedBreak()
	if b == nil && d.s.Break != nil && d.s.Break.Loading && i.Loading == "" {
		b = d.s.Break
	}
	p := d.v.Node(d.s.Primary).Report
	if b == nil || p.ServerUUID != d.s.PrimaryUUID {
		return false
	}
	var floor gtid.Set
	if b.Code == coded.CodeGTIDReset {
		floor = p.Executed
	}
	d.commit(Command{Kind: CmdBreak, Break: &Break{ID: b.ID, Code: b.Code, Text: b.Text, Loading: i.Loading != ""}, Floor: floor})
	return true
}

func (d *judge) hadBreak() bool { return d.s.Break != nil || d.unrecordedBreak() != nil }

// purgedUnexplained reports whether the primary's gtid_purged has changed and its agent has not yet
// determined whether a purge or an import caused that.
func (d *judge) purgedUnexplained(p *NodeView) bool {
	i := d.integrity()
	return i != nil && i.Purged != nil && !i.Purged.Equal(p.Report.Purged)
}

// checkedFor reports whether the primary's agent has searched for unlogged changes since the request r was made.
// It returns true for an older agent, which does not search.
func (d *judge) checkedFor(r *Request) bool {
	i := d.integrity()
	return i == nil || i.Checked == r.Index
}

func (s *State) breakEventText(before *State, c Command) string {
	switch again := before.Break != nil && before.Break.ID == c.Break.ID; {
	case again:
		return "no session on " + s.Name(s.Primary) + " writes without the binary log any more: it can be a donor again"
	case len(s.Break.Outdated) == 0:
		return c.Break.Text
	}
	return c.Break.Text + ": the other members have to be rebuilt"
}
