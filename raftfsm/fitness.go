package raftfsm

import (
	"fmt"
	"slices"
	"time"

	"ha/coded"
)

// Use is something that the cluster does with a member's data.
type Use string

// The uses.
const (
	UseAck       Use = "acknowledge" // count its acknowledgements
	UsePromote   Use = "promote"     // make it the primary
	UseCutover   Use = "cutover"     // make it the first primary after an outside source
	UseDonate    Use = "donate"      // copy its data to another member
	UseBackup    Use = "backup"      // take a backup of it
	UseArchive   Use = "archive"     // send its binary log to the archive, or to a member that is behind
	UseReplace   Use = "replace"     // rebuild it without being asked, keeping the old data beside the copy
	UseOverwrite Use = "overwrite"   // delete its data before a copy exists
)

// Uses lists every use.
var Uses = []Use{UseAck, UsePromote, UseCutover, UseDonate, UseBackup, UseArchive, UseReplace, UseOverwrite}

// Fitness says whether a member is fit for a use. The zero Refusal means that it is.
// Otherwise the text begins with the member's name and gives the reason.
//
// This is the only place that decides whether a server's data can be trusted. The view
// may be incomplete: what needs the primary's report is not checked without one.
func Fitness(s *State, v *View, id NodeID, use Use) Refusal {
	if s.Outside != nil {
		received := s.Received()
		s = &received
	}
	return (&decider{s: s, v: v}).fitness(id, use)
}

// OwnFitness is [Fitness] for an agent that has only its own report.
func OwnFitness(s *State, r *Report, use Use) Refusal {
	return Fitness(s, &View{Nodes: []NodeView{{ID: r.Node, Report: r}}}, r.Node, use)
}

// Avoided says that a member is fit for a use, but that any other fit member is a better choice.
func Avoided(s *State, v *View, id NodeID, use Use) bool {
	return (&decider{s: s, v: v}).grade(id, use) != fit
}

// PromotionDefect says what in a member's data or settings makes a failover prefer any other
// candidate, or rules the member out. Unlike [Fitness] it does not ask whether the member runs.
func PromotionDefect(s *State, v *View, id NodeID) Refusal {
	no, _ := (&decider{s: s, v: v}).defect(id, UsePromote)
	return no
}

func (d *decider) fitness(id NodeID, use Use) Refusal {
	m, ok := d.s.Member(id)
	switch {
	case !ok:
		return Refusal{Code: coded.CodeNoData, Text: string(id) + " is no member"}
	case m.Witness && use == UsePromote:
		return m.refusal(coded.CodeNoData, "is a witness and has no mysqld")
	case m.Witness && (use != UseAck || !m.KeepsLog):
		return m.refusal(coded.CodeNoData, "is a witness and has no data")
	}
	switch use {
	case UseAck:
		return d.fitToAcknowledge(m)
	case UsePromote:
		return d.fitToPromote(m)
	case UseCutover:
		return d.fitToLead(m, UseCutover)
	case UseDonate:
		return d.fitToDonate(m)
	case UseBackup:
		return d.fitToCopy(m, UseBackup)
	case UseArchive:
		return d.sound(m, UseArchive)
	case UseReplace:
		return d.fitToReplace(m)
	case UseOverwrite:
		return d.fitToOverwrite(m)
	}
	panic("no fitness rule for the use " + string(use))
}

func (m Member) refusal(code, text string) Refusal {
	return Refusal{Code: code, Text: m.Name + " " + text, Predicate: text}
}

// running says that a node reports, and that its mysqld answers.
func (d *decider) running(n *NodeView) bool { return d.fresh(n) && n.Report.Mysqld == MysqldRunning }

// sound checks what every use that reads a member's data needs: the server runs, is not
// being rebuilt, and has no defect that rules the use out.
func (d *decider) sound(m Member, use Use) Refusal {
	n := d.v.Node(m.ID)
	// The archive has to get the last logs of data that are about to be replaced.
	if _, leased := d.s.Rebuild(m.ID); leased && use != UseArchive {
		return m.refusal(coded.CodeRebuilding, "is being rebuilt")
	}
	// Maintenance stops orders, not reading.
	if n.Report == nil || n.Age > d.s.Policy.DeadAfter || n.Report.Mysqld != MysqldRunning {
		return m.refusal(coded.CodeSilent, "does not answer: look at its agent and its mysqld")
	}
	if no, g := d.defect(m.ID, use); g >= lastResort {
		return no
	}
	return Refusal{}
}

