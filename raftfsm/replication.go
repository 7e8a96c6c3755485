package raftfsm

import "ha/internal/coded"

// replicationPlanner decides the orders that keep each replica replicating from the primary.
type replicationPlanner struct {
	*planner
	rebuilds rebuildPlanner
}

// reconcile makes a member replicate from the primary, or has it rebuilt if it cannot.
func (d replicationPlanner) reconcile(p *NodeView, m Member) {
	n := d.v.Node(m.ID)
	if lease, ok := d.s.Rebuild(m.ID); ok {
		d.rebuilds.run(lease, n, m)
		return
	}
	if m.Maintained() {
		d.keepAcknowledging(p, n, m)
		return
	}
	if d.rebuilds.cancelOrphan(n, m) || d.rebuilds.handleRequest(n, m) {
		return
	}
	if !d.fresh(n) {
		return
	}
	switch r := n.Report; r.Mysqld {
	case MysqldDown:
		d.ensure(d.startOrder(p, n, m))
	case MysqldRunning:
		if r.ClusterOnDisk != "" && r.ClusterOnDisk != d.s.Cluster {
			d.explain("mysqld of %s holds the data of cluster %s: it cannot replicate from the primary", m.Name, r.ClusterOnDisk)
			return
		}
		if owner := d.clonedIdentity(m.ID); owner != "" && !d.s.IsAcker(m.ID) { // as replicas, the two would disconnect each other
			d.rebuilds.rebuildDiverged(m, "it has the same server identity (auto.cnf) as "+d.name(owner))
			return
		}
		if d.rebuilds.provision(p, n, m) {
			return
		}
		a, acker := d.s.Acker(m.ID)
		acker = acker && a.ServerUUID == r.ServerUUID
		if d.s.Outdated(m.ID) && d.rebuilds.autoRebuild(m, Rebuild{Why: d.s.Break.Text}) {
			return
		}
		if d.followsPeer(p, n, m) {
			return
		}
		if lacks := d.cannotCatchUp(p, n); lacks != "" {
			if !n.Report.Position().Contains(p.Report.Purged) && d.followPeer(p, n, m) {
				return
			}
			d.rebuilds.rebuildDiverged(m, lacks)
			return
		}
		if c := r.Replica; c != nil && c.Damaged && !acker && d.notAtPrimary(p, r.Received).IsEmpty() {
			d.explainFor(m.ID, "cannot read its relay log, and is fetching it again")
			d.ensure(Order{To: m.ID, Op: OpFollow, Source: d.primarySource(m), Discard: true})
			return
		}
		if d.examine(p, n) || d.rebuilds.rebuildIfBroken(n, m) || d.rebuilds.rebuildIfDamaged(n, m) {
			return
		}
		// The ackers of a switchover's target follow it already. They are ordered again, so that their tokens have its epoch.
		knowsEpoch := !acker || r.Token.Epoch == d.s.Epoch
		switch errant := d.lastingErrant(p, n); {
		case !errant.IsEmpty():
			d.rebuilds.rebuildDiverged(m, "errant transactions "+d.forDisplay(errant, p, n).String())
		case !d.skippedOwn(r).IsEmpty():
			d.rebuilds.rebuildDiverged(m, "it has skipped its own transactions "+d.skippedOwn(r).String())
		case d.follows(r, acker) && knowsEpoch:
		case !d.errantOf(p, r).IsEmpty():
			d.recheck(retryStep) // the primary's report may just be out of date
		default:
			d.follow(p, n, m, acker)
		}
	}
}

// startOrder returns the order that starts a member's mysqld. For a former primary, the order first removes the
// unreplicated transactions from its binary log, if none of them was acknowledged (safety rule R9).
func (d replicationPlanner) startOrder(p, n *NodeView, m Member) Order {
	o := Order{To: m.ID, Op: OpStart}
	if d.mayTruncate(m) {
		o.Truncate, o.Keep = true, d.primaryExecuted(p)
		if last := n.currentOrder(OpStart, d.s); last != nil && last.Order.Truncate {
			o.Keep = last.Order.Keep // keep the order unchanged; the primary still has all transactions of the earlier set
		}
	}
	return o
}

