package raftfsm

import (
	"slices"

	"ha/coded"
	"ha/mysqlctl/gtid"
)

// A witness that keeps the log has no mysqld. Its agent receives the primary's binary log,
// makes it durable and acknowledges it, so that it counts in the ack set like a replica (R1
// to R6). It can never be the primary. But where it alone has the last acknowledged rows,
// the next one gets them from it before it opens.
//
// What it holds it calls both received and executed. What it received from a primary whose
// reign is over, and the next one lacks, it puts aside when it is told to seal or to follow.

// LogMembers are the members that receive the binary log: all with a mysqld, and witnesses
// that keep it.
func (s *State) LogMembers() []Member {
	out := make([]Member, 0, len(s.Members))
	for _, m := range s.Members {
		if m.HoldsLog() {
			out = append(out, m)
		}
	}
	return out
}

// HoldsLog says that the member receives the binary log, and may acknowledge it.
func (m Member) HoldsLog() bool { return !m.Witness || m.KeepsLog }

// keepLog has a witness receive the primary's binary log. Where its own has something in the
// middle that the primary lacks it begins a new one: it was sent that by a server that has
// lost it since.
func (d *decider) keepLog(m Member) {
	n := d.v.Node(m.ID)
	if !d.fresh(n) || n.Report.Mysqld != MysqldRunning {
		return
	}
	a, acker := d.s.Acker(m.ID)
	acker = acker && a.ServerUUID == n.Report.ServerUUID
	strange := !acker && d.s.Phase == PhaseSettled && d.needsCopy(d.v.Node(d.s.Primary), n)
	full := !acker && Says(n.Report, coded.CodeWitnessFull) // it begins a new log when it attaches
	if d.follows(n.Report, acker) && !strange && !full {
		return
	}
	o := Order{To: m.ID, Op: OpFollow, Source: d.source(m), Keep: d.s.Floor, Discard: strange}
	if acker {
		o.Ack, o.UUID = true, a.ServerUUID
	}
	d.keep(o)
}

// full says that a witness has to begin a new log though its acknowledgements are needed: where the
// policy wants availability, k is lowered for that moment.
func (d *decider) full(p *NodeView, a Acker) bool {
	n := d.v.Node(a.Node)
	return d.s.Policy.Availability != Strict && d.leased(p) && d.fresh(n) && Says(n.Report, coded.CodeWitnessFull)
}

// completes gives the witness or replica that holds what a sealed member lacks of the epoch's log; nil:
// there is none. Its log has to begin within what the member has. Where a loss was accepted
// and the member did not get it, it goes without.
func (d *decider) completes(x sealed, f []sealed, lossy bool) *sealed {
	n := d.v.Node(x.m.ID)
	if !d.hasData(x, n.Report) { // it would replay all, and some may be in no binary log
		return nil
	}
	o := n.last(OpPrepare).given(d.s)
	if lossy && o != nil && o.Order.Source != nil && o.Failed > 0 {
		return nil
	}
	if lossy && carriedOut(o) != nil && o.Order.Source == nil {
		return nil // it went without, and is ready
	}
	var from *sealed
	for i, w := range f {
		r := d.v.Node(w.m.ID).Report
		if _, acker := d.s.Acker(w.m.ID); !acker || r == nil || !x.a.Position().Contains(r.Purged) || x.a.Position().Contains(d.kept(w)) {
			continue
		}
		if !w.m.Witness && !d.passesOn(w, x, f) {
			continue
		}
		if from == nil || d.kept(w).Count() > d.kept(*from).Count() {
			from = &f[i]
		}
	}
	return from
}

// passesOn reports whether the sealed replica w, which cannot be promoted itself, may send x the
// end of the epoch's log. A mysqld sends everything that x lacks, so w must hold nothing else.
func (d *decider) passesOn(w, x sealed, f []sealed) bool {
	if !d.s.At(levelPassOn) || d.s.Outside != nil || d.s.Primary == "" {
		return false
	}
	// A switchover whose target is behind goes back to the old primary.
	if r := d.s.Request; r != nil && r.Kind == RequestSwitchover && slices.ContainsFunc(f, func(p sealed) bool { return p.m.ID == d.s.Primary && p.a.Running }) {
		return false
	}
	// A replica logs the rows as it changed them, so one whose rows differ may leave out an update.
	if !w.m.NoPromote && !w.m.Leaving || d.grade(w.m.ID, UsePromote) == unfit {
		return false
	}
	if !d.errantSealed(w).IsEmpty() || !x.a.Position().Contains(d.formerTail(w.a)) || d.grade(w.m.ID, UseArchive) >= lastResort {
		return false
	}
	if o := d.v.Node(x.m.ID).last(OpPrepare).given(d.s); carriedOut(o) != nil && o.Order.Source != nil && o.Order.Source.Node == w.m.ID {
		return true // x has received it, and needs w no longer
	}
	r := d.v.Node(w.m.ID).Report
	stands := r.Replica != nil && r.Replica.SQLError != "" && !r.Executed.Contains(d.kept(w))
	return w.a.Running && !stands && !w.m.Maintained() && d.fitness(w.m.ID, UseArchive).Code == "" &&
		!Says(r, coded.CodeNoTLS) && !slices.Contains(r.Locked, x.m.ReplicationUser())
}

// kept is what a sealed member holds of this reign.
func (d *decider) kept(w sealed) gtid.Set { return w.a.Position().Minus(d.formerTail(w.a)) }

// hasData says that a sealed member is no empty one, in which somebody may have written something: it
// has reigned, or holds what another server wrote.
func (d *decider) hasData(x sealed, r *Report) bool {
	if r == nil || r.noData() {
		return false
	}
	has := x.a.Position()
	return !has.Minus(has.Only(x.a.ServerUUID)).IsEmpty() ||
		slices.ContainsFunc(d.s.History, func(e EpochRecord) bool { return e.UUID == x.a.ServerUUID })
}

// within is what the member holds, or will when it has been completed.
func (x sealed) within() gtid.Set {
	if x.from == nil {
		return x.a.Position()
	}
	return x.a.Position().Union(x.from.a.Position())
}

// completed has the candidate get what it lacks, before it applies all.
func (d *decider) completed(c sealed, o Order) Order {
	if c.from != nil {
		o.Source, o.Await = d.sourceAt(c.from.m, c.m), d.kept(*c.from)
		// A replica's binary log has only what it has applied.
		if a := c.from.a; !c.from.m.Witness && !a.Executed.Contains(a.Received) {
			d.give(Order{To: c.from.m.ID, Op: OpPrepare})
		}
	}
	return o
}
