package raftfsm

import (
	"cmp"
	"slices"
	"strings"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
)

// requirement lists GTID sets. A candidate must have executed at least one of them completely (R2).
type requirement []gtid.Set

func (r requirement) metBy(set gtid.Set) bool { return slices.ContainsFunc(r, set.Contains) }

// stuck reports whether a sealed member's applier has stopped with an error before applying what is required.
func (r requirement) stuck(a *Answer) bool { return a.ApplierError != "" && !r.metBy(a.Executed) }

// required returns the GTID sets of which a candidate must contain at least one, so that no acknowledged
// transaction is lost. One set is what the sealed ackers hold or have discarded, the other what the sealed primary
// holds; both include State.Floor. An acker's transactions from an earlier primary are not required.
func (d failoverPlanner) required(f []sealed) requirement {
	if d.s.cutsOver() {
		return requirement{d.s.Floor}
	}
	var out requirement
	byAckers := d.s.Floor
	for _, x := range f {
		if d.s.IsAcker(x.m.ID) {
			byAckers = byAckers.Union(x.a.Position().Minus(d.formerTail(x))).Union(x.a.OnceReceived.Only(d.s.PrimaryUUID))
		}
		if x.m.ID == d.s.Primary || d.s.Primary == "" && x.m.ID == d.s.Founder {
			out = append(out, d.s.Floor.Union(x.a.Position()))
		}
	}
	if d.s.Final != nil && len(out) == 0 { // it stands for the primary's answer (R12)
		return requirement{byAckers.Union(*d.s.Final)}
	}
	if d.committedUnacked() {
		return out // the ackers may not have every committed row
	}
	// An acker that does not know what it has acknowledged has stopped the commits, but proves nothing about them.
	f = slices.DeleteFunc(slices.Clone(f), func(x sealed) bool { return x.a.Incomplete })
	if d.s.Primary != "" && sealedAckers(d.s, ids(f)) >= Need(d.s.Ackers, d.s.K) {
		out = append(out, byAckers)
	}
	return out
}

// formerTail returns the transactions that a server has left over from earlier primaries, and that the current
// primary never had. No client was told that they were committed, or the failover would have kept them.
func (d failoverPlanner) formerTail(x sealed) gtid.Set {
	a := x.a
	tail := a.Executed.Only(a.ServerUUID).Minus(fromSources(a))
	for _, r := range d.s.History {
		if r.UUID != d.s.PrimaryUUID {
			tail = tail.Union(a.Position().Only(r.UUID))
		}
	}
	return tail.Minus(d.s.Floor).Minus(d.sentByPrimary(x.m.ID, a.ServerUUID, fromSources(a)))
}

type prepareState int

const (
	prepareWaiting prepareState = iota
	prepareReady
	prepareFailed
)

// prepare makes a candidate apply everything that it has received. When that is done, it returns prepareReady with
// the candidate's executed GTID set and server_uuid.
func (d failoverPlanner) prepare(c sealed, required requirement) (executed gtid.Set, uuid string, state prepareState) {
	if c.nothingToApply(required) {
		return c.a.Executed, c.a.ServerUUID, prepareReady
	}
	order := d.withLogSource(c, d.prepareOrder(c))
	order.Skip = d.skipped(c, required)
	o := d.send(order)
	switch a := okAnswer(o); {
	case a != nil && required.metBy(a.Executed) && a.ServerUUID == c.a.ServerUUID:
		return a.Executed, a.ServerUUID, prepareReady
	case a != nil, o != nil && o.Answer != nil && o.Failed > 0:
		return gtid.Set{}, "", prepareFailed
	case o != nil && !o.InFlight && o.Failed > 0: // the order was lost
		return gtid.Set{}, "", prepareFailed
	}
	if n := d.v.Node(c.m.ID); d.fresh(n) && d.hangs(n) {
		return gtid.Set{}, "", prepareFailed // for now; another candidate may succeed
	}
	return gtid.Set{}, "", prepareWaiting
}