// mayTruncate reports whether m is a former primary whose unreplicated transactions may be discarded, because no
// client saw them commit. That is certain if its last epoch was semi-synchronous until the end, and no failover
// since then has lost data.
func (d replicationPlanner) mayTruncate(m Member) bool {
	if d.s.IsAcker(m.ID) || d.s.Phase != PhaseSettled || d.s.Outdated(m.ID) {
		return false
	}
	wasPrimary, lossy := d.lossySince(m.ServerUUID)
	return wasPrimary && !lossy && m.ServerUUID != d.s.PrimaryUUID
}

func (d replicationPlanner) follow(p, n *NodeView, m Member, acker bool) {
	if d.mustNotReplay(p, n) {
		d.explainFor(m.ID, "is empty and must be cloned, because some data are in no binary log")
		return
	}
	// The replica may have received transactions that the primary lacks. Unless a failover has lost data, no client
	// saw them commit, so they can be discarded.
	surplus := d.notAtPrimary(p, n.Report.Received).Minus(d.sentByPrimary(m.ID, n.Report.ServerUUID, n.Report.Received))
	switch {
	case d.mayBeAcknowledged(surplus): // once they are applied, an operator can read these rows, and a rebuild retains them
		d.explainFor(m.ID, "has received rows that %s lacks and that may have been acknowledged: it is applying them", d.name(d.s.Primary))
		d.ensure(Order{To: m.ID, Op: OpPrepare})
		if c := n.Report.Replica; c != nil && c.SQLError != "" {
			d.rebuilds.rebuildDiverged(m, "it cannot apply rows that the primary lacks: "+c.SQLError)
		}
	case surplus.IsEmpty() && needsOwnLog(p.Report, n.Report):
		d.explainFor(m.ID, "is applying transactions from its own logs, because %s has purged them", d.name(d.s.Primary))
		d.ensure(Order{To: m.ID, Op: OpPrepare})
	case acker && surplus.IsEmpty() && !d.mustLeaveFirst(m):
		d.ensure(d.withRefetch(d.ackOrder(m, d.primarySource(m))))
	case !acker:
		d.ensure(d.withRefetch(Order{To: m.ID, Op: OpFollow, Source: d.primarySource(m), Discard: !surplus.IsEmpty()}))
	}
}

// needsOwnLog reports whether a replica is refused although its node has received all that the primary has purged.
// After a restart of mysqld, those transactions may be only in the agent's log.
func needsOwnLog(primary, r *Report) bool {
	return r.refusedBySource() && !r.Executed.Contains(primary.Purged) && r.Position().Contains(primary.Purged)
}

// mustLeaveFirst reports whether a member must leave the ack set before it replicates from the primary. A follower is
// in a new ack set only as a precaution (unsealedAckers), and must not be ordered to acknowledge.
func (d replicationPlanner) mustLeaveFirst(m Member) bool { return m.Follower && d.s.IsAcker(m.ID) }

// withRefetch extends an order to replicate from the primary, for a server that must empty its relay log first. The
// server may discard the transactions of earlier epochs instead of applying them, if the primary can send them again.
// That begins with a seal, which a node refuses while its agent's log is lost.
func (d replicationPlanner) withRefetch(o Order) Order {
	p, r := d.v.Node(d.s.Primary).Report, d.v.Node(o.To).Report
	primaryHasTheRest := p != nil && r != nil && r.Executed.Contains(p.Purged)
	if d.s.Flavor.DropsRelayLog && d.s.External == nil && primaryHasTheRest && !HasProblem(r, coded.CodeLogLost) {
		o.Keep = d.s.Floor
	}
	return o
}

// refusedBySource reports whether the replica's I/O thread has stopped because the source refused to send its log.
func (r *Report) refusedBySource() bool {
	return r.Mysqld == MysqldRunning && r.Replica != nil && !r.Replica.IORunning && r.Replica.ioClass() == ClassRefused
}

