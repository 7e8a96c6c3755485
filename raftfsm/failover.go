package raftfsm

import (
	"cmp"
	"slices"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
)

// failoverPlanner detects a failed primary, closes its epoch and chooses the next primary. A
// switchover takes the same path once it is prepared.
type failoverPlanner struct {
	*planner
	switchover switchoverPlanner
}

const (
	// sealGrace is how long a failover that could proceed still waits for the final positions of the remaining
	// members. The delay may yield a more advanced candidate and more ackers for the new primary.
	sealGrace = 50 * time.Millisecond
	// sealGraceZones is used instead of sealGrace in a cluster with several zones, whose members answer later.
	sealGraceZones = 250 * time.Millisecond
	// sealGraceLong is used instead of sealGrace if the new primary would otherwise have too few ackers, or would
	// have to be started first.
	sealGraceLong = time.Second
	// FenceSlack is how long to wait beyond the end of a lease to be sure that the primary has stopped serving.
	FenceSlack = 1500 * time.Millisecond
)

// sealed is a member that has stopped acknowledging the old primary's commits (OpSeal) and has reported its
// final GTID position. A slice of all such members is named f in this package.
type sealed struct {
	m         Member
	a         *Answer
	age       time.Duration // of the answer
	logSource *sealed       // the member that can send the last transactions that this one lacks (failover_catchup.go)
}

// closeEpoch closes the current epoch (R1), chooses and prepares a candidate (R2) and starts the next epoch (R4).
func (d failoverPlanner) closeEpoch() {
	f, waitFor, declined := d.sealAll()
	closed := d.fullyClosed(f)
	lossy := !closed && len(f) > 0 && d.lossAllowed()
	if d.s.cutsOver() && d.lossAllowed() { // the only member that had the external source's last transaction may be gone
		lossy = !slices.ContainsFunc(f, func(x sealed) bool { return x.a.Position().Contains(d.s.Floor) })
	}
	// The members with the last transactions may lack other rows, or be unable to apply their relay logs.
	if closed && !d.s.cutsOver() && d.lossAllowed() {
		acceptable := func(c sealed) bool {
			onlyTargetWillDo := d.target() != "" && d.grade(d.target(), UsePromote) >= unfit
			return !d.beingReplaced(c) && (c.m.ID == d.target() || !onlyTargetWillDo)
		}
		lossy = d.deadEnd(f) || (d.whyUnfit(f) != "" && !slices.ContainsFunc(d.candidates(f, d.required(f), false), acceptable))
	}
	if declined {
		return
	}
	if len(waitFor) == 0 && d.startToSeal(f, closed) {
		return
	}
	if !closed && !lossy {
		d.explain("closing epoch %d (%s): sealed %s, need %s", d.s.Epoch, d.s.Why, cmp.Or(names(d.s, ids(f)), "nobody"), d.neededToClose(ids(f)))
		d.recheck(retryStep)
		return
	}
	required := d.required(f)
	if lossy {
		required = requirement{gtid.Set{}} // accept the best member that responds
	}
	cands := d.candidates(f, required, lossy)
	if wait := d.waitForPrimary(f, cands); wait > 0 {
		d.explain("epoch %d is closed; the best candidate, %s, has a defect, so the failover waits for the old primary %s",
			d.s.Epoch, cands[0].m.Name, d.name(d.s.Primary))
		d.recheck(min(wait, retryStep))
		return
	}
	if wait := d.waitForSeals(f, cands, required, waitFor); wait > 0 {
		d.explain("epoch %d is closed; waiting a moment for %s", d.s.Epoch, names(d.s, waitFor))
		d.recheck(wait)
		return
	}
	if x, ok := d.finishing(f, required); ok && len(cands) == 0 {
		d.explain("epoch %d is closed; %s is finishing a long transaction", d.s.Epoch, x.m.Name)
		d.recheck(retryStep)
		return
	}
	if len(cands) == 0 {
		d.explain("epoch %d is closed, but no member of %s may be promoted: each lacks acknowledged rows or is errant; start %s%s",
			d.s.Epoch, names(d.s, ids(f)), cmp.Or(names(d.s, d.unsealedMembers(f)), "nobody"), d.whyUnfit(f))
		d.recheck(time.Second)
		return
	}
	betterOneApplies := false
	for _, c := range cands {
		if betterOneApplies && d.isLastResort(c) {
			continue
		}
		if wait := d.restartDelay(c.m.ID) - d.v.PhaseAge; wait > 0 {
			d.explainFor(c.m.ID, "keeps crashing; it will be restarted in %s", wait)
			d.recheck(wait)
			return
		}
		executed, uuid, state := d.prepare(c, required)
		switch state {
		case prepareReady:
			if d.s.handsBack() {
				o := *d.s.FormerExternal
				o.Receiver = c.m.ID
				d.commit(Command{Kind: CmdExternal, External: &o, Floor: executed, Why: d.name(o.Receiver) + " receives from " + o.Address()})
				return
			}
			d.promote(c, executed, uuid, f, lossy)
			return
		case prepareWaiting:
			d.explain("epoch %d is closed; %s is applying its relay log", d.s.Epoch, c.m.Name)
			return
		case prepareFailed: // try the next candidate, if any. An order also fails if a backlog outlasts it.
			betterOneApplies = betterOneApplies || !d.isLastResort(c) && d.stillApplies(c)
		}
	}
	d.explain("epoch %d is closed, but no candidate could be prepared: %s", d.s.Epoch, d.prepareError(cands))
	d.recheck(time.Second)
}