// levelSkip is the first level at which every agent knows Order.Skip.
const levelSkip = 4

// skipped returns the leftovers of former primaries that a candidate must not apply, because it has or fetches newer rows.
func (d failoverPlanner) skipped(c sealed, required requirement) gtid.Set {
	known := d.s.Checkpoint(d.s.Primary)
	// An epoch that `ha recover` has assumed has no ackers and no checkpoint of its own, and its floor is unknown.
	if !d.s.At(levelSkip) || len(d.s.Ackers) == 0 && d.s.Floor.Contains(known.Only(d.s.PrimaryUUID)) {
		return gtid.Set{}
	}
	if p := d.v.Node(d.s.Primary).Report; p != nil {
		known = known.Union(p.Executed)
	}
	for _, set := range required {
		known = known.Union(set)
	}
	return d.passedOver(c.a.Executed, c.reachable()).Minus(known)
}

func (d failoverPlanner) prepareError(cands []sealed) string {
	var out []string
	for _, c := range cands {
		text := "it does not answer"
		if o := d.v.Node(c.m.ID).lastOrder(OpPrepare); o != nil && o.Answer != nil {
			text = cmp.Or(o.Answer.Err, shortfall(c, o.Answer))
		}
		out = append(out, c.m.Name+": "+text)
	}
	return strings.Join(out, "; ")
}

// shortfall says why a candidate cannot be promoted although its OpPrepare order has succeeded with the answer a.
func shortfall(c sealed, a *Answer) string {
	if a.ServerUUID != c.a.ServerUUID {
		return "has had its data replaced since it was sealed"
	}
	return "has applied all that its logs hold, but lacks " + c.reachable().Beyond(a.Executed).String() + ": a log is damaged or was removed"
}

// logSourceFor returns the witness or replica from which the sealed member x can fetch the old primary's last
// transactions, or nil. That source must not have purged anything that x lacks. If data loss was accepted and
// fetching has failed or x was already prepared without it, the result is nil.
func (d failoverPlanner) logSourceFor(x sealed, f []sealed, lossy bool) *sealed {
	n := d.v.Node(x.m.ID)
	if !d.hasData(x, n.Report) { // an empty member would have to replay everything, and some data may be in no binary log
		return nil
	}
	o := n.lastOrder(OpPrepare).inPhase(d.s)
	fetchFailed := o.fetches() && o.Failed > 0
	if lossy && (fetchFailed || o.preparedWithoutFetch()) {
		return nil
	}
	var from *sealed
	for i, w := range f {
		r := d.v.Node(w.m.ID).Report
		if !d.s.IsAcker(w.m.ID) || r == nil || !x.a.Position().Contains(r.Purged) || x.a.Position().Contains(d.heldOfEpoch(w)) {
			continue
		}
		if !w.m.Witness && !d.canRelay(w, x, f) {
			continue
		}
		if from == nil || d.heldOfEpoch(w).Count() > d.heldOfEpoch(*from).Count() {
			from = &f[i]
		}
	}
	return from
}

// fetches reports whether an OpPrepare order makes its candidate fetch transactions from another member.
func (o *OrderView) fetches() bool { return o != nil && o.Order.Source != nil }

// exhausted reports whether an OpPrepare order has succeeded with all that the candidate c can use, so that it
// will not be sent again.
func (o *OrderView) exhausted(c sealed) bool {
	if c.logSource == nil {
		return o.preparedWithoutFetch()
	}
	return okAnswer(o) != nil && o.fetches() && o.Order.Source.Node == c.logSource.m.ID
}

// preparedWithoutFetch reports whether an OpPrepare order has succeeded without fetching from another member.
func (o *OrderView) preparedWithoutFetch() bool { return okAnswer(o) != nil && !o.fetches() }

