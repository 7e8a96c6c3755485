package raftfsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ha/coded"
	"ha/mysqlctl/gtid"
)

// This file predicts how a failover will end, with the functions that decide it (closed,
// required, candidates). The status and the plan of `ha failover` both use the prediction.

const (
	// StandsAfter is how long an applier may apply nothing before that counts as no progress.
	StandsAfter = 10 * time.Second
	// persistentFailures is how often in a row an order fails before waiting is no longer advised.
	persistentFailures = 2
)

// Impasse describes a failover that cannot finish without an operator.
type Impasse struct {
	// Closed is true if the epoch is closed and nobody can be promoted, false if it cannot be closed.
	Closed bool
	Why    string
	Do     string
	// Heir is the member that `ha failover --allow-data-loss` would promote; empty if there is none.
	Heir NodeID
	// Lost is what Heir lacks of the transactions that may have been acknowledged. It is only known
	// if Closed.
	Lost gtid.Set
}

// FindImpasse reports whether the replacement of a failed primary is blocked. If a loss were
// accepted, wanted is preferred as the heir.
func FindImpasse(s *State, v *View, wanted NodeID) (Impasse, bool) {
	d := &decider{s: s, v: v}
	f, failures, pending := d.expectedSeals()
	if pending {
		return Impasse{}, false
	}
	var out Impasse
	heir := d.heir(f, wanted)
	if heir != nil {
		out.Heir = heir.m.ID
	}
	if !d.closedForGood(f) {
		out.Why = fmt.Sprintf("epoch %d cannot be closed without %s", s.Epoch, d.wouldClose(ids(f)))
		if len(failures) > 0 {
			out.Why += ": " + strings.Join(failures, "; ")
		}
		out.Do = "bring back " + d.wouldClose(ids(f))
		return out, true
	}
	if !d.deadEnd(f) {
		return Impasse{}, false
	}
	required := d.required(f)
	var whys, cures []string
	for _, c := range d.candidates(f, required, false) {
		why, cure := d.blocked(c, required)
		whys, cures = append(whys, c.m.Name+" "+why), append(cures, cure)
	}
	if len(whys) == 0 {
		whys = []string{"none of " + names(s, ids(f)) + " both has every acknowledged transaction and may be promoted" + d.whyUnfit(f)}
	}
	if absent := d.missing(f); len(absent) > 0 {
		cures = append(cures, "bring back "+names(s, absent))
	}
	out.Closed, out.Why = true, strings.Join(whys, "; ")
	out.Do = cmp.Or(strings.Join(cures, ", or "), "see the issues of the nodes")
	if heir != nil {
		out.Lost = required.lackedBy(heir.within())
	}
	return out, true
}

// expectedSeals returns the final position of each member that will take part in closing the epoch:
// its answer to the seal order or, before that is given, its last report. failures explain why
// others do not take part. pending is true while the outcome is still open.
func (d *decider) expectedSeals() (f []sealed, failures []string, pending bool) {
	closing := d.s.Phase == PhaseRevoke
	if d.s.Primary == "" || d.s.Outside != nil || !closing && (d.s.Phase != PhaseSettled || d.hears(d.s.Policy.DeadAfter)) {
		return nil, nil, true
	}
	for _, m := range d.s.LogMembers() {
		if _, leased := d.s.Rebuild(m.ID); leased || d.s.HandsOff(m.ID) {
			continue
		}
		n := d.v.Node(m.ID)
		var o *OrderView
		if closing {
			o = n.last(OpSeal).given(d.s)
		}
		a := carriedOut(o)
		switch r := n.Report; {
		case a != nil:
		case !d.fresh(n):
			pending = pending || r == nil && n.Age <= d.s.Policy.DeadAfter // a new coordinator has not heard it yet
			continue
		case o != nil && o.Failed >= persistentFailures && !starts(r):
			failures = append(failures, m.Name+" cannot be sealed"+lastError(o))
			continue
		case closing || m.ID == d.s.Primary || r.Mysqld != MysqldRunning:
			pending = true
			continue
		default:
			a = &Answer{OK: true, Running: true, ServerUUID: r.ServerUUID, Executed: r.Executed, Received: r.Received, Void: r.Void}
		}
		if d.amnesia(m, a) {
			failures = append(failures, m.Name+" no longer has the data that it had")
			continue
		}
		f = append(f, sealed{m: m, a: a})
	}
	return f, failures, pending
}

// starts reports whether mysqld is starting and no earlier attempt has failed.
func starts(r *Report) bool { return r.Mysqld == MysqldStarting && r.MysqldErr == "" }

