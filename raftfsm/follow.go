package raftfsm

import (
	"fmt"
	"slices"

	"ha/coded"
	"ha/mysqlctl/gtid"
)

// replica sees to it that a member follows the primary.
func (d *decider) replica(p *NodeView, m Member) {
	n := d.v.Node(m.ID)
	if lease, ok := d.s.Rebuild(m.ID); ok {
		d.rebuild(lease, n, m)
		return
	}
	if m.Maintained() {
		return
	}
	if d.endStray(n, m) || d.requested(n, m) {
		return
	}
	if !d.fresh(n) {
		return
	}
	switch r := n.Report; r.Mysqld {
	case MysqldDown:
		d.keep(d.start(p, n, m))
	case MysqldRunning:
		if r.ClusterOnDisk != "" && r.ClusterOnDisk != d.s.Cluster {
			d.why("mysqld of %s holds the data of cluster %s: it does not follow", m.Name, r.ClusterOnDisk)
			return
		}
		if d.fill(p, n, m) {
			return
		}
		a, acker := d.s.Acker(m.ID)
		acker = acker && a.ServerUUID == r.ServerUUID
		if d.s.Outdated(m.ID) && d.rebuildAnew(m, Rebuild{Why: d.s.Break.Text}) {
			return
		}
		if d.borrows(p, n, m) {
			return
		}
		if lacks := d.cannotBeServed(p, n); lacks != "" {
			if !n.Report.Position().Contains(p.Report.Purged) && d.borrow(p, n, m) {
				return
			}
			d.diverged(m, lacks)
			return
		}
		if c := r.Replica; c != nil && c.Damaged && !acker && d.notAtPrimary(p, r.Received).IsEmpty() {
			d.whyAbout(m.ID, "cannot read what it has received, and receives it again")
			d.keep(Order{To: m.ID, Op: OpFollow, Source: d.source(m), Discard: true})
			return
		}
		if d.broken(n, m) || d.examine(p, n) {
			return
		}
		switch errant := d.provenErrant(p, n); {
		case !errant.IsEmpty():
			d.diverged(m, "errant transactions "+errant.String())
		case d.follows(r, acker):
		case !d.errantOf(p, r).IsEmpty():
			d.recheck(retryStep) // perhaps the primary's report is only too old
		default:
			d.follow(p, n, m, acker)
		}
	}
}

// start makes a member's mysqld run. What a former primary has not got through to
// the others is cut off before (R9).
func (d *decider) start(p, n *NodeView, m Member) Order {
	o := Order{To: m.ID, Op: OpStart}
	if d.mayTruncate(m) {
		o.Truncate, o.Keep = true, d.primaryHas(p)
		if last := n.under(OpStart, d.s); last != nil && last.Order.Truncate {
			o.Keep = last.Order.Keep // it has only grown since
		}
	}
	return o
}

// mayTruncate says that what the member wrote in its last reign and the settled
// primary lacks was never acknowledged: the reign waited for acknowledgements to
// its end, and it and all since were closed by the rules.
func (d *decider) mayTruncate(m Member) bool {
	if _, acker := d.s.Acker(m.ID); acker || d.s.Phase != PhaseSettled || d.s.Outdated(m.ID) {
		return false
	}
	reigned, lossy := d.lossySince(m.ServerUUID)
	return reigned && !lossy && m.ServerUUID != d.s.PrimaryUUID
}

// lossySince says whether a server reigned before, and whether rows of that reign that
// the present primary lacks may have been acknowledged: it was async, or it or any
// reign after it was succeeded with a loss, which takes rows of earlier reigns along.
func (d *decider) lossySince(uuid string) (reigned, lossy bool) {
	for _, r := range slices.Backward(d.s.History) {
		if r.Epoch == d.s.Epoch {
			continue
		}
		lossy = lossy || r.Lossy
		if r.UUID == uuid {
			return true, lossy || r.Async
		}
	}
	// Its reign may be one of those that are forgotten.
	return false, len(d.s.History) == maxHistory && (lossy || d.s.LossForgotten)
}

// follows says that the channel is as it should be. A thread that tries to
// connect is: that it does not succeed is for status to tell.
func (d *decider) follows(r *Report, acker bool) bool {
	p, _ := d.s.Member(d.s.Primary)
	m, _ := d.s.Member(r.Node)
	c := r.Replica
	return r.SuperReadOnly && c != nil && c.SourceHost == p.MySQLHost && c.SourcePort == p.MySQLPort &&
		(c.User == "" || c.User == m.ReplicationUser()) &&
		c.IOWanted && c.SQLRunning && c.AckWanted == acker &&
		(!c.IORunning || c.SourceUUID == d.s.PrimaryUUID)
}

