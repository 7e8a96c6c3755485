package raftfsm

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
)

const (
	// drainTimeout is how long a candidate may need to apply its relay log before a failover tries another one.
	// That is usually the old primary, whose restart also takes seconds and commits its unacknowledged transactions.
	drainTimeout = 5 * time.Second
	// restartTimeout is how long a failover waits for one mysqld to start before it tries other candidates.
	restartTimeout = 15 * time.Second
)

// prepared reports whether a candidate could be promoted immediately.
func (d failoverPlanner) prepared(c sealed, required requirement) bool {
	if c.nothingToApply(required) {
		return true
	}
	a := okAnswer(d.v.Node(c.m.ID).lastOrder(OpPrepare).inPhase(d.s))
	return a != nil && required.metBy(a.Executed) && a.ServerUUID == c.a.ServerUUID
}

// slow reports whether a candidate is expected to need more than a few seconds to become writable: it has a
// large backlog, is a delayed replica, or is down and unlikely to start.
func (d failoverPlanner) slow(c sealed, required requirement) bool {
	n := d.v.Node(c.m.ID)
	if d.prepared(c, required) {
		return false
	}
	if c.a.Running {
		return delayed(n.Report) || n.Drain() > drainTimeout
	}
	if d.beingReplaced(c) || d.diskUnhealthy(c) || d.restartDelay(c.m.ID) > d.v.PhaseAge {
		return true
	}
	o := n.lastOrder(OpPrepare).inPhase(d.s)
	return o != nil && (!o.InFlight || o.Age > restartTimeout)
}

// promoteFirstReady promotes another candidate if that one is ready before the best one. If the best candidate is
// expected to be slow, the next fast one is prepared in parallel. For example, a crashed primary that has all
// transactions is restarted and promoted within seconds when its replicas are far behind.
func (d failoverPlanner) promoteFirstReady() {
	f := d.sealedSoFar()
	if len(d.out.Commit) > 0 || d.s.Primary == "" || d.target() != "" || !d.closed(f) {
		return
	}
	required := d.required(f)
	cands := d.candidates(f, required, false)
	if len(cands) == 0 || d.prepared(cands[0], required) {
		return
	}
	cands, passedOver := d.withoutLastResorts(cands)
	late := d.slow(cands[0], required)
	for _, c := range cands[1:] {
		// A candidate with a drawback is not considered while a better one will soon be ready.
		worseZone := d.zoneRank(c, required) > d.zoneRank(cands[0], required)
		hasDrawback := d.beingReplaced(c) || d.diskUnhealthy(c) || d.secondChoice(c, required) || worseZone
		if hasDrawback && !late {
			continue
		}
		if d.prepared(c, required) {
			if executed, uuid, state := d.prepare(c, required); state == prepareReady {
				d.promote(c, executed, uuid, f, false)
				return
			}
		}
	}
	if !late {
		return
	}
	d.recheck(time.Second) // preparation may take longer than estimated
	if c, found := d.quickerThanBest(cands, required); found {
		d.prepare(c, required)
		d.explain("epoch %d is closed; %s has to apply %s, so %s is being prepared as well", d.s.Epoch,
			cands[0].m.Name, d.v.Node(cands[0].m.ID).BacklogText(), c.m.Name)
		return
	}
	backlog := d.v.Node(cands[0].m.ID).BacklogText()
	if backlog != "" {
		backlog = ": " + backlog
	}
	d.explain("epoch %d is closed; %s is applying its relay log%s%s", d.s.Epoch, cands[0].m.Name, backlog, passedOver)
}

// withoutLastResorts drops the candidates of last resort if a better one only needs time. The advice, which begins with
// "; ", tells an operator who cannot wait how to promote one of them.
func (d failoverPlanner) withoutLastResorts(cands []sealed) (rest []sealed, advice string) {
	c, found := find(cands, d.isLastResort)
	if !found || !cands[0].a.Running || d.isLastResort(cands[0]) {
		return cands, ""
	}
	defect, _ := d.defect(c.m.ID, UsePromote)
	advice = "; " + c.m.Name + " is passed over (" + defect.Code + "), unless you run: ha failover --to " + c.m.Name + " --allow-data-loss"
	return slices.DeleteFunc(cands, d.isLastResort), advice
}

