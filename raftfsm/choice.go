package raftfsm

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

const (
	// drainPatience is how long a candidate may take to apply what it has received while
	// another way is open. To start a mysqld anew takes seconds as well, and what its end
	// had not acknowledged is committed by that, so it is not done lightly.
	drainPatience = 5 * time.Second
	// restartPatience is how long the start of a mysqld is waited for alone.
	restartPatience = 15 * time.Second
)

// prepared says that the candidate could be promoted at once.
func (d *decider) prepared(c sealed, required requirement) bool {
	if c.a.Running && c.from == nil && required.metBy(c.a.Executed) && c.a.Executed.Contains(c.a.Received) {
		return true
	}
	a := carriedOut(d.v.Node(c.m.ID).last(OpPrepare).given(d.s))
	return a != nil && required.metBy(a.Executed) && a.ServerUUID == c.a.ServerUUID
}

// slow says that the candidate will not be writable within seconds, as far as can be
// told before anything is done to it: it has a lot to apply, or is delayed on purpose,
// or is a server that is down and has no good prospect of coming up.
func (d *decider) slow(c sealed, required requirement) bool {
	n := d.v.Node(c.m.ID)
	if d.prepared(c, required) {
		return false
	}
	if c.a.Running {
		return delayed(n.Report) || n.Drain() > drainPatience
	}
	if d.unwanted(c) || d.sick(c) || d.crashLoop(c.m.ID) > d.v.PhaseAge {
		return true
	}
	o := n.last(OpPrepare).given(d.s)
	return o != nil && (!o.Flight || o.Age > restartPatience)
}