// lostItsSource reports whether a server does not try to receive, although no source has refused it.
func (r *Report) lostItsSource() bool {
	return r.Replica == nil || !r.Replica.IOWanted && !r.refusedBySource()
}

// WhyPurged is the reason for rebuilding a replica whose missing transactions were purged.
const WhyPurged = "it needs transactions that the primary has purged"

// cannotCatchUp returns why the primary's binary logs will never bring a node up to date, or "". It gives a
// reason only if the primary has refused the node's connection and has sent a report since then.
func (d replicationPlanner) cannotCatchUp(p, n *NodeView) string {
	to, _ := d.s.Member(d.s.Primary)
	r := n.Report
	if !r.refusedBySource() || r.Replica.SourceHost != to.MySQLHost || r.Replica.SourcePort != to.MySQLPort {
		return ""
	}
	if n.RefusedFor < p.ReportAge+retryStep || d.purgedUnexplained(p) {
		d.recheck(retryStep)
		return ""
	}
	switch {
	case !r.Position().Contains(p.Report.Purged):
		return WhyPurged
	case !d.primaryExecuted(p).Contains(r.Position().Only(d.s.PrimaryUUID)):
		return "it holds transactions of the primary that the primary lacks"
	}
	return ""
}

// leftFloor reports whether a member has executed transactions that the new primary had not at its promotion. Those of
// the new primary do not count on an acker: it may never have changed its source, and they may be waiting for it.
func (d replicationPlanner) leftFloor(r *Report, acker bool) bool {
	beyond := r.Executed.Minus(d.noOps(r.ServerUUID, r.NoOps)).Minus(d.s.Floor)
	if acker {
		beyond = beyond.Minus(beyond.Only(d.s.PrimaryUUID))
	}
	return !beyond.IsEmpty()
}

// repointAll points the other members at the new primary while it is being made writable. It skips members
// whose latest report shows executed transactions that the new primary lacks.
func (d replicationPlanner) repointAll() {
	p := d.v.Node(d.s.Primary)
	for _, m := range d.s.LogMembers() {
		if m.ID == d.s.Primary {
			continue
		}
		if m.Witness {
			d.reconcileWitness(m)
			continue
		}
		if d.s.Rebuilding(m.ID) || m.Maintained() || d.mustLeaveFirst(m) {
			continue
		}
		n := d.v.Node(m.ID)
		a, acker := d.s.Acker(m.ID)
		dataReplaced := n.Report != nil && n.Report.Mysqld == MysqldRunning && n.Report.ServerUUID != a.ServerUUID
		acker = acker && !dataReplaced
		// A server that restarts after it has obeyed the order no longer replicates.
		again := d.waitsInVain() && n.Report != nil && n.Report.lostItsSource()
		switch {
		case !d.fresh(n), !acker && d.clonedIdentity(m.ID) != "":
		case (acker || d.waitsInVain()) && n.Report.Mysqld == MysqldDown: // a former primary's log can then no longer be truncated
			d.ensure(Order{To: m.ID, Op: OpStart})
		case acker && d.removeNoOps(p, n):
		case n.Report.Mysqld != MysqldRunning || d.leftFloor(n.Report, acker):
		case d.mustNotReplay(p, n): // it is empty, and is cloned after the promotion is complete
		case acker:
			d.sendOrder(d.withRefetch(d.ackOrder(m, d.primarySource(m))), again)
		case m.Follower && n.Report.noData(): // the promotion does not need it, so it can wait for a copy
		case d.mayBeAcknowledged(n.Report.Received.Minus(d.s.Floor)): // do not discard received rows that clients may have been told are committed
		case d.s.Epoch > 1:
			follow := Order{To: m.ID, Op: OpFollow, Source: d.primarySource(m), Discard: !d.s.Floor.Contains(n.Report.Received)}
			d.sendOrder(d.withRefetch(follow), again)
		}
	}
}