// quickerThanBest returns the next candidate that is not slow, or else the running one whose backlog is shorter than the best's.
func (d failoverPlanner) quickerThanBest(cands []sealed, required requirement) (sealed, bool) {
	if c, found := find(cands[1:], func(c sealed) bool { return !d.slow(c, required) }); found {
		return c, true
	}
	quickest := cands[0]
	for _, c := range cands[1:] {
		n := d.v.Node(c.m.ID)
		if c.a.Running && !delayed(n.Report) && n.Drain() < d.v.Node(quickest.m.ID).Drain() {
			quickest = c
		}
	}
	return quickest, cands[0].a.Running && quickest.m.ID != cands[0].m.ID
}

// sealedSoFar returns the members that have answered this epoch's seal order.
func (d failoverPlanner) sealedSoFar() []sealed {
	var f []sealed
	for _, m := range d.s.LogMembers() {
		o := d.v.Node(m.ID).lastOrder(OpSeal).inPhase(d.s)
		if d.s.Rebuilding(m.ID) {
			continue
		}
		if a := d.sealAnswer(o); a != nil && !d.lostData(m, a) {
			f = append(f, sealed{m: m, a: a, age: o.Age})
		}
	}
	return f
}

// secondChoice reports whether other candidates should be preferred to c, because c has a defect, is entering
// maintenance, or is a delayed replica that has not applied the required transactions yet.
func (d failoverPlanner) secondChoice(c sealed, required requirement) bool {
	heldBack := delayed(d.v.Node(c.m.ID).Report) && !required.metBy(c.a.Executed)
	return d.grade(c.m.ID, UsePromote) != fit || c.m.Maintained() || heldBack
}

// isLastResort reports whether c may be promoted only if no other member can be.
func (d failoverPlanner) isLastResort(c sealed) bool {
	return d.grade(c.m.ID, UsePromote) >= lastResort
}

// stillApplies reports whether c's applier runs and has transactions left.
func (d failoverPlanner) stillApplies(c sealed) bool {
	n := d.v.Node(c.m.ID)
	if !d.running(n) || d.hangs(n) || n.Report.Replica == nil {
		return false
	}
	r := n.Report
	return r.Replica.SQLRunning && !r.applierFailed() && !r.Executed.Contains(r.Received)
}

