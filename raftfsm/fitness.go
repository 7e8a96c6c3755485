package raftfsm

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ha/internal/coded"
)

// judge decides whether a member's data can be trusted. It sends no orders and commits nothing.
type judge struct{ facts }

func newJudge(s *State, v *View) *judge { return &judge{facts{s: s, v: v}} }

// Use is a purpose for which the cluster may use a member. Each purpose has its own requirements.
type Use string

// The purposes for which a member can be used.
const (
	UseAck       Use = "acknowledge" // count the member's acknowledgements
	UsePromote   Use = "promote"     // make the member the primary
	UseCutover   Use = "cutover"     // make the member the first primary after an external source
	UseDonate    Use = "donate"      // rebuild another member from this member's data
	UseBackup    Use = "backup"      // take a backup of the member
	UseArchive   Use = "archive"     // send the member's binary log to the archive, or to a member that is behind
	UseReplace   Use = "replace"     // rebuild the member automatically, keeping its old data until the new data are complete
	UseOverwrite Use = "overwrite"   // delete the member's data before a rebuild copies new data
)

// Uses lists all values of Use.
var Uses = []Use{UseAck, UsePromote, UseCutover, UseDonate, UseBackup, UseArchive, UseReplace, UseOverwrite}

// Fitness reports whether a member is fit for a use. The zero Refusal means that it is. Otherwise the text
// begins with the member's name and gives the reason.
//
// This is the only place that decides whether a server's data can be trusted. The view may be incomplete:
// checks that need the primary's report are skipped without one.
func Fitness(s *State, v *View, id NodeID, use Use) Refusal {
	if s.External != nil {
		received := s.WithReceiverAsPrimary()
		s = &received
	}
	return newJudge(s, v).fitness(id, use)
}

// OwnFitness is [Fitness] for an agent that has only its own report.
func OwnFitness(s *State, r *Report, use Use) Refusal {
	return Fitness(s, &View{Nodes: []NodeView{{ID: r.Node, Report: r}}}, r.Node, use)
}

// Avoided reports whether a member has a defect that makes other members a better choice for a use.
func Avoided(s *State, v *View, id NodeID, use Use) bool {
	return newJudge(s, v).grade(id, use) != fit
}

// PromotionDefect returns the defect in a member's data or settings that rules it out, or makes a failover
// prefer any other candidate. Unlike [Fitness] it does not check whether the member runs.
func PromotionDefect(s *State, v *View, id NodeID) Refusal {
	refusal, _ := newJudge(s, v).defect(id, UsePromote)
	return refusal
}

// PartialCopy reports whether a member holds only some of the tables on purpose: it is a follower with a replication filter.
func PartialCopy(s *State, r *Report) bool {
	m, _ := s.Member(r.Node)
	return m.Follower && HasProblem(r, coded.CodeFilter)
}

// ArchiveSources returns the members whose binary logs may fill a gap in another member's archive, if they are also
// fit for UseArchive. logsSkips is true if a replica logs a transaction that was skipped by hand as an empty one.
// Only the primary's log is then certain to have the rows.
func ArchiveSources(s *State, logsSkips bool) []Member {
	primary := s.WithReceiverAsPrimary().Primary
	return slices.DeleteFunc(s.DataMembers(), func(m Member) bool { return logsSkips && m.ID != primary })
}