// sealAll orders every member that receives the binary log to stop acknowledging (OpSeal). It returns the members
// that have done so, and those that may still answer. done is true if the caller must stop here, because a
// switchover has to seal the primary first.
func (d failoverPlanner) sealAll() (f []sealed, waitFor []NodeID, done bool) {
	primarySeal, done := d.switchover.sealPrimaryGently()
	if done {
		return nil, nil, true
	}
	for _, m := range d.s.LogMembers() {
		if d.s.Rebuilding(m.ID) {
			continue // the member is being rebuilt, so its data are incomplete
		}
		acker := d.s.IsAcker(m.ID)
		if m.ID == d.s.Primary && d.skipDeadPrimary() {
			continue
		}
		if d.s.cutsOver() && d.isChained(m.ID) {
			continue
		}
		ask := Order{To: m.ID, Op: OpSeal, Former: !acker, Discard: d.mayRemoveNoOps(m.ID)}
		ask.Damaged = d.lossAllowed() && d.sealsDamaged(m.ID)
		if acker && d.asksPrimary(m.ID) && !d.primaryWasAsked() {
			ask.Source = d.primarySource(m)
		}
		if m.ID == d.s.Primary && d.startedToSeal() {
			ask.Former = false
		}
		if d.s.At(levelNoOps) {
			// "none" keeps UUID from being empty in the first epoch
			ask.Keep = d.s.Floor
			ask.UUID = cmp.Or(d.s.PrimaryUUID, "none")
		}
		switch {
		case primarySeal == nil:
		case m.ID == d.s.Primary:
			ask = d.v.Node(m.ID).lastOrder(OpSeal).Order
		case m.ID == d.target():
			if a := d.switchover.impliedSeal(m, primarySeal); a != nil {
				f = append(f, sealed{m: m, a: a, age: d.v.Node(d.s.Primary).lastOrder(OpSeal).Age})
				continue
			}
			ask.Await = primarySeal.Position()
		case d.isChained(m.ID):
			continue // the member already acknowledges to the next primary
		}
		o := d.send(ask)
		a := d.sealAnswer(o)
		switch {
		case a == nil:
			n := d.v.Node(m.ID)
			failed := o != nil && !o.InFlight // the order has failed or timed out, so stop waiting for this member
			// A newly elected coordinator cannot know which nodes are dead: after a power failure the others
			// may start a moment later.
			starting := n.Report == nil && n.Age <= d.s.Policy.DeadAfter
			mayStillAnswer := !failed && d.fresh(n)
			if starting || mayStillAnswer {
				waitFor = append(waitFor, m.ID)
			}
		case d.lostData(m, a):
		default:
			f = append(f, sealed{m: m, a: a, age: o.Age})
		}
	}
	return f, waitFor, false
}

