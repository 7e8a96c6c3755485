package raftfsm

import (
	"slices"
	"time"

	"ha/internal/coded"
)

// ackPlanner decides which members are in the ack set, and how many acknowledgements a commit
// waits for.
type ackPlanner struct {
	*planner
	rebuilds rebuildPlanner
}

// maxEntryBacklog is how many transactions a node may lack when it enters the ack set.
const maxEntryBacklog = 1000

// changeAcks changes the ack set or the number of required acknowledgements by one step towards what the
// policy asks for (R5). It reports whether other decisions have to wait for that step.
func (d ackPlanner) changeAcks(p *NodeView) bool {
	// After a client has killed a waiting commit, the primary still waits for all others. A barrier then restores
	// the recorded count, so the primary need not stop waiting in between.
	commitKilled := d.s.Flavor.KillReleases && p.Report.Unacked > 0 && EnforcedAcks(p.Report) > d.s.K
	if commitKilled && d.s.Intent == nil && min(len(d.attached()), d.s.KPolicy()) > d.s.K {
		d.commit(Command{Kind: CmdIntent, Intent: &Intent{Kind: IntentRaise, K: d.s.K + 1}})
		return true
	}
	raising := d.s.Intent != nil && d.s.Intent.Kind == IntentRaise
	if k := d.wantedWaitCount(p); !raising && d.acksDiffer(p) && EnforcedAcks(p.Report) != k {
		// The primary waits for more acknowledgements than the state records, because an increase was aborted.
		// Correct the primary first, or a later commit would wait for acknowledgements that never come.
		d.ensure(Order{To: d.s.Primary, Op: OpSetAcks, K: k})
		return true
	} else if have := len(d.attached()); k > d.s.K && have < k {
		d.explainBlockedWrites(have, k)
	}
	if d.s.Intent != nil {
		return d.continueIntent(p)
	}
	return d.addAcker(p) || d.removeAcker(p) || d.raiseK()
}

// addAcker adds one eligible member to the ack set in the replicated state. The order that makes the member
// start acknowledging is sent by a later decision.
func (d ackPlanner) addAcker(p *NodeView) bool {
	for _, m := range d.entrants(p) {
		if !d.mayEnter(p, m) || !d.hasPlaceFor(p, m.ID) || !d.zoneAdmits(p, m.ID) {
			continue
		}
		d.commit(Command{Kind: CmdAcks, K: d.s.K, Why: m.Name + " enters the ack set",
			Ackers: append(slices.Clone(d.s.Ackers), Acker{Node: m.ID, ServerUUID: m.ServerUUID})})
		return true
	}
	return false
}

// mayEnter reports whether a member may enter the ack set: it replicates from the primary, has no errant
// transactions, its applier is healthy and not far behind, and its settings are correct.
func (d ackPlanner) mayEnter(p *NodeView, m Member) bool {
	n := d.v.Node(m.ID)
	if d.fitness(m.ID, UseAck).Code != "" || d.redundant(p, m.ID) || d.skipsWaitingCommits(p, m) {
		return false
	}
	r := n.Report
	if r.Rebuild.inProgress() {
		return false // the member stays out of the ack set until its agent reports that the rebuild has ended
	}
	c := r.Replica
	if m.ServerUUID == "" || r.ServerUUID != m.ServerUUID || !d.follows(r, false) || !c.IORunning || c.SQLError != "" {
		return false
	}
	// A lagging applier slows a failover down but loses no row, so a lagging acker is better than none if
	// there are too few. (An async primary can outrun its replicas' appliers forever.) The same goes for an
	// overloaded host, which might soon have to leave again.
	slow := c.Lag > d.s.Policy.MaxAckerLag/2 || r.Overloaded()
	if slow && len(d.healthyAckers(p)) >= d.s.KPolicy() && !d.neededDespiteLag(p, m.ID) {
		return false
	}
	return d.errantOf(p, r).IsEmpty() && p.Report.Executed.Beyond(r.Position()).Count() <= maxEntryBacklog
}

