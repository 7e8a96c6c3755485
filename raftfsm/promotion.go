package raftfsm

import (
	"time"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
)

// open carries out a committed promotion. It makes the new primary writable and points the other members at it
// in parallel. The promotion is complete (settled) once the primary's first commit is acknowledged.
func (d *decider) open() {
	p := d.v.Node(d.s.Primary)
	if why := d.abortReason(p); why.text != "" {
		d.revoke(why)
		return
	}
	opened := okAnswer(d.send(Order{To: d.s.Primary, Op: OpPromote, K: d.s.K, Await: d.awaitedSet()})) != nil
	if !d.chainSuffices() {
		d.replication.repointAll()
	}
	if !opened {
		d.explain("opening %s for epoch %d%s", d.name(d.s.Primary), d.s.Epoch, lastError(p.lastOrder(OpPromote)))
		d.recheck(retryStep)
		return
	}
	if d.endWaiting() || d.acks.lowerK() {
		return
	}
	if d.acksDiffer(p) {
		d.ensure(Order{To: d.s.Primary, Op: OpSetAcks, K: d.s.K})
		return
	}
	if p.Report != nil && p.Report.Token.Epoch == d.s.Epoch && d.acks.addAcker(p) {
		return // members outside the initial ack set may be the first to attach
	}
	if len(d.attached()) < d.s.K && d.membership.recordUUIDs() {
		return // a new member needs its server_uuid on record before it can enter the ack set
	}
	d.accounts.reconcile(p) // an acker's account may still be locked on this server from an earlier epoch
	if okAnswer(d.send(Order{To: d.s.Primary, Op: OpBarrier, Allowed: uuids(d.s.Ackers)})) == nil {
		d.explain("waiting for the first acknowledged row of epoch %d on %s%s", d.s.Epoch, d.name(d.s.Primary), lastError(p.lastOrder(OpBarrier)))
		d.recheck(retryStep)
		return
	}
	d.commit(Command{Kind: CmdSettle, Epoch: d.s.Epoch})
}

// abortReason returns why a promotion in progress must be abandoned, or the zero reason. The new primary may
// already have taken writes, so it is replaced by a regular failover.
func (d *decider) abortReason(p *NodeView) reason {
	name := d.name(d.s.Primary)
	o := p.lastOrder(OpPromote)
	mine := o != nil && o.Order.Token.Epoch == d.s.Epoch
	opened := mine && okAnswer(o) != nil && p.reportedSince(o)
	switch {
	case p.Age > d.s.Policy.DeadAfter && d.v.PhaseAge > d.s.Policy.DeadAfter:
		return lostInPromotion(name)
	case p.Report != nil && p.Report.Token.Epoch == d.s.Epoch && p.Report.Mysqld == MysqldDown:
		return mysqldDied(name, true, reportsUnacked(p.Report))
	case d.fresh(p) && p.Report.Token.Epoch == d.s.Epoch && d.hangs(p):
		return mysqldHangs(name, true)
	case opened && d.running(p) && p.Report.SuperReadOnly:
		return fenced(name)
	case mine && !o.InFlight && (o.Failed >= maxPromoteFailures || missedAwait(o)):
		return reason{CausePromotionFailed, name + " could not be promoted" + lastError(o)}
	}
	if a, found := d.awaitedNewIdentity(); found && d.running(p) {
		return reason{CausePromotionFailed, name + " waits for " + d.name(a.Node) + ", which has a new server identity"}
	}
	if d.fresh(p) && p.Report.Token.Epoch == d.s.Epoch {
		return d.failover.diskFailure(p)
	}
	return reason{}
}

// maxPromoteFailures is how often in a row a promotion may fail before another
// candidate is tried.
const maxPromoteFailures = 3

// awaitedSet returns the transactions that the new primary must execute before it becomes writable.
func (d *decider) awaitedSet() gtid.Set {
	if !d.s.At(levelAwaits) {
		return gtid.Set{}
	}
	return d.s.Floor
}

// missedAwait reports whether a promotion failed because the new primary had not executed the transactions that
// it needs before it may become writable.
func missedAwait(o *OrderView) bool { return o.Answer != nil && o.Answer.Code == coded.CodeBehind }

// chainOnlyPeriod is how long a promotion postpones repointing the other replicas (see chainSuffices).
const chainOnlyPeriod = 200 * time.Millisecond

// chainSuffices reports whether enough ackers already replicate from the new primary, as they do after a prepared
// switchover. The other members are then repointed later, because their logins would delay the moment when the
// new primary becomes writable.
func (d *decider) chainSuffices() bool {
	left := chainOnlyPeriod - d.v.PhaseAge
	if d.s.K == 0 || left <= 0 {
		return false
	}
	unsealed := 0
	for _, a := range d.s.Ackers {
		if o := d.v.Node(a.Node).lastOrder(OpSeal); Acknowledges(d.s, d.v, a.Node) && (o == nil || o.Order.Token.Epoch+1 < d.s.Epoch) {
			unsealed++
		}
	}
	if unsealed < d.s.K {
		return false
	}
	d.recheck(left)
	return true
}