// readDeadPrimaryAfter is how long a failover relies on the ackers alone before it also reads the final
// position from the binary log files of the dead primary.
//
// Reading them takes a fraction of a second, and is unnecessary if the ackers close the epoch.
const readDeadPrimaryAfter = 300 * time.Millisecond

// skipDeadPrimary reports whether a failover can skip reading the dead primary's position from its binary log,
// which takes a fraction of a second. It can if enough ackers are about to be sealed: they hold every
// acknowledged transaction.
func (d failoverPlanner) skipDeadPrimary() bool {
	p := d.v.Node(d.s.Primary)
	dead := d.fresh(p) && p.Report.Mysqld == MysqldDown
	if !dead || !d.closable() || d.committedUnacked() {
		return false
	}
	alreadyAsked := p.lastOrder(OpSeal).inPhase(d.s) != nil
	return d.v.PhaseAge < readDeadPrimaryAfter && !alreadyAsked
}

// closed reports whether enough members have stopped acknowledging that the old primary can complete no more
// commits (R1). Before the first epoch, only the answer of the cluster's first member is required.
func (d failoverPlanner) closed(f []sealed) bool { return closedBy(d.s, ids(f)) }

func closedBy(s *State, f []NodeID) bool {
	if s.cutsOver() || s.Final != nil { // writes had stopped before the cutover or the final position was recorded
		return len(f) > 0
	}
	if s.Primary == "" {
		return slices.Contains(f, s.Founder)
	}
	return slices.Contains(f, s.Primary) || sealedAckers(s, f) >= Need(s.Ackers, s.K)
}

func sealedAckers(s *State, f []NodeID) int {
	n := 0
	for _, a := range s.Ackers {
		if slices.Contains(f, a.Node) {
			n++
		}
	}
	return n
}

// neededToClose names the members that must still answer the seal order before the epoch is closed.
func (d failoverPlanner) neededToClose(f []NodeID) string {
	if d.s.Primary == "" {
		return d.name(d.s.Founder)
	}
	text := d.name(d.s.Primary)
	if short := Need(d.s.Ackers, d.s.K) - sealedAckers(d.s, f); d.s.K > 0 && short > 0 && !d.committedUnacked() {
		others := slices.DeleteFunc(d.s.AckerIDs(), func(id NodeID) bool { return slices.Contains(f, id) })
		switch {
		case len(others) == 1:
			text += " or " + names(d.s, others)
		case short == len(others):
			text += " or all of " + names(d.s, others)
		default:
			text += " or " + countText(short) + " of " + names(d.s, others)
		}
	}
	return text
}

// waitForSeals returns how much longer a failover waits for the final positions of members that are still alive.
func (d failoverPlanner) waitForSeals(f, cands []sealed, required requirement, waitFor []NodeID) time.Duration {
	if len(waitFor) == 0 || d.s.Primary == "" && !d.s.cutsOver() {
		return 0
	}
	limit := sealGrace
	if len(d.s.Zones()) > 1 && slices.ContainsFunc(waitFor, func(id NodeID) bool { return id != d.s.Primary }) {
		limit = sealGraceZones
	}
	awaitsTarget := d.target() != "" && slices.Contains(waitFor, d.target())
	switch {
	case len(cands) == 0,
		required.stuck(cands[0].a),
		awaitsTarget,
		len(d.initialAckers(cands[0], cands[0].reachable(), f)) < d.s.KPolicy(),
		d.zoneLimitNeeds(cands[0], f, waitFor):
		limit = sealGraceLong
	}
	// Starting the old primary takes seconds and commits its unacknowledged transactions. If a late replica is promoted
	// meanwhile, the old primary has to be rebuilt.
	if len(cands) > 0 && !cands[0].a.Running {
		limit = sealGraceLong + d.s.Flavor.SealDelay()
	}
	return limit - d.closedFor(f)
}

// waitForPrimary returns how much longer a failover waits for the old primary's final position. It waits if the
// best candidate has a defect and the primary's agent responds, because restarting the primary is then better.
func (d failoverPlanner) waitForPrimary(f, cands []sealed) time.Duration {
	if len(cands) == 0 || d.grade(cands[0].m.ID, UsePromote) != lastResort || d.s.Request != nil ||
		slices.Contains(ids(f), d.s.Primary) || !d.fresh(d.v.Node(d.s.Primary)) {
		return 0
	}
	return drainTimeout - d.closedFor(f)
}