// candidates returns the members that may be promoted, best first. If data loss was accepted, the best is the
// one with the most transactions, whether or not it runs. A member whose applier stopped with an error comes
// last but stays in the list, because the error may go away or be repaired.
func (d failoverPlanner) candidates(f []sealed, required requirement, lossy bool) []sealed {
	var out, newer, errant, incomplete []sealed
	first := d.s.Primary == "" && !d.s.cutsOver()
	for _, x := range f {
		yieldsToFounder := first && x.m.ID != d.s.Founder // the cluster's first member is always its first primary
		if x.m.Witness || x.a.Provisional || yieldsToFounder {
			continue
		}
		x.logSource = d.logSourceFor(x, f, lossy)
		barred := x.m.NoPromote || x.m.Leaving || d.s.HandsOff(x.m.ID)
		switch {
		case barred && x.m.ID != d.s.Primary && !first:
		case !required.metBy(x.reachable()):
		case !first && d.grade(x.m.ID, UsePromote) == unfit, wouldReuseGTIDs(x, f):
			incomplete = append(incomplete, x)
		case !d.errantSealed(x).IsEmpty():
			errant = append(errant, x)
		case x.m.ID != d.s.Primary && d.olderMember(x.m.ID, ids(f)) != "":
			newer = append(newer, x)
		default:
			out = append(out, x)
		}
	}
	// Accepting some data loss does not mean losing everything: a member with errant transactions is better
	// than an empty one.
	holdsRows := func(x sealed) bool { return !x.reachable().IsEmpty() }
	if lossy && d.target() == "" && !slices.ContainsFunc(out, holdsRows) {
		out = append(out, errant...)
	}
	// Promote a member with a newer MySQL than the others only if no other member qualifies and the primary does
	// not return. The other members must then be upgraded before they can replicate from it.
	if len(out) == 0 && (lossy || !d.fresh(d.v.Node(d.s.Primary)) || d.v.PhaseAge > restartTimeout) {
		out = newer
	}
	if lossy {
		usable := func(x sealed) bool { return holdsRows(x) && d.grade(x.m.ID, UsePromote) < unfit }
		for _, x := range incomplete {
			if x.m.ID == d.target() || !slices.ContainsFunc(out, usable) {
				out = append(out, x)
			}
		}
	}
	slices.SortStableFunc(out, func(a, b sealed) int {
		return cmp.Or(
			trueFirst(!required.stuck(a.a), !required.stuck(b.a)),
			trueFirst(a.m.ID == d.target(), b.m.ID == d.target()),
			trueFirst(lossy && a.a.Position().Count() > b.a.Position().Count(), lossy && b.a.Position().Count() > a.a.Position().Count()),
			d.compareCondition(a, b, required),
			cmp.Compare(b.a.Position().Count(), a.a.Position().Count()),
			cmp.Compare(d.zoneRank(a, required), d.zoneRank(b, required)),
			cmp.Compare(b.a.Executed.Count(), a.a.Executed.Count()),
			cmp.Compare(b.m.Priority, a.m.Priority),
			cmp.Compare(d.strandedBy(a.m.ID), d.strandedBy(b.m.ID)),
			cmp.Compare(d.purgedCount(a.m.ID), d.purgedCount(b.m.ID)),
			strings.Compare(a.m.Name, b.m.Name),
		)
	})
	return out
}

// compareCondition orders two candidates by their health and their role, which count before their positions.
func (d failoverPlanner) compareCondition(a, b sealed, required requirement) int {
	return cmp.Or(
		trueFirst(!d.isLastResort(a), !d.isLastResort(b)),
		trueFirst(a.a.Running, b.a.Running),
		trueFirst(!d.diskUnhealthy(a), !d.diskUnhealthy(b)),
		trueFirst(!d.promotionFailed(a), !d.promotionFailed(b)),
		// An old primary that is still running keeps its role, unless an operator wants another primary.
		trueFirst(d.keepsRole(a), d.keepsRole(b)),
		trueFirst(!d.beingReplaced(a), !d.beingReplaced(b)),
		trueFirst(!d.secondChoice(a, required), !d.secondChoice(b, required)),
		trueFirst(!d.agentDiskFull(a), !d.agentDiskFull(b)),
	)
}

// zoneRank returns a candidate's position in primary_zones. A slow candidate gains nothing from its zone.
func (d failoverPlanner) zoneRank(c sealed, required requirement) int {
	zones := d.s.Policy.PrimaryZones
	if zones == "" || d.slow(c, required) {
		return zones.Rank("")
	}
	return zones.Rank(c.m.Zone)
}

// beingReplaced reports whether x is the primary and an operator has requested a failover.
func (d failoverPlanner) beingReplaced(x sealed) bool {
	return x.m.ID == d.s.Primary && d.s.Request != nil && d.s.Request.Kind == RequestFailover
}

// diskUnhealthy reports whether x has a disk problem that has lasted long enough to cause a failover. Any counts if
// a disk has caused this one.
func (d failoverPlanner) diskUnhealthy(x sealed) bool {
	problem, found := diskProblem(d.v.Node(x.m.ID).Report)
	causedByDisk := DecodeCause(d.s.Cause, d.s.Why) == CauseDisk
	return found && (causedByDisk || problem.For >= d.hungAfter(x.m.ID))
}

