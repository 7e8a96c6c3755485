package raftfsm

import (
	"slices"

	"ha/coded"
	"ha/mysqlctl/gtid"
)

// Equal GTID sets mean equal data only while every change goes through the primary's binary
// log under a new number. RESET BINARY LOGS AND GTIDS and SET GLOBAL gtid_purged break that.
// The primary's agent reports the break, and the coordinator records it. From then on every
// other member is outdated until it is copied from a member that is not.

// levelBreaks is from when on breaks are recorded.
const levelBreaks = 3

// Integrity is what an agent reports of changes that bypassed its server's binary log.
type Integrity struct {
	// Break is the latest break on this server while it was the primary. It is reported until
	// the state has it.
	Break *Break `json:"break,omitempty"`
	// Loading says why the load that caused a break or a gap may not have ended; empty: it has.
	Loading string `json:"loading,omitempty"`
	// Purged is how many GTIDs of gtid_purged the agent has accounted for; nil: it cannot tell.
	Purged *uint64 `json:"purged,omitempty"`
	// Gaps are the members that lack tables or rows of this primary.
	Gaps []Gap `json:"gaps,omitempty"`
	// Epoch is the one in which this primary took over State.Gaps. Gaps replaces them from then on.
	Epoch uint64 `json:"epoch,omitempty"`
	// Checked is the index of the last request for which all this was looked at afresh.
	Checked uint64 `json:"checked,omitempty"`
}

// Break is a change of the primary that replication cannot pass on.
type Break struct {
	ID   string `json:"id"`
	Code string `json:"code"` // coded.CodeGTIDReset or coded.CodeUnlogged
	Text string `json:"text"` // what happened, and on which node

	// The other fields are set in the state only.

	// Loading says that the data are still changing: a copy made now would be incomplete.
	Loading bool `json:"loading,omitempty"`
	// Index is that of the last command about the break. Only a later copy is complete.
	Index uint64 `json:"index,omitempty"`
	// Outdated are the members, and their servers, whose data are from before the break.
	Outdated []Acker `json:"outdated,omitempty"`
	// Lost says that a person promoted an outdated member. Outdated then lists those that
	// hold the data that were given up.
	Lost bool `json:"lost,omitempty"`
	// Reset is the ID of the last break that was a reset, which may be an earlier one.
	Reset string `json:"reset,omitempty"`
}

// Consequence says what the break means for an outdated member, as the rest of a sentence
// that begins with its name.
func (b *Break) Consequence() string {
	switch {
	case b.Lost:
		return "holds data that the primary lacks (" + b.Text + "), and has to be rebuilt"
	case b.Loading:
		return "lacks data of the primary (" + b.Text + "), and has to be rebuilt once the load has ended"
	}
	return "lacks data of the primary (" + b.Text + "), and has to be rebuilt"
}

// Outdated says that a member's data are from before the recorded break.
func (s *State) Outdated(id NodeID) bool {
	if s.Break == nil || len(s.Break.Outdated) == 0 {
		return false
	}
	m, _ := s.Member(id)
	return slices.ContainsFunc(s.Break.Outdated, m.isListedAs)
}

// isListedAs matches a member to an entry of Break.Outdated. Data stay outdated under a new node
// ID, and under the new server_uuid that a truncation brings. A witness's new log is current.
func (m Member) isListedAs(o Acker) bool {
	return o.ServerUUID != "" && o.ServerUUID == m.ServerUUID || o.Node == m.ID && !m.Witness
}

// --- commands.

// setBreak records a break, or the end of its load. After a reset the GTIDs that were recorded
// of the primary stand for other transactions, so its present set takes their place.
func (s *State) setBreak(index uint64, c Command) string {
	if s.Primary == "" || c.Break == nil {
		return "there is no primary"
	}
	b := Break{ID: c.Break.ID, Code: c.Break.Code, Text: c.Break.Text, Loading: c.Break.Loading, Index: index}
	if s.Break != nil {
		b.Reset, b.Lost = s.Break.Reset, s.Break.Lost && len(s.Break.Outdated) > 0
	}
	if b.Code == coded.CodeGTIDReset {
		b.Reset, s.Floor = b.ID, c.Floor
		s.forgetCheckpoint(s.Primary)
	}
	for _, m := range s.LogMembers() {
		// A witness has no tables: only numbers that are issued twice spoil its log.
		if m.ID != s.Primary && (!m.Witness || b.Code == coded.CodeGTIDReset || s.Outdated(m.ID)) {
			b.Outdated = append(b.Outdated, Acker{Node: m.ID, ServerUUID: m.ServerUUID})
		}
	}
	if s.Break = &b; !b.Loading {
		s.UnloggedAt = c.At
	}
	return ""
}