// sooner is asked while the epoch is closed and the best candidate is being prepared. Where
// that one is slow it has the next that is not prepared as well, and promotes whoever is
// ready first. So a primary that died and has everything comes back in seconds where its
// replicas are far behind. Who that is is chosen before anything is started.
func (d *decider) sooner() {
	f := d.sealedSoFar()
	if len(d.out.Commit) > 0 || d.s.Primary == "" || d.target() != "" || !d.closed(f) {
		return
	}
	required := d.required(f)
	cands := d.candidates(f, required, false)
	if len(cands) == 0 || d.prepared(cands[0], required) {
		return
	}
	late := d.slow(cands[0], required)
	for _, c := range cands[1:] {
		// Who stands behind for a reason of its own is no choice while a better one is soon ready.
		if !late && (d.unwanted(c) || d.sick(c) || d.secondChoice(c, required)) {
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
	d.recheck(time.Second) // it may take longer than it seemed
	for _, c := range cands[1:] {
		if !d.slow(c, required) {
			d.prepare(c, required)
			d.why("epoch %d is closed; %s has to apply %s, so %s is being prepared as well", d.s.Epoch,
				cands[0].m.Name, d.v.Node(cands[0].m.ID).Backlogged(), c.m.Name)
			return
		}
	}
	d.why("epoch %d is closed; %s applies what it has received: %s", d.s.Epoch, cands[0].m.Name, d.v.Node(cands[0].m.ID).Backlogged())
}

// sealedSoFar are the members that have answered this epoch's seal order.
func (d *decider) sealedSoFar() []sealed {
	var f []sealed
	for _, m := range d.s.LogMembers() {
		o := d.v.Node(m.ID).last(OpSeal).given(d.s)
		if _, leased := d.s.Rebuild(m.ID); leased {
			continue
		}
		if a := carriedOut(o); a != nil && !d.amnesia(m, a) {
			f = append(f, sealed{m: m, a: a, age: o.Age})
		}
	}
	return f
}

// secondChoice says that any other candidate is better: this one has a defect, or is delayed
// on purpose and has yet to apply what is required.
func (d *decider) secondChoice(c sealed, required requirement) bool {
	return d.grade(c.m.ID, UsePromote) != fit || delayed(d.v.Node(c.m.ID).Report) && !required.metBy(c.a.Executed)
}

// purged counts the transactions that a member's binary logs no longer hold. The fewer, the
// further back a reader of its change stream can resume.
func (d *decider) purged(id NodeID) uint64 {
	if r := d.v.Node(id).Report; r != nil {
		return r.Purged.Count()
	}
	return 0
}

// strands counts the members that would have to be copied anew if this one were the
// primary: they lack what its binary logs do not hold any more.
func (d *decider) strands(id NodeID) int {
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

// candidates gives those that may be promoted, best first. Where a loss was accepted
// that is the one that holds most, whether or not it runs. One whose applier stood on an
// error comes last: where nobody else holds what is required it is tried again and again,
// as the error may be gone, by itself or by somebody's hand.
func (d *decider) candidates(f []sealed, required requirement, lossy bool) []sealed {
	var out, newer, errant, incomplete []sealed
	first := d.s.Primary == "" && !d.s.cutsOver()
	for _, x := range f {
		if x.m.Witness || first && x.m.ID != d.s.Founder {
			continue
		}
		x.from = d.completes(x, f, lossy)
		switch {
		case (x.m.NoPromote || x.m.Leaving || d.s.HandsOff(x.m.ID)) && x.m.ID != d.s.Primary && !first: // the founder has to be the first
		case !required.metBy(x.within()):
		case !first && d.grade(x.m.ID, UsePromote) == unfit:
			incomplete = append(incomplete, x)
		case !d.errantSealed(x).IsEmpty():
			errant = append(errant, x)
		case x.m.ID != d.s.Primary && d.olderOf(x.m.ID, ids(f)) != "":
			newer = append(newer, x)
		default:
			out = append(out, x)
		}
	}
	// Who has accepted a loss did not mean all: an empty member is no choice beside one with a few
	// rows too many.
	if holdsRows := func(x sealed) bool { return !x.within().IsEmpty() }; lossy && d.target() == "" && !slices.ContainsFunc(out, holdsRows) {
		out = append(out, errant...)
	}
	// Where the older ones lack rows and the primary does not come back, a newer one it is:
	// the others are upgraded before they follow it.
	if len(out) == 0 && (lossy || !d.fresh(d.v.Node(d.s.Primary)) || d.v.PhaseAge > restartPatience) {
		out = newer
	}
	if lossy {
		for _, x := range incomplete {
			if x.m.ID == d.target() || !slices.ContainsFunc(out, func(o sealed) bool { return !o.within().IsEmpty() && d.grade(o.m.ID, UsePromote) < unfit }) {
				out = append(out, x)
			}
		}
	}
	slices.SortStableFunc(out, func(a, b sealed) int {
		return cmp.Or(
			trueFirst(!required.stuck(a.a), !required.stuck(b.a)),
			trueFirst(a.m.ID == d.target(), b.m.ID == d.target()),
			trueFirst(lossy && a.a.Position().Count() > b.a.Position().Count(), lossy && b.a.Position().Count() > a.a.Position().Count()),
			trueFirst(d.grade(a.m.ID, UsePromote) < lastResort, d.grade(b.m.ID, UsePromote) < lastResort),
			trueFirst(a.a.Running, b.a.Running),
			trueFirst(!d.sick(a), !d.sick(b)),
			trueFirst(!d.failed(a), !d.failed(b)),
			// A primary that was sealed alive was no dead primary: it stays, unless
			// somebody wants another one.
			trueFirst(d.stays(a), d.stays(b)),
			trueFirst(!d.unwanted(a), !d.unwanted(b)),
			trueFirst(!d.secondChoice(a, required), !d.secondChoice(b, required)),
			cmp.Compare(b.a.Position().Count(), a.a.Position().Count()),
			cmp.Compare(b.a.Executed.Count(), a.a.Executed.Count()),
			cmp.Compare(b.m.Priority, a.m.Priority),
			cmp.Compare(d.strands(a.m.ID), d.strands(b.m.ID)),
			cmp.Compare(d.purged(a.m.ID), d.purged(b.m.ID)),
			strings.Compare(a.m.Name, b.m.Name),
		)
	})
	return out
}

// unwanted: a person asked for another primary than the present one.
func (d *decider) unwanted(x sealed) bool {
	return x.m.ID == d.s.Primary && d.s.Request != nil && d.s.Request.Kind == RequestFailover
}

// sick: its disk has had a problem for which a primary is replaced.
func (d *decider) sick(x sealed) bool {
	problem, sick := diskProblem(d.v.Node(x.m.ID).Report)
	return sick && problem.For >= d.s.Policy.HungAfter
}

// failed: it could not be promoted in this epoch, and another one is to be tried.
func (d *decider) failed(x sealed) bool {
	o := d.v.Node(x.m.ID).last(OpPromote)
	return o != nil && o.Order.Token.Epoch == d.s.Epoch && (o.Failed >= maxPromoteFailures || late(o))
}

func (d *decider) stays(x sealed) bool { return x.m.ID == d.s.Primary && !d.unwanted(x) }