// closedFor returns how long ago the epoch became closed, that is, when the last required member was sealed.
func (d failoverPlanner) closedFor(f []sealed) time.Duration {
	f = slices.Clone(f)
	slices.SortFunc(f, func(a, b sealed) int { return cmp.Compare(b.age, a.age) })
	for i := range f {
		if d.closed(f[:i+1]) {
			return f[i].age
		}
	}
	return 0
}

func (d failoverPlanner) unsealedMembers(f []sealed) []NodeID {
	return slices.DeleteFunc(memberIDs(d.s.DataMembers()), func(id NodeID) bool { return slices.Contains(ids(f), id) })
}

// lossAllowed reports whether the next epoch may start although this one is not closed. An operator must have
// accepted data loss, and the last lease that may have been granted must have expired.
func (d failoverPlanner) lossAllowed() bool {
	return d.s.Request != nil && d.s.Request.AllowLoss && d.v.PhaseAge >= d.s.Policy.Lease+FenceSlack
}

// levelSealOptions is the first level whose agents know Order.Damaged and Order.Source in an order to seal.
const levelSealOptions = 5

// sealsDamaged reports whether a member can be sealed only by giving up what its agent's damaged log has lost.
func (d failoverPlanner) sealsDamaged(id NodeID) bool {
	r := d.v.Node(id).Report
	return HasProblem(r, coded.CodeLogLost) && r.Level >= levelSealOptions
}

// committedUnacked reports whether the old primary may have confirmed commits to clients that no acker has
// received. The primary has reported that or an acker outside the cluster, it was found so (failover_unattended.go), or
// its ackers were shut down first, in which case its own shutdown may have returned OK for all waiting commits.
func (d failoverPlanner) committedUnacked() bool {
	r := d.v.Node(d.s.Primary).Report
	reported := r != nil && r.Token.Epoch == d.s.Epoch && (reportsUnacked(r) || d.s.outsiderAcknowledges(r))
	if reported || DecodeCause(d.s.Cause, d.s.Why) == CauseAnswered {
		return true
	}
	if d.s.Unacked || d.foundCommitsAlone() {
		return true
	}
	left := 0
	for _, a := range d.s.Ackers {
		if HasProblem(d.v.Node(a.Node).Report, coded.CodeLeftFirst) {
			left++
		}
	}
	return d.s.K > 0 && !d.s.Flavor.SafeShutdown && left >= Need(d.s.Ackers, d.s.K)
}

// startToSeal starts the dead primary's mysqld to read its position, and reports whether it did. This is needed if
// no other member can be promoted, and a GTID reset or a change of gtid_purged has made the position in the
// binary log files wrong.
func (d failoverPlanner) startToSeal(f []sealed, closed bool) bool {
	o := d.v.Node(d.s.Primary).lastOrder(OpSeal).inPhase(d.s)
	if a := okAnswer(o); a == nil || a.Running || !o.Order.Former || !d.hadBreak() {
		return false
	}
	another := func(required requirement, lossy bool) bool {
		return slices.ContainsFunc(d.candidates(f, required, lossy), func(c sealed) bool { return c.m.ID != d.s.Primary })
	}
	if closed && another(d.required(f), false) {
		return false
	}
	if d.lossAllowed() && another(requirement{gtid.Set{}}, true) {
		return false
	}
	ask := o.Order
	ask.Former = false
	d.send(ask)
	d.explain("closing epoch %d: mysqld of %s is being started to read its position", d.s.Epoch, d.name(d.s.Primary))
	d.recheck(retryStep)
	return true
}

// startedToSeal reports whether the failover is still trying to start the dead primary's mysqld (startToSeal). After
// repeated failures it falls back to reading the binary log files, as another member may be a candidate by then.
func (d failoverPlanner) startedToSeal() bool {
	o := d.v.Node(d.s.Primary).lastOrder(OpSeal).inPhase(d.s)
	return d.hadBreak() && o != nil && !o.Order.Former && !o.Order.Gentle && o.Failed <= persistentFailures
}