// closedForGood is R1, and also requires the primary where only it knows what was acknowledged.
func (d *decider) closedForGood(f []sealed) bool {
	return d.closed(f) && (!d.letGo() || slices.Contains(ids(f), d.s.Primary))
}

// deadEnd reports whether no member of a closed epoch can be promoted without a loss.
func (d *decider) deadEnd(f []sealed) bool {
	if d.s.Primary == "" {
		return false
	}
	required := d.required(f)
	return !slices.ContainsFunc(d.candidates(f, required, false), func(c sealed) bool {
		why, _ := d.blocked(c, required)
		return why == ""
	})
}

// blocked says why a candidate will not become ready by itself, and how to cure that. Both are
// empty if it is ready or on its way.
func (d *decider) blocked(c sealed, required requirement) (why, cure string) {
	n := d.v.Node(c.m.ID)
	switch o := n.last(OpPrepare).given(d.s); {
	case d.prepared(c, required):
	case !d.fresh(n):
		return "is silent", "start the agent on " + c.m.Name
	case n.Report.Mysqld == MysqldRunning && n.Report.Replica != nil && n.Report.Replica.SQLError != "":
		return "cannot apply what it has received: " + n.Report.Replica.SQLError,
			"remove the cause of the error on " + c.m.Name + " (its applier is restarted automatically)"
	case starts(n.Report), n.Backlog > 0 && n.Report.Replica != nil && n.Report.Replica.SQLRunning:
	case o != nil && o.Order.Source != nil && c.from == nil: // what failed is no longer asked of it
	case o != nil && o.Failed >= persistentFailures:
		return "cannot be prepared" + lastError(o), "see the log of the agent on " + c.m.Name
	}
	return "", ""
}

// heir returns the member that would be promoted if a loss were accepted.
func (d *decider) heir(f []sealed, wanted NodeID) *sealed {
	nothing := requirement{gtid.Set{}}
	able := slices.DeleteFunc(d.candidates(f, nothing, true), func(c sealed) bool {
		why, _ := d.blocked(c, nothing)
		return why != ""
	})
	if len(able) == 0 {
		return nil
	}
	return &able[max(slices.Index(ids(able), wanted), 0)]
}

// lackedBy returns the least that has to be added to a set for it to meet the requirement.
func (r requirement) lackedBy(set gtid.Set) gtid.Set {
	var least gtid.Set
	for i, one := range r {
		if lack := one.Minus(set); i == 0 || lack.Count() < least.Count() {
			least = lack
		}
	}
	return least
}

// lacksAcknowledged returns what keeps a member from succeeding a primary that has failed: the
// transactions that may have been acknowledged and that it cannot get.
func (d *decider) lacksAcknowledged(id NodeID) gtid.Set {
	f, _, _ := d.expectedSeals()
	i := slices.Index(ids(f), id)
	if i < 0 || !d.closedForGood(f) {
		return gtid.Set{}
	}
	x := f[i]
	x.from = d.completes(x, f, false)
	return d.required(f).lackedBy(x.within())
}

// IncompleteSuccessor says what the data lack of the member that a failover with an accepted loss
// would promote; empty if it, or any member where none is wanted, has complete data.
func IncompleteSuccessor(s *State, v *View, wanted NodeID) string {
	return (&decider{s: s, v: v}).noFitSuccessor(wanted).Text
}

// CannotSeal says why an acker whose agent answers would not help to close the epoch; empty if it would.
func CannotSeal(s *State, v *View, a Acker) string {
	r := v.Node(a.Node).Report
	_, leased := s.Rebuild(a.Node)
	switch {
	case r == nil:
		return ""
	case leased:
		return "is being rebuilt"
	case Says(r, coded.CodeKeptDown):
		return "has its mysqld stopped"
	case Says(r, coded.CodeLogLost):
		return "has lost the log of what it acknowledged"
	case r.Mysqld == MysqldRunning && r.ServerUUID != a.ServerUUID:
		return "has other data than it acknowledged with"
	}
	return ""
}

// FailingOrder describes an order that a node fails again and again; empty if there is none.
func FailingOrder(s *State, v *View, id NodeID) string {
	for _, o := range v.Node(id).Orders {
		if o.Order.Token.Epoch == s.Epoch && o.Failed > persistentFailures && (o.Flight || o.Age <= 2*retryMax) {
			return fmt.Sprintf("the order %q has failed %d times%s", o.Order.Op, o.Failed, lastError(&o))
		}
	}
	return ""
}

// EnforcedAcks is the number of acknowledgements that a server really waits for.
func EnforcedAcks(r *Report) int { return enforced(r) }