func (d failoverPlanner) agentDiskFull(x sealed) bool {
	return HasProblem(d.v.Node(x.m.ID).Report, coded.CodeRaftDisk)
}

// promotionFailed reports whether x could not be promoted in this epoch, so that another candidate should be
// tried.
func (d failoverPlanner) promotionFailed(x sealed) bool {
	o := d.v.Node(x.m.ID).lastOrder(OpPromote)
	inThisEpoch := o != nil && o.Order.Token.Epoch == d.s.Epoch
	return inThisEpoch && (o.Failed >= maxPromoteFailures || missedAwait(o))
}

func (d failoverPlanner) keepsRole(x sealed) bool {
	return x.m.ID == d.s.Primary && !d.beingReplaced(x)
}

// errantSealed returns the transactions that keep a sealed member from being promoted: those that it wrote
// itself and that are not known to be no-ops. Transactions that the primary has executed do not count.
func (d failoverPlanner) errantSealed(x sealed) gtid.Set {
	if d.s.cutsOver() { // in a cutover, Floor holds all transactions of the external source
		return d.rowChanges(x).Minus(d.s.Floor)
	}
	if x.m.ID == d.s.Primary || d.s.Primary == "" {
		return gtid.Set{}
	}
	errant := Errant(x.a.Executed, fromSources(x.a), d.s.Floor.Union(d.s.Checkpoint(d.s.Primary)), d.s.PrimaryUUID)
	return errant.Minus(d.noOps(x.a.ServerUUID, x.a.NoOps))
}

// rowChanges returns the transactions of a sealed member that may have changed a row.
func (d failoverPlanner) rowChanges(x sealed) gtid.Set {
	return x.a.Position().Minus(d.noOps(x.a.ServerUUID, x.a.NoOps))
}

// skipEmptyMembers keeps empty members from replacing a primary that died before the cluster's first commit.
// Their GTID sets are as empty as the primary's, but the cluster may have been bootstrapped on existing data.
// Only an operator who names the successor may abandon those data. A member whose mysqld is down counts as empty.
func (d failoverPlanner) skipEmptyMembers() {
	p := d.v.Node(d.s.Primary).Report
	if d.s.Primary == "" || !d.s.Floor.IsEmpty() {
		return
	}
	allInLogs := p != nil && p.ClusterOnDisk != "" && logsAreComplete(p)
	if allInLogs || (p != nil && p.noData()) {
		return
	}
	d.s.Members = slices.Clone(d.s.Members)
	for i, m := range d.s.Members {
		r := d.v.Node(m.ID).Report
		empty := r == nil || r.noData() || r.Mysqld != MysqldRunning
		if empty && m.ID != d.target() {
			d.s.Members[i].NoPromote = true
		}
	}
}

// whyUnfit explains which sealed members cannot be promoted because of their data. Each reason begins with "; ".
func (d failoverPlanner) whyUnfit(f []sealed) (text string) {
	for _, x := range f {
		if refusal, g := d.defect(x.m.ID, UsePromote); g == unfit && !x.m.Witness && !x.m.NoPromote {
			text += "; " + refusal.Text
		}
	}
	return text
}

const (
	immediateRestarts = 3 // the number of consecutive crashes after which restarts are delayed
	maxRestartDelay   = 30 * time.Second
)

// restartDelay returns how long to wait before promoting a member again whose mysqld keeps crashing as the primary.
func (d failoverPlanner) restartDelay(id NodeID) time.Duration {
	n := 0
	for i, r := range slices.Backward(d.s.History) {
		if i == len(d.s.History)-1 { // the epoch that is being closed
			r.Cause = d.s.Cause
			r.Why = d.s.Why
		}
		if r.Primary != id || !DecodeCause(r.Cause, r.Why).crash() {
			break
		}
		n++
	}
	if n < immediateRestarts {
		return 0
	}
	return min(time.Second<<min(n-immediateRestarts, 10), maxRestartDelay)
}