// AckProblems are the codes of reported problems that make a node's acknowledgements unreliable: the node may
// lose what it acknowledged in a power failure or a restart, or never store it.
var AckProblems = []string{
	coded.CodeSyncBinlog, coded.CodeFlushLog, coded.CodeDoublewrite, coded.CodeSyncRelay, coded.CodeRelayRecovery,
	coded.CodeGTIDOff, coded.CodeBinlogOff, coded.CodeChannels, coded.CodeDelay, coded.CodeFilter, coded.CodeAutoPosition, coded.CodeNoSemisync,
	coded.CodeUnverified, coded.CodeWitnessFull, coded.CodeLogLost,
}

// removeAcker starts to remove an acker that is detached, or whose applier has stopped or lags. It never
// leaves fewer than k attached ackers.
func (d ackPlanner) removeAcker(p *NodeView) bool {
	for _, a := range d.s.Ackers {
		if !d.shouldLeave(p, a) {
			continue
		}
		remaining := d.attachedExcept(a.Node)
		if remaining < d.s.K && d.blocksOwnRebuild(p, a) {
			d.commit(Command{Kind: CmdAcks, Ackers: d.s.Ackers, K: remaining, Why: d.name(a.Node) + " has diverged and must be rebuilt"})
			return true
		}
		if remaining < d.s.K && d.witnessFull(p, a) {
			d.commit(Command{Kind: CmdAcks, Ackers: d.s.Ackers, K: remaining, Why: "the log of " + d.name(a.Node) + " is full"})
			return true
		}
		if d.acknowledgingExcept(a.Node) >= d.wantedWaitCount(p) {
			// Remove the node by the full procedure (an Intent) even while replication is asynchronous. If it
			// kept semi-sync on, it could later acknowledge commits that a failover would not look for.
			d.commit(Command{Kind: CmdIntent, Intent: &Intent{Kind: IntentRemove, Node: a.Node}})
			return true
		}
	}
	return false
}

func (d ackPlanner) shouldLeave(p *NodeView, a Acker) bool {
	n := d.v.Node(a.Node)
	if m, ok := d.s.Member(a.Node); ok && m.barredFromAcks() {
		return true
	}
	if d.s.RebuildRequested(a.Node) || d.displaced(p, a.Node) || d.zoneDisplaces(p, a.Node) {
		return true
	}
	// Remove an acker whose agent is gone. Its mysqld still acknowledges, but a failover could not seal it
	// without the agent, and so could not replace a dead primary.
	if n.Detached >= d.goneAfter(n) || n.Age > d.s.Policy.Lease {
		return true
	}
	if !d.running(n) || n.Report.Replica == nil || d.v.PhaseAge < d.s.Policy.AckerGone {
		return false
	}
	if !d.lastingErrant(p, n).IsEmpty() && !d.awaitsOtherAcker(p, a.Node) {
		return true
	}
	c := n.Report.Replica
	// A lagging acker stays in the ack set if there are too few others. Otherwise it would be removed and
	// added again in an endless loop.
	late := c.Lag > d.s.Policy.MaxAckerLag && d.attachedExcept(a.Node) >= d.s.KPolicy() && !d.neededDespiteLag(p, a.Node)
	failedForGood := !c.SQLRunning && c.SQLError != "" && d.removable(n).IsEmpty()
	return failedForGood || late || d.unreliableAcks(a.Node) || d.redundant(p, a.Node)
}

// connectTimeout is how long an acker may need to connect while commits are asynchronous.
const connectTimeout = 30 * time.Second

// goneAfter returns how long an acker may be detached. Leaving and entering the ack set each end its connection, so a
// replica that is slow to connect, as to a primary at max_connections, would never acknowledge. It gets more time while
// commits are asynchronous, because its place in the set then delays nothing.
func (d ackPlanner) goneAfter(n *NodeView) time.Duration {
	if d.s.K == 0 && d.running(n) && d.follows(n.Report, true) {
		return max(d.s.Policy.AckerGone, connectTimeout)
	}
	return d.s.Policy.AckerGone
}