func (d *judge) fitness(id NodeID, use Use) Refusal {
	m, ok := d.s.Member(id)
	switch {
	case !ok:
		return Refusal{Code: coded.CodeNoData, Text: string(id) + " is not a member"}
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
		return d.checkReadable(m, UseArchive)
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

// checkReadable refuses a member whose data cannot be read for the given use: its server is down, is being
// rebuilt, or has a defect that rules the use out.
func (d *judge) checkReadable(m Member, use Use) Refusal {
	n := d.v.Node(m.ID)
	// The binary logs of a member that is being rebuilt must still be archived before they are deleted.
	if d.s.Rebuilding(m.ID) && use != UseArchive {
		return m.refusal(coded.CodeRebuilding, "is being rebuilt")
	}
	// A member under maintenance gets no orders, but its data may still be read.
	if !n.Live(d.s) || n.Report.Mysqld != MysqldRunning {
		return m.refusal(coded.CodeSilent, "does not answer: check its agent and its mysqld")
	}
	if refusal, g := d.defect(m.ID, use); g >= lastResort {
		return refusal
	}
	return Refusal{}
}

// checkNotErrant refuses a member that is proven to hold transactions that the primary lacks.
func (d *judge) checkNotErrant(m Member) Refusal {
	p := d.v.Node(d.s.Primary)
	if m.ID == d.s.Primary || !d.running(p) {
		return Refusal{}
	}
	n := d.v.Node(m.ID)
	errant := d.provenErrant(p, n)
	if p.Seen == 0 { // a view that was not built by a coordinator does not know which report came first
		errant = d.errantOf(p, n.Report).Minus(d.unexamined(p, n))
	}
	if !errant.IsEmpty() {
		return m.refusal(coded.CodeErrant, "holds transactions that the primary lacks: "+d.forDisplay(errant, p, n).String())
	}
	return Refusal{}
}

func (d *judge) fitToAcknowledge(m Member) Refusal {
	switch {
	case m.ID == d.s.Primary:
		return m.refusal(coded.CodeIsPrimary, "is the primary")
	case m.Maintained():
		return m.refusal(coded.CodeMaintenance, "is under maintenance")
	case m.Leaving:
		return m.refusal(coded.CodeLeaving, "is being removed from the cluster")
	case m.Follower:
		return m.refusal(coded.CodeNoPromote, "is a follower")
	case d.s.RebuildRequested(m.ID):
		return m.refusal(coded.CodeRebuilding, "is being rebuilt")
	}
	if refusal := d.checkReadable(m, UseAck); refusal.Code != "" {
		return refusal
	}
	return d.checkNotErrant(m)
}

// fitToLead runs the checks that a member must pass for both a promotion and a cutover.
func (d *judge) fitToLead(m Member, use Use) Refusal {
	switch {
	case m.Maintained():
		return m.refusal(coded.CodeMaintenance, "is under maintenance")
	case m.NoPromote && !m.Follower && !m.Leaving && HasProblem(d.v.Node(m.ID).Report, coded.CodeUnverified):
		// An agent that starts with unverified data sets NoPromote itself.
		return m.refusal(coded.CodeUnverified, "has data that are not proven to match the primary's")
	case m.NoPromote || m.Leaving:
		return m.refusal(coded.CodeNoPromote, "must not be promoted")
	}
	if refusal := d.checkReadable(m, use); refusal.Code != "" {
		return refusal
	}
	if HasProblem(d.v.Node(m.ID).Report, coded.CodeNoTLS) && use == UsePromote {
		return m.refusal(coded.CodeNoTLS, "has no TLS, so no replica would connect to it")
	}
	return d.checkNotErrant(m)
}

func (d *judge) fitToPromote(m Member) Refusal {
	if refusal := d.fitToLead(m, UsePromote); refusal.Code != "" {
		return refusal
	}
	n := d.v.Node(m.ID)
	if o := d.olderMember(m.ID, memberIDs(d.s.DataMembers())); o != "" {
		return m.refusal(coded.CodeNewer,
			"runs "+d.s.Flavor.Name()+" "+n.Report.Version+", so "+d.name(o)+", which runs the older "+d.v.Node(o).Report.Version+
				", could not replicate from it")
	}
	if m.ID == d.s.Primary || !d.running(d.v.Node(d.s.Primary)) {
		return Refusal{}
	}
	if !d.replicatesFromPrimary(n) && !n.removesNoOps() {
		return m.refusal(coded.CodeNotFollowing, "does not replicate from the primary")
	}
	return Refusal{}
}

// fitToCopy runs the checks that a member must pass before it is copied for a rebuild or a backup.
func (d *judge) fitToCopy(m Member, use Use) Refusal {
	n := d.v.Node(m.ID)
	if n.Report != nil && n.Report.Rebuild.inProgress() && use == UseBackup {
		return m.refusal(coded.CodeRebuilding, "is being rebuilt")
	}
	if refusal := d.checkReadable(m, use); refusal.Code != "" {
		return refusal
	}
	if d.isDonor(m.ID) {
		return m.refusal(coded.CodeDonorBusy, "is already a donor for a rebuild, and a server can serve only one rebuild or backup at a time")
	}
	return d.checkNotErrant(m)
}

func (d *judge) fitToDonate(m Member) Refusal {
	n, p := d.v.Node(m.ID), d.v.Node(d.s.Primary)
	if d.s.RebuildRequested(m.ID) || d.s.Rebuilding(m.ID) {
		return m.refusal(coded.CodeRebuilding, "is being rebuilt itself")
	}
	refusal := d.fitToCopy(m, UseDonate)
	if slices.Contains(missingRowProblems, refusal.Code) {
		refusal.Code = coded.CodeUnverified // the code that `ha rebuild` documents
	}
	switch {
	case refusal.Code != "":
		return refusal
	case !d.running(n):
		return m.refusal(coded.CodeSilent, "does not answer: check its agent and its mysqld")
	case n.Report.BackupRunning:
		return m.refusal(coded.CodeDonorBusy, "is being backed up, and a server can serve only one rebuild or backup at a time")
	case m.ID == d.s.Primary || p.Report == nil:
		return Refusal{}
	}
	// A donor must not even have errant no-op transactions, because its copy could not prove that they change no row.
	if errant := d.notAtPrimary(p, n.Report.Executed); !errant.IsEmpty() {
		return m.refusal(coded.CodeErrant, "holds transactions that the primary lacks: "+d.forDisplay(errant, p, n).String())
	}
	lacks := d.s.Floor.Beyond(n.Report.Executed)
	switch c := n.Report.Replica; {
	case !d.replicatesFromPrimary(n):
		return m.refusal(coded.CodeNotFollowing, "does not replicate from the primary")
	case c.Lag > d.s.Policy.MaxAckerLag:
		return m.refusal(coded.CodeBehind, fmt.Sprintf("is %s behind the primary", c.Lag.Round(time.Second)))
	case !lacks.IsEmpty():
		return m.refusal(coded.CodeBehind, "has not applied all transactions that the primary had at its promotion: "+lacks.String())
	}
	return Refusal{}
}

// fitToDiscard runs the checks that a member must pass before its data are replaced or overwritten.
func (d *judge) fitToDiscard(m Member) Refusal {
	switch {
	case m.ID == d.s.Primary:
		return m.refusal(coded.CodeIsPrimary, "is the primary")
	case d.v.Node(m.ID).Report == nil:
		return m.refusal(coded.CodeSilent, "does not answer: start its agent, because the agent carries out the rebuild")
	case d.otherFlavor(m.ID):
		return m.refusal(coded.CodeOtherFlavor, "does not have "+d.s.Flavor.Name()+" installed, so it could not run on a copy of the cluster's data")
	case d.v.Node(d.s.Primary).Report == nil:
		return m.refusal(coded.CodeSilent, "cannot be compared with the primary, which does not answer")
	case d.s.Outdated(m.ID) && d.s.Break.Lost:
		return m.refusal(coded.CodeNeeded, "holds data that were abandoned in a failover: only an operator can rebuild it, and its old data are then retained")
	}
	return Refusal{}
}

func (d *judge) fitToReplace(m Member) Refusal {
	if refusal := d.fitToDiscard(m); refusal.Code != "" {
		return refusal
	}
	switch r := d.v.Node(m.ID).Report; {
	case r.ClusterOnDisk != d.s.Cluster && !r.Position().IsEmpty():
		return m.refusal(coded.CodeUnverified, "holds data that did not come from this cluster: only an operator can replace them")
	case d.mayBeAcknowledged(d.notAtPrimary(d.v.Node(d.s.Primary), r.Position())):
		return m.refusal(coded.CodeNeeded, "may hold the last copy of acknowledged rows: only an operator can rebuild it")
	}
	return Refusal{}
}

func (d *judge) fitToOverwrite(m Member) Refusal {
	if refusal := d.fitToDiscard(m); refusal.Code != "" {
		return refusal
	}
	r, p := d.v.Node(m.ID).Report, d.v.Node(d.s.Primary)
	holds := r.Position() // after a failover with data loss, the member's relay log may hold the only copy of some transactions
	if r.Mysqld != MysqldRunning {
		holds = holds.Union(d.s.Checkpoint(m.ID))
	}
	errant := d.notAtPrimary(p, holds)
	switch {
	case r.Mysqld != MysqldRunning && (d.lossyEpoch(m.ServerUUID) || d.hadLoss()): // mysqld may have committed more rows after the member's last report
		return m.refusal(coded.CodeNeeded, "may hold the last copy of acknowledged rows: its data cannot be removed before the rebuild")
	case !errant.IsEmpty():
		return m.wouldLoseRows(coded.CodeErrant, "holds transactions that no other member has ("+d.forDisplay(errant, p, d.v.Node(m.ID)).String()+")")
	case HasProblem(r, coded.CodeUnverified):
		return m.wouldLoseRows(coded.CodeUnverified, "has data that are not proven to match the primary's")
	case d.hasUnloggedTables() && !d.s.Outdated(m.ID):
		return m.wouldLoseRows(coded.CodeUnlogged, "may have the only copy of tables that were never replicated (ha status lists them)")
	case isSuspect(r) && !d.s.Outdated(m.ID):
		return m.wouldLoseRows(coded.CodeUnverified, "may have rows that the primary lacks ("+cmp.Or(r.Suspicion, "its replication has stopped")+")")
	case d.mayHaveOwnWrites(m.ID):
		return m.wouldLoseRows(coded.CodeUnverified, "may have rows that the primary lacks")
	}
	for _, o := range d.s.DataMembers() {
		if o.ID != m.ID && o.ID != d.s.Primary && d.fitness(o.ID, UseDonate).Code == "" {
			return Refusal{}
		}
	}
	incomplete := HasProblem(r, coded.CodeFilter) || d.s.Outdated(m.ID)
	if incomplete || r.Mysqld != MysqldRunning || d.fitness(m.ID, UsePromote).Code == coded.CodeNotFollowing {
		return Refusal{} // the member's data could not replace the primary's anyway
	}
	return m.refusal(coded.CodeNeeded, "has the only good copy apart from the primary's: its data cannot be deleted until another replica is healthy")
}

// wouldLoseRows refuses to overwrite data that may be needed, and says how an operator can give them up.
func (m Member) wouldLoseRows(code, why string) Refusal {
	return m.refusal(code, why+": a normal rebuild retains them, but an in-place rebuild would lose them. "+
		"If the disk is too small, save the rows that you need, run `ha mysqld stop "+m.Name+"`, empty its MySQL data directory, "+
		"and run `ha mysqld start "+m.Name+"`")
}

// lostData reports whether a member's answer shows that it has lost data: its server_uuid has changed, or it has
// fewer transactions than it once had. A failover cannot rely on such an answer.
func (d *judge) lostData(m Member, a *Answer) bool {
	if acker, ok := d.s.Acker(m.ID); ok && a.ServerUUID != acker.ServerUUID {
		return true
	}
	if m.ID == d.s.Primary && a.ServerUUID != d.s.PrimaryUUID {
		return true
	}
	held := d.s.Checkpoint(m.ID)
	if m.ID == d.s.Primary && a.Running && d.s.wasSettled() { // its first checkpoint may not be recorded yet
		held = held.Union(d.s.Floor)
	}
	return !a.Position().Contains(held)
}

// checkTarget returns why a switchover to a member cannot start: it is not fit, or too far behind.
func (d *judge) checkTarget(id NodeID) Refusal {
	if refusal := d.fitness(id, UsePromote); refusal.Code != "" {
		return refusal
	}
	r, p := d.v.Node(id).Report, d.v.Node(d.s.Primary).Report
	if r.Replica == nil {
		return Refusal{Code: coded.CodeNotFollowing, Text: d.name(id) + " does not replicate from the primary"}
	}
	lacks := p.Executed.Beyond(r.Executed).Count()
	appliesInTime := d.v.Node(id).Rate * d.s.Policy.TakeoverLimit().Seconds() // the throttle allows such a backlog
	if r.Replica.Lag > d.s.Policy.MaxAckerLag || lacks > max(maxSwitchoverBacklog, uint64(appliesInTime)) {
		return Refusal{Code: coded.CodeBehind, Text: fmt.Sprintf("%s lacks %d transactions", d.name(id), lacks)}
	}
	return Refusal{}
}

// olderMember returns a member of others whose MySQL series is too old to replicate from the member id, or "". If the
// primary already runs that member's series, a promotion makes nothing worse, and the result is "".
func (d *judge) olderMember(id NodeID, others []NodeID) NodeID {
	mine := d.v.Node(id).Report
	if p := d.v.Node(d.s.Primary).Report; mine != nil && p != nil && CompareVersions(mine.Version, p.Version) == 0 {
		return ""
	}
	for _, o := range others {
		r := d.v.Node(o).Report
		versionsKnown := mine != nil && r != nil && r.Version != ""
		if o != id && o != d.s.Primary && versionsKnown && CompareVersions(mine.Version, r.Version) > 0 {
			return o
		}
	}
	return ""
}

// strandedBy counts the members that would need a rebuild if this one became the primary, because they lack
// transactions that it has purged.
func (d *judge) strandedBy(id NodeID) int {
	r := d.v.Node(id).Report
	if r == nil || r.Purged.IsEmpty() {
		return 0
	}
	n := 0
	for _, m := range d.s.DataMembers() {
		has := d.s.Checkpoint(m.ID)
		if r := d.v.Node(m.ID).Report; r != nil {
			has = has.Union(r.Position())
		}
		if m.ID != id && !m.Leaving && !has.Contains(r.Purged) {
			n++
		}
	}
	return n
}

// purgedCount counts the transactions that were purged from a member's binary logs. A failover prefers a lower
// count, because clients that read the binary log can then resume from an older position.
func (d *judge) purgedCount(id NodeID) uint64 {
	if r := d.v.Node(id).Report; r != nil {
		return r.Purged.Count()
	}
	return 0
}

func delayed(r *Report) bool { return HasProblem(r, coded.CodeDelay) }