func (d *decider) follow(p, n *NodeView, m Member, acker bool) {
	if d.mustNotReplay(p, n) {
		d.whyAbout(m.ID, "has no data, and does not replay, as some are in no binary log")
		return
	}
	// What is received, not applied, not the primary's own and not at the
	// primary is proven unacknowledged, but after a loss.
	switch surplus := d.notAtPrimary(p, n.Report.Received); {
	case d.lossyEnd(surplus): // once applied it is seen, and kept, as what is errant is
		d.whyAbout(m.ID, "has received rows that %s lacks and that may have been acknowledged: it applies them", d.name(d.s.Primary))
		d.keep(Order{To: m.ID, Op: OpPrepare})
	case acker && surplus.IsEmpty():
		d.keep(d.acknowledge(m, d.source(m)))
	case !acker:
		d.keep(Order{To: m.ID, Op: OpFollow, Source: d.source(m), Discard: !surplus.IsEmpty()})
	}
}

// acknowledge tells an acker to follow and acknowledge, with the data that it entered the
// ack set with: one that was emptied since does not acknowledge rows that it lacks.
func (d *decider) acknowledge(m Member, at *Source) Order {
	a, _ := d.s.Acker(m.ID)
	return Order{To: m.ID, Op: OpFollow, Source: at, Ack: true, UUID: a.ServerUUID}
}

// primaryHas is what the settled primary has executed. A report may be from before it
// had applied all of what it was promoted with.
func (d *decider) primaryHas(p *NodeView) gtid.Set { return p.Report.Executed.Union(d.s.Floor) }

// notAtPrimary is what of a member's set the living primary did not execute. The
// primary's own transactions came from the primary: they can be at a replica
// before they are in its gtid_executed, or in a report of it.
func (d *decider) notAtPrimary(p *NodeView, set gtid.Set) gtid.Set {
	surplus := set.Minus(d.primaryHas(p))
	if d.s.Outside != nil {
		surplus = d.ownOf(surplus)
	}
	return surplus.Minus(surplus.Only(d.s.PrimaryUUID))
}

// errantOf is what the member executed and the living primary did not, but for what is
// known to change no row.
func (d *decider) errantOf(p *NodeView, r *Report) gtid.Set {
	errant := d.notAtPrimary(p, r.Executed)
	if errant.IsEmpty() {
		return errant
	}
	return errant.Minus(d.void(r.ServerUUID, r.Void))
}

// provenErrant is what of it the member had before the primary's set was read. A
// subset is one in whatever order the two were read; a surplus is not. Reports
// come at even intervals, the primary's perhaps always just before the member's:
// then its checkpoint, which is older than both, says it. And nothing is proven of what
// its agent has not read yet.
func (d *decider) provenErrant(p, n *NodeView) gtid.Set {
	errant := d.errantOf(p, n.Report).Minus(d.unread(p, n))
	switch {
	case errant.IsEmpty() || p.Seen > n.Seen:
		return errant
	case p.Said < n.CheckpointAge:
		return errant.Intersect(d.s.Checkpoint(n.ID))
	}
	return gtid.Set{}
}

// refused says that the source does not serve this replica.
func (r *Report) refused() bool {
	return r.Mysqld == MysqldRunning && r.Replica != nil && !r.Replica.IORunning && r.Replica.ioClass() == ClassRefused
}

// WhyPurged is the reason for rebuilding a replica whose missing transactions were purged.
const WhyPurged = "it lacks what the primary has purged"

// cannotBeServed says why the primary's binary logs will never bring the node up
// to date: a receiver that is sent away for that is each time. The primary has to have
// told of its transactions since.
func (d *decider) cannotBeServed(p, n *NodeView) string {
	to, _ := d.s.Member(d.s.Primary)
	r := n.Report
	if !r.refused() || r.Replica.SourceHost != to.MySQLHost || r.Replica.SourcePort != to.MySQLPort {
		return ""
	}
	if n.Refused < p.Said+retryStep || d.purgedUnexplained(p) {
		d.recheck(retryStep)
		return ""
	}
	switch {
	case !r.Position().Contains(p.Report.Purged):
		return WhyPurged
	case !d.primaryHas(p).Contains(r.Position().Only(d.s.PrimaryUUID)):
		return "it holds transactions of the primary that the primary lacks"
	}
	return ""
}