// redundant reports whether a member is not needed as an acker: its data are in doubt or have a defect, and enough
// ackers with a lesser drawback are attached and will stay in the ack set.
func (d ackPlanner) redundant(p *NodeView, id NodeID) bool {
	if d.grade(id, UseAck) != avoid {
		return false
	}
	own := d.drawbackUnder(d.s.Primary, id)
	better := slices.DeleteFunc(d.healthyAckers(p), func(a Acker) bool {
		return d.drawbackUnder(d.s.Primary, a.Node) >= own || d.shouldLeave(p, a)
	})
	return len(better) >= max(1, d.s.KPolicy())
}

// continueIntent carries out the announced change of the ack set (State.Intent). It confirms the change with
// a test commit on the primary (a barrier), and then records it in the state (R5).
//
// A removal is abandoned when the acker is needed again, because waiting for it would block all other changes. Before a
// removal's barrier, the primary must wait for no more than the recorded k: an abandoned increase may have reached it,
// and the barrier would then wait for ackers that do not exist.
func (d ackPlanner) continueIntent(p *NodeView) bool {
	switch i := d.s.Intent; i.Kind {
	case IntentRemove:
		remaining := without(d.s.Ackers, i.Node)
		d.explainFor(i.Node, "is leaving the ack set")
		if d.acknowledgingExcept(i.Node) < d.wantedWaitCount(p) {
			d.commit(Command{Kind: CmdIntent}) // abort the removal, because the node's acknowledgements are needed
			return true
		}
		if !d.exclude(i.Node) {
			return true
		}
		if okAnswer(d.send(Order{To: d.s.Primary, Op: OpBarrier, Allowed: uuids(remaining)})) == nil {
			d.recheck(retryStep)
			return true
		}
		d.commit(Command{Kind: CmdAcks, Ackers: remaining, K: d.s.K, Why: d.name(i.Node) + " left the ack set"})
	case IntentRaise:
		d.explain("raising the number of required acknowledgements to %d", i.K)
		if len(d.attached()) < i.K {
			d.commit(Command{Kind: CmdIntent}) // abort the increase; the primary is then set back to the recorded count
			return true
		}
		if okAnswer(d.send(Order{To: d.s.Primary, Op: OpSetAcks, K: i.K})) == nil ||
			okAnswer(d.send(Order{To: d.s.Primary, Op: OpBarrier, Allowed: uuids(d.s.Ackers)})) == nil {
			d.recheck(retryStep)
			return true
		}
		d.commit(Command{Kind: CmdAcks, Ackers: d.s.Ackers, K: i.K})
	}
	return true
}

// exclude stops a node from acknowledging, and reports whether that is confirmed. Either its agent has
// restarted the IO thread with semi-sync off, or the primary's agent has locked the node's account and seen
// the node's Binlog Dump thread end.
func (d ackPlanner) exclude(id NodeID) bool {
	n := d.v.Node(id)
	if okAnswer(n.currentOrder(OpExclude, d.s)) != nil || okAnswer(d.v.Node(d.s.Primary).currentOrder(OpLockOut, d.s)) != nil {
		return true
	}
	if d.running(n) {
		o := d.send(Order{To: id, Op: OpExclude})
		if o == nil || o.Answer == nil || o.Answer.OK || o.Failed < maxExcludeFailures {
			return okAnswer(o) != nil
		}
	}
	m, _ := d.s.Member(id)
	a, _ := d.s.Acker(id)
	d.recheck(time.Second)
	return okAnswer(d.send(Order{To: d.s.Primary, Op: OpLockOut, Account: m.ReplicationUser(), UUID: a.ServerUUID})) != nil
}

// maxExcludeFailures is how often in a row a node may fail to obey the order to stop acknowledging. After that,
// the primary locks the node's replication account.
const maxExcludeFailures = 3

func without(as []Acker, id NodeID) []Acker {
	return slices.DeleteFunc(slices.Clone(as), func(a Acker) bool { return a.Node == id })
}

// witnessFull reports whether a witness's log is full and the policy prefers availability. Commits may then
// wait for fewer acknowledgements while the witness starts a new log.
func (d ackPlanner) witnessFull(p *NodeView, a Acker) bool {
	n := d.v.Node(a.Node)
	return d.s.Policy.Availability != Strict && d.holdsLease(p) && d.fresh(n) && HasProblem(n.Report, coded.CodeWitnessFull)
}