// copied notes that a rebuild has succeeded.
func (s *State) copied(r Rebuild) {
	if s.Break == nil || r.Index < s.Break.Index || s.Outdated(r.Donor) {
		return
	}
	m, _ := s.Member(r.Recipient)
	s.Break.Outdated = slices.DeleteFunc(s.Break.Outdated, m.isListedAs)
	if len(s.Break.Outdated) == 0 {
		s.Break.Outdated = nil // as in a restored snapshot
	}
}

// adoptPrimary makes a new primary's data the reference, where they were outdated. The others
// cannot be compared with them by GTIDs, so all of them are outdated now.
func (s *State) adoptPrimary(index uint64) {
	if !s.Outdated(s.Primary) {
		return
	}
	b := s.Break
	b.Lost, b.Loading, b.Index, b.Outdated = true, false, index, nil
	for _, m := range s.DataMembers() {
		if m.ID != s.Primary {
			b.Outdated = append(b.Outdated, Acker{Node: m.ID, ServerUUID: m.ServerUUID})
		}
	}
}

// --- decisions.

// integrity is what the primary's agent reports; nil: it does not watch for breaks.
func (d *decider) integrity() *Integrity {
	if p := d.v.Node(d.s.Primary).Report; p != nil && d.s.Outside == nil {
		return p.Integrity
	}
	return nil
}

// unrecordedBreak is one that the primary reports and the state does not have yet.
func (d *decider) unrecordedBreak() *Break {
	if i := d.integrity(); i != nil && i.Break != nil && (d.s.Break == nil || d.s.Break.ID != i.Break.ID) {
		return i.Break
	}
	return nil
}

// breakAgainst returns the break that has made a member's data outdated, if any.
func (d *decider) breakAgainst(id NodeID) *Break {
	if d.s.Outdated(id) {
		return d.s.Break
	}
	b := d.unrecordedBreak()
	if m, _ := d.s.Member(id); b == nil || m.Witness && b.Code != coded.CodeGTIDReset {
		return nil
	}
	return b
}

// loading says why a copy of the primary would be incomplete now; empty: it would not.
func (d *decider) loading() string {
	if i := d.integrity(); i != nil && i.Loading != "" {
		return i.Loading
	}
	if b := d.s.Break; b != nil && b.Loading {
		return b.Text
	}
	return ""
}

// recordBreak records what the primary reports. It says whether there is something to commit.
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

// startToSeal has the primary's dead mysqld started and sealed again, if no other member can be
// promoted. A position that is read from its files shows neither an import nor a reset since its
// last start, so it would be refused, or never be reached. It says whether the order was given.
func (d *decider) startToSeal(f []sealed, closed bool) bool {
	o := d.v.Node(d.s.Primary).last(OpSeal).given(d.s)
	if a := carriedOut(o); a == nil || a.Running || !o.Order.Former || !d.hadBreak() {
		return false
	}
	another := func(required requirement, lossy bool) bool {
		return slices.ContainsFunc(d.candidates(f, required, lossy), func(c sealed) bool { return c.m.ID != d.s.Primary })
	}
	if closed && another(d.required(f), false) || d.lossAllowed() && another(requirement{gtid.Set{}}, true) {
		return false
	}
	ask := o.Order
	ask.Former = false
	d.give(ask)
	d.why("closing epoch %d: mysqld of %s is started to tell its position", d.s.Epoch, d.name(d.s.Primary))
	d.recheck(retryStep)
	return true
}

// startedToSeal says that the order of startToSeal stands. If mysqld does not start, its files are
// read again: another member may have become a candidate meanwhile.
func (d *decider) startedToSeal() bool {
	o := d.v.Node(d.s.Primary).last(OpSeal).given(d.s)
	return d.hadBreak() && o != nil && !o.Order.Former && !o.Order.Gentle && o.Failed <= persistentFailures
}

func (d *decider) hadBreak() bool { return d.s.Break != nil || d.unrecordedBreak() != nil }

// purgedUnexplained says that the primary's gtid_purged has changed, and that its agent has
// not yet told whether by a purge or by an import.
func (d *decider) purgedUnexplained(p *NodeView) bool {
	i := d.integrity()
	return i != nil && i.Purged != nil && *i.Purged < p.Report.Purged.Count()
}

// checkedFor says that the primary's agent has looked afresh for data outside the binary log,
// for the present request. Older agents do not.
func (d *decider) checkedFor(r *Request) bool {
	i := d.integrity()
	return i == nil || i.Checked == r.Index
}

func (s *State) breakEvent(before *State, c Command) string {
	switch again := before.Break != nil && before.Break.ID == c.Break.ID; {
	case again:
		return "no session on " + s.Name(s.Primary) + " writes without the binary log any more: it can be copied"
	case len(s.Break.Outdated) == 0:
		return c.Break.Text
	}
	return c.Break.Text + ": the other members have to be rebuilt"
}