// canRelay reports whether the sealed replica w, which cannot be promoted itself, may send the old primary's last
// transactions to x. A mysqld sends everything that its replica lacks, so w must hold no unwanted transactions.
func (d failoverPlanner) canRelay(w, x sealed, f []sealed) bool {
	if d.s.External != nil || d.s.Primary == "" {
		return false
	}
	// If a switchover's target is behind and the old primary still runs, the old primary keeps its role instead.
	runningPrimary := func(p sealed) bool { return p.m.ID == d.s.Primary && p.a.Running }
	if r := d.s.Request; r != nil && r.Kind == RequestSwitchover && slices.ContainsFunc(f, runningPrimary) {
		return false
	}
	if !w.m.NoPromote && !w.m.Leaving || d.relayDefect(w.m.ID) != "" {
		return false
	}
	if !d.errantSealed(w).IsEmpty() || !x.a.Position().Contains(d.formerTail(w)) {
		return false
	}
	if o := d.v.Node(x.m.ID).lastOrder(OpPrepare).inPhase(d.s); okAnswer(o) != nil && o.fetches() && o.Order.Source.Node == w.m.ID {
		return true // x has already fetched the transactions from w
	}
	r := d.v.Node(w.m.ID).Report
	stopped := r.Replica != nil && r.Replica.SQLError != "" && !r.Executed.Contains(d.heldOfEpoch(w))
	return w.a.Running && !stopped && !w.m.Maintained() && d.fitness(w.m.ID, UseArchive).Code == "" &&
		!slices.Contains(r.Locked, x.m.ReplicationUser())
}

// relayDefect says why no candidate may fetch transactions from a replica, or returns "". It has the conditions of
// canRelay that are known before a failover.
func (d failoverPlanner) relayDefect(id NodeID) string {
	// Never fetch from a replica whose rows differ: its binary log omits updates that changed nothing on it.
	if refusal, g := d.defect(id, UsePromote); g == unfit {
		return "it has the issue " + refusal.Code
	}
	switch refusal, g := d.defect(id, UseArchive); {
	case g >= lastResort:
		return "it has the issue " + refusal.Code
	case HasProblem(d.v.Node(id).Report, coded.CodeNoTLS):
		return "it has the issue " + coded.CodeNoTLS
	case !d.s.At(levelRelay):
		return "some agents are not upgraded"
	}
	return ""
}

// heldOfEpoch returns a sealed member's transactions, except unacknowledged ones from earlier primaries.
func (d failoverPlanner) heldOfEpoch(w sealed) gtid.Set {
	return w.a.Position().Minus(d.formerTail(w))
}

// hasData reports whether a sealed member has real data, and is not just an empty server with local writes.
// It must have been the primary, or hold transactions of another server.
func (d failoverPlanner) hasData(x sealed, r *Report) bool {
	if r == nil || r.noData() {
		return false
	}
	has := x.a.Position()
	return !has.Minus(has.Only(x.a.ServerUUID)).IsEmpty() ||
		slices.ContainsFunc(d.s.History, func(e EpochRecord) bool { return e.UUID == x.a.ServerUUID })
}

// nothingToApply reports whether the member was ready for its promotion when it was sealed.
func (x sealed) nothingToApply(required requirement) bool {
	return x.a.Running && x.logSource == nil && required.metBy(x.a.Executed) && x.a.Executed.Contains(x.a.Received)
}

// reachable returns the transactions that the member holds or can fetch from its logSource.
func (x sealed) reachable() gtid.Set {
	if x.logSource == nil {
		return x.a.Position()
	}
	return x.a.Position().Union(x.logSource.a.Position())
}

// withLogSource extends an order so that the candidate first fetches the transactions that it lacks.
func (d failoverPlanner) withLogSource(c sealed, o Order) Order {
	if c.logSource != nil {
		o.Source, o.Await = d.sourceFor(c.logSource.m, c.m), d.heldOfEpoch(*c.logSource)
		// A replica can send only what is in its binary log, so it must apply its relay log first.
		if a := c.logSource.a; !c.logSource.m.Witness && !a.Executed.Contains(a.Received) {
			d.send(d.prepareOrder(*c.logSource))
		}
	}
	return o
}