// undiverged refuses a member that is proven to hold transactions that the primary lacks.
func (d *decider) undiverged(m Member) Refusal {
	p := d.v.Node(d.s.Primary)
	if m.ID == d.s.Primary || !d.running(p) {
		return Refusal{}
	}
	n := d.v.Node(m.ID)
	errant := d.provenErrant(p, n)
	if p.Seen == 0 { // a view that no coordinator made does not know which report came first
		errant = d.errantOf(p, n.Report).Minus(d.unread(p, n))
	}
	if !errant.IsEmpty() {
		return m.refusal(coded.CodeErrant, "holds transactions that the primary lacks: "+errant.String())
	}
	return Refusal{}
}

func (d *decider) fitToAcknowledge(m Member) Refusal {
	_, requested := d.s.RebuildRequest(m.ID)
	switch {
	case m.ID == d.s.Primary:
		return m.refusal(coded.CodeIsPrimary, "is the primary")
	case m.Maintained():
		return m.refusal(coded.CodeMaintenance, "is under maintenance")
	case m.Leaving:
		return m.refusal(coded.CodeLeaving, "is to be forgotten")
	case m.Follower:
		return m.refusal(coded.CodeNoPromote, "is a follower")
	case requested:
		return m.refusal(coded.CodeRebuilding, "is being rebuilt")
	}
	if no := d.sound(m, UseAck); no.Code != "" {
		return no
	}
	return d.undiverged(m)
}

// fitToLead checks what a promotion and a cutover have in common.
func (d *decider) fitToLead(m Member, use Use) Refusal {
	switch {
	case m.Maintained():
		return m.refusal(coded.CodeMaintenance, "is under maintenance")
	case m.NoPromote || m.Leaving:
		return m.refusal(coded.CodeNoPromote, "is not to be promoted")
	}
	if no := d.sound(m, use); no.Code != "" {
		return no
	}
	if Says(d.v.Node(m.ID).Report, coded.CodeNoTLS) && use == UsePromote {
		return m.refusal(coded.CodeNoTLS, "has no TLS, and nobody would follow it")
	}
	return d.undiverged(m)
}

func (d *decider) fitToPromote(m Member) Refusal {
	if no := d.fitToLead(m, UsePromote); no.Code != "" {
		return no
	}
	n := d.v.Node(m.ID)
	if o := d.olderOf(m.ID, memberIDs(d.s.DataMembers())); o != "" {
		return m.refusal(coded.CodeNewer, "runs MySQL "+n.Report.Version+", and "+d.name(o)+" with "+d.v.Node(o).Report.Version+" could not follow it")
	}
	if m.ID == d.s.Primary || !d.running(d.v.Node(d.s.Primary)) {
		return Refusal{}
	}
	if c := n.Report.Replica; c == nil || !c.SQLRunning || (!c.IORunning || c.SourceUUID != d.s.PrimaryUUID) && !d.connects(n) {
		return m.refusal(coded.CodeNotFollowing, "does not replicate from the primary")
	}
	return Refusal{}
}

// fitToCopy checks what a rebuild's donor and a backup's source have in common.
func (d *decider) fitToCopy(m Member, use Use) Refusal {
	n := d.v.Node(m.ID)
	if n.Report != nil && n.Report.Rebuild.underWay() && use == UseBackup {
		return m.refusal(coded.CodeRebuilding, "is being rebuilt")
	}
	if no := d.sound(m, use); no.Code != "" {
		return no
	}
	if d.donates(m.ID) {
		return m.refusal(coded.CodeDonorBusy, "is being copied from already, and a server gives one copy at a time")
	}
	return d.undiverged(m)
}