// broken has a member copied anew whose applier stands on an error for good. It says
// whether the node is to be left alone otherwise: where nothing comes of it its applier
// goes on being started, for what stopped it may end.
func (d *decider) broken(n *NodeView, m Member) bool {
	long, c := d.s.Policy.RebuildBroken, n.Report.Replica
	if long <= 0 || c == nil || c.SQLError == "" {
		return false
	}
	if n.Broken < long {
		d.recheck(long - n.Broken)
		return false
	}
	if m.Mended >= maxRebuilds {
		d.why("the applier of %s has stopped with an error again after %d copies: look at its log", m.Name, m.Mended)
		return false
	}
	return d.rebuildAnew(m, Rebuild{Broken: true, Why: fmt.Sprintf("for %s its applier has stood on: %s", long, c.SQLError)})
}

// diverged has a member copied anew that will never follow with the data it has.
func (d *decider) diverged(m Member, why string) { d.rebuildAnew(m, Rebuild{Why: why}) }

// rebuildAnew grants a rebuild, where the policy lets it happen without a person. It
// says whether there will be one now.
func (d *decider) rebuildAnew(m Member, lease Rebuild) bool {
	what := "has diverged (" + lease.Why + ")"
	if lease.Broken {
		what = "does not apply (" + lease.Why + ")"
	}
	if _, acker := d.s.Acker(m.ID); acker {
		if d.lossyEnd(d.notAtPrimary(d.v.Node(d.s.Primary), d.v.Node(m.ID).Report.Position())) {
			d.whyAbout(m.ID, "%s, may hold the last copy of acknowledged rows, and is in the ack set: it is not rebuilt without a person", what)
			d.out.NeedsOperator = true
			return false
		}
		d.whyAbout(m.ID, "%s and is in the ack set", what)
		return false // it leaves first
	}
	if _, requested := d.s.RebuildRequest(m.ID); requested {
		return false // which says what it waits for
	}
	donor, no := d.copyRefused(m, what)
	switch {
	case no != "":
		d.whyAbout(m.ID, "%s", no)
		code := d.fitness(m.ID, UseReplace).Code
		d.out.NeedsOperator = code == coded.CodeNeeded || code == coded.CodeUnverified
		return false
	case !d.harmless(m.ID): // nobody counts the acknowledgements of a server that is being replaced
		d.whyAbout(m.ID, "%s and may acknowledge", what)
		d.keep(Order{To: m.ID, Op: OpExclude})
	default:
		_, lease.Copying = d.unaskedDonors(m)
		lease.Recipient, lease.Donor = m.ID, donor
		d.commit(Command{Kind: CmdRebuild, Rebuild: &lease})
	}
	return true
}

// copyRefused says why a member that has diverged or does not apply is not copied anew
// without a person; empty: it would be, from the donor. The text follows the member's name.
func (d *decider) copyRefused(m Member, what string) (donor NodeID, no string) {
	donor, o := d.copyObstacle(m)
	if o.text == "" {
		return donor, ""
	}
	return "", what + o.text
}

// obstacle is what keeps an automatic rebuild from beginning.
type obstacle struct {
	text    string // continues a sentence such as "n2 has diverged"
	lasting string // the reason by itself, if waiting does not remove it
}

// copyObstacle returns the donor of an automatic rebuild, or why there is no such rebuild now.
func (d *decider) copyObstacle(m Member) (NodeID, obstacle) {
	keep := d.fitness(m.ID, UseReplace)
	cands, _ := d.unaskedDonors(m)
	rest, paused := d.pause(m)
	const noDonor = " and no donor is free"
	switch {
	case keep.Code != "":
		return "", obstacle{" and " + keep.Predicate, keep.Text}
	case !d.s.Policy.RebuildDiverged:
		return "", obstacle{"; the policy leaves rebuilding to you", "rebuild_diverged is false"}
	case d.loading() != "":
		return "", obstacle{text: ", and is not rebuilt while the primary is loading data (" + d.loading() + ")"}
	case rest == never:
		return "", obstacle{": " + paused, paused}
	case rest > 0:
		return "", obstacle{text: ": " + paused}
	case d.gives(m.ID):
		return "", obstacle{text: " and is being copied from"}
	case len(cands) > 0 && cands[0].no.Code != "" && cands[0].no.Code != coded.CodeDonorBusy && len(d.s.Rebuilds) == 0:
		return "", obstacle{noDonor, cands[0].no.Text}
	case len(cands) == 0 || cands[0].no.Code != "" || len(d.s.Rebuilds) >= d.s.Policy.rebuildCap():
		return "", obstacle{text: noDonor}
	}
	return cands[0].m.ID, obstacle{}
}

// lossyEnd says that some of these transactions were written in a reign that may
// have acknowledged rows that nobody else has: the last one of their server.
func (d *decider) lossyEnd(errant gtid.Set) bool {
	return slices.ContainsFunc(errant.UUIDs(), d.lossyReign)
}
