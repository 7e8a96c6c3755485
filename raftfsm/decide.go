package raftfsm

import (
	"time"
)

// Decide returns what to do next. The result depends only on the arguments.
func Decide(s State, v View) Decision {
	d := newDecider(&s, &v)
	switch {
	case s.External != nil:
		d.reconcileExternal()
	case s.Phase == PhaseNone:
		d.openFirstEpoch()
	case d.recordBreak(), d.recordRollback(), d.recordFinal(), d.failover.recordUnacked():
	case s.Phase == PhaseRevoke:
		d.failover.skipEmptyMembers()
		d.failover.closeEpoch()
		d.failover.promoteFirstReady()
	case s.Phase == PhasePromote:
		d.open()
	case s.Phase == PhaseSettled:
		d.superviseSettled()
	}
	d.requestReports()
	if len(d.out.Commit) > 0 {
		d.out.Do = nil // commit first; orders are decided again once the state has changed
	}
	d.out.Recheck = d.recheckIn
	return d.out
}

// decider runs the planners in the order that each phase needs.
type decider struct {
	*planner
	failover    failoverPlanner
	switchover  switchoverPlanner
	acks        ackPlanner
	replication replicationPlanner
	rebuilds    rebuildPlanner
	accounts    accountPlanner
	membership  membershipPlanner
}

func newDecider(s *State, v *View) *decider {
	p := &planner{judge: judge{facts{s: s, v: v}}}
	d := &decider{planner: p, rebuilds: rebuildPlanner{p}, accounts: accountPlanner{p}, membership: membershipPlanner{p}}
	d.acks = ackPlanner{p, d.rebuilds}
	d.replication = replicationPlanner{p, d.rebuilds}
	d.switchover = switchoverPlanner{p, d.accounts, d.replication}
	d.failover = failoverPlanner{p, d.switchover}
	return d
}

// openFirstEpoch starts to promote the cluster's first member once its mysqld runs. It takes the same steps as
// a failover, although there is no earlier primary to close.
func (d *decider) openFirstEpoch() {
	switch {
	case d.s.Cluster == "":
		d.explain("the cluster has not been bootstrapped yet")
	case d.s.Founder == "":
		d.explain("no member has a mysqld yet")
	case d.v.Node(d.s.Founder).Report == nil || d.v.Node(d.s.Founder).Report.Mysqld != MysqldRunning:
		d.explain("waiting for mysqld of %s, the first data member", d.name(d.s.Founder))
	default:
		d.commit(Command{Kind: CmdRevoke, Epoch: d.s.Epoch, Why: "first primary"})
	}
}

// GrantFor returns the coordinator's reply to a node's report, which includes a lease if the node is the
// primary. The caller must have verified its Raft leadership after the report arrived.
func GrantFor(s *State, node NodeID) Grant {
	g := Grant{Epoch: s.Epoch, Primary: s.Primary}
	if node == s.Primary && (s.Phase == PhasePromote || s.Phase == PhaseSettled) {
		g.Lease = s.Policy.Lease
	}
	return g
}

// superviseSettled makes the decisions of a settled epoch: whether to replace the primary, whether the other
// members replicate, and which of them may acknowledge.
func (d *decider) superviseSettled() {
	p := d.v.Node(d.s.Primary)
	if d.foundAsync(p) { // before any failover, which would otherwise rely on the ackers
		d.commit(Command{Kind: CmdAcks, Ackers: d.s.Ackers, Why: "mysqld may have accepted writes without waiting for acknowledgements"})
		return
	}
	if r := d.s.Request; r != nil && r.Kind == RequestFailover {
		d.revoke(failoverRequested)
		return
	}
	if why, dead := d.failover.detectFailure(p); why.text != "" {
		switch wait := d.failover.coolDown(); {
		case d.s.Policy.Paused:
			d.explain("automatic failover is paused, so the primary is not replaced: %s", why.text)
		case !dead && wait > 0:
			d.explain("%s; it was promoted only recently, so the failover waits for %s", why.text, wait.Truncate(time.Second)+time.Second)
			d.recheck(wait)
		default:
			d.revoke(why)
		}
		return
	}
	if !d.running(p) || p.Report.Token.Epoch != d.s.Epoch {
		if d.s.Request != nil && p.Age > d.s.Policy.DeadAfter { // a new coordinator may have no reports yet
			d.commit(Command{Kind: CmdRequest, Why: d.name(d.s.Primary) + " has stopped reporting"})
		}
		if d.out.Why == "" {
			d.explain("waiting for a report from %s", d.name(d.s.Primary))
		}
		d.recheck(retryStep)
		return
	}
	// The first step that has something to do ends this decision.
	busy := d.recordGaps() ||
		d.switchover.prepare(p) ||
		d.membership.recordUUIDs() ||
		d.membership.recordCheckpoints() ||
		d.acks.lowerK() ||
		d.acks.recordActualK(p) ||
		d.acks.changeAcks(p) ||
		d.membership.removeLeaving() ||
		d.membership.raiseLevel()
	if busy {
		return
	}
	d.acks.disconnectStrays(p)
	d.acks.repairLostAck(p)
	d.accounts.reconcile(p)
	d.accounts.replicateMissing(p)
	d.accounts.unlockOnReplicas(p)
	d.replication.injectEmptyTransactions(p)
	if p.Report.DisabledEvents > 0 {
		d.ensure(Order{To: d.s.Primary, Op: OpEvents})
	}
	for _, m := range d.s.LogMembers() {
		switch {
		case m.ID == d.s.Primary:
		case m.Witness:
			d.replication.reconcileWitness(m)
		default:
			d.replication.reconcile(p, m)
		}
	}
	d.membership.transferLeadership()
}