func (d *decider) fitToDonate(m Member) Refusal {
	n, p := d.v.Node(m.ID), d.v.Node(d.s.Primary)
	_, requested := d.s.RebuildRequest(m.ID)
	if _, leased := d.s.Rebuild(m.ID); requested || leased {
		return m.refusal(coded.CodeRebuilding, "is being rebuilt itself")
	}
	no := d.fitToCopy(m, UseDonate)
	if slices.Contains(lackingProblems, no.Code) {
		no.Code = coded.CodeUnverified // the code that `ha rebuild` documents
	}
	switch {
	case no.Code != "":
		return no
	case !d.running(n):
		return m.refusal(coded.CodeSilent, "does not answer: look at its agent and its mysqld")
	case n.Report.Giving:
		return m.refusal(coded.CodeDonorBusy, "is giving a backup, and a server gives one copy at a time")
	case m.ID == d.s.Primary || p.Report == nil:
		return Refusal{}
	}
	// Transactions that change no row count here too: a copy has no binary log to show that.
	if errant := d.notAtPrimary(p, n.Report.Executed); !errant.IsEmpty() {
		return m.refusal(coded.CodeErrant, "holds transactions that the primary lacks: "+errant.String())
	}
	lacks := d.s.Floor.Minus(n.Report.Executed)
	switch c := n.Report.Replica; {
	case c == nil || !c.IORunning || !c.SQLRunning || c.SourceUUID != d.s.PrimaryUUID:
		return m.refusal(coded.CodeNotFollowing, "does not replicate from the primary")
	case c.Lag > d.s.Policy.MaxAckerLag:
		return m.refusal(coded.CodeBehind, fmt.Sprintf("applies %s late", c.Lag.Round(time.Second)))
	case !lacks.IsEmpty():
		return m.refusal(coded.CodeBehind, "has not applied all that the primary began with: "+lacks.String())
	}
	return Refusal{}
}

// fitToLose checks what replacing and overwriting have in common.
func (d *decider) fitToLose(m Member) Refusal {
	switch {
	case m.ID == d.s.Primary:
		return m.refusal(coded.CodeIsPrimary, "is the primary")
	case d.v.Node(m.ID).Report == nil:
		return m.refusal(coded.CodeSilent, "does not answer: start its agent, which makes the copy")
	case d.v.Node(d.s.Primary).Report == nil:
		return m.refusal(coded.CodeSilent, "cannot be compared with the primary, which does not answer")
	case d.s.Outdated(m.ID) && d.s.Break.Lost:
		return m.refusal(coded.CodeNeeded, "holds data that were given up in a failover: it is not rebuilt without a person, and its data are kept beside the copy")
	}
	return Refusal{}
}

func (d *decider) fitToReplace(m Member) Refusal {
	if no := d.fitToLose(m); no.Code != "" {
		return no
	}
	switch r := d.v.Node(m.ID).Report; {
	case r.ClusterOnDisk != d.s.Cluster && !r.Position().IsEmpty():
		return m.refusal(coded.CodeUnverified, "holds data that did not come from this cluster: they are not replaced without a person")
	case d.lossyEnd(d.notAtPrimary(d.v.Node(d.s.Primary), r.Position())):
		return m.refusal(coded.CodeNeeded, "may hold the last copy of acknowledged rows: it is not rebuilt without a person")
	}
	return Refusal{}
}

func (d *decider) fitToOverwrite(m Member) Refusal {
	if no := d.fitToLose(m); no.Code != "" {
		return no
	}
	r, p := d.v.Node(m.ID).Report, d.v.Node(d.s.Primary)
	holds := r.Position() // after a loss, what it received and cannot apply may be nowhere else
	if r.Mysqld != MysqldRunning {
		holds = holds.Union(d.s.Checkpoint(m.ID))
	}
	errant := d.notAtPrimary(p, holds)
	switch {
	case r.Mysqld != MysqldRunning && (d.lossyReign(m.ServerUUID) || d.lossEver()): // what is known of it may be from before its last rows
		return m.refusal(coded.CodeNeeded, "may hold the last copy of acknowledged rows: its data are not removed before there is a copy")
	case !errant.IsEmpty():
		return m.refusal(coded.CodeErrant, "holds transactions that nobody else has ("+errant.String()+"): they are kept beside a copy, and lost if they are removed first")
	case Says(r, coded.CodeUnverified):
		return m.refusal(coded.CodeUnverified, "has data that are not proven to be the primary's: they are kept beside a copy, and lost if they are removed first")
	case d.unlogged() && !d.s.Outdated(m.ID):
		return m.refusal(coded.CodeUnlogged, "may have the only copy of tables that are on some nodes only (the status names them): its data are kept beside a copy, and lost if they are removed first")
	}
	for _, o := range d.s.DataMembers() {
		if o.ID != m.ID && o.ID != d.s.Primary && d.fitness(o.ID, UseDonate).Code == "" {
			return Refusal{}
		}
	}
	if Says(r, coded.CodeFilter) || d.s.Outdated(m.ID) || r.Mysqld != MysqldRunning || d.fitness(m.ID, UsePromote).Code == coded.CodeNotFollowing {
		return Refusal{} // it is not a good copy
	}
	return m.refusal(coded.CodeNeeded, "has the only good copy beside the primary's: it is not removed before there is another one")
}
