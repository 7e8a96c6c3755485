package raftfsm

import (
	"slices"
	"time"
)

// wantedWaitCount returns how many acknowledgements the primary should wait for. That is State.K, with one
// exception: State.K drops to 0 after an unacknowledged commit, but under the strict policy the primary must not
// stop waiting. It then keeps its current count, up to the number that the policy asks for.
func (d ackPlanner) wantedWaitCount(p *NodeView) int {
	if d.s.Policy.Availability != Strict || !d.acksDiffer(p) {
		return d.s.K
	}
	return max(d.s.K, min(EnforcedAcks(p.Report), d.s.KPolicy()))
}

// raiseK starts to increase the number of required acknowledgements when enough ackers are attached. It also
// decreases that number if it exceeds what the policy asks for.
func (d ackPlanner) raiseK() bool {
	attached := 0
	for _, a := range d.s.Ackers {
		if Acknowledges(d.s, d.v, a.Node) && d.v.Node(a.Node).Detached == 0 && d.isReceiving(a.Node) && !d.catchingUp(a.Node) {
			attached++
		}
	}
	if d.s.K >= min(d.s.KPolicy(), attached) {
		if d.s.K > d.s.KPolicy() { // fewer acknowledgements are wanted since the policy or the members changed
			d.commit(Command{Kind: CmdAcks, Ackers: d.s.Ackers, K: d.s.KPolicy(), Why: "policy"})
			return true
		}
		return false
	}
	d.commit(Command{Kind: CmdIntent, Intent: &Intent{Kind: IntentRaise, K: d.s.K + 1}})
	return true
}

const (
	// maxRaiseBacklog is how many transactions an acker may have yet to receive when commits begin to wait for it.
	maxRaiseBacklog = 50
	// catchUpTimeout is how long an acker gets to reach that. One that is slower than the primary never would.
	catchUpTimeout = 30 * time.Second
)

// catchingUp reports whether commits should not wait for a new acker yet, because they would stop until it has
// received its backlog. If they wait for no replica at all, that pause is the lesser harm.
func (d ackPlanner) catchingUp(id NodeID) bool {
	n := d.v.Node(id)
	return d.s.K > 0 && n.Report != nil && n.AttachedFor < catchUpTimeout &&
		d.v.Node(d.s.Primary).Report.Executed.Beyond(n.Report.Position()).Count() > maxRaiseBacklog
}

// lowerK decreases the number of required acknowledgements if too few ackers are available and the policy
// prefers availability. The new number is recorded in the state before the primary is reconfigured (R5).
func (d ackPlanner) lowerK() bool {
	have := len(d.attached())
	if d.s.K > 0 && d.stalled() {
		have = min(have, d.s.K-1) // the ackers are attached but do not acknowledge
	}
	if have >= d.s.K {
		return false
	}
	if p := d.v.Node(d.s.Primary); KeepsSpares(d.s) && d.holdsLease(p) && d.addAcker(p) {
		return true // a spare is better than fewer acknowledgements
	}
	if d.s.Policy.Availability == Strict {
		d.explainBlockedWrites(have, d.s.K)
		return false
	}
	if !d.holdsLease(d.v.Node(d.s.Primary)) || d.awaitsConnection() {
		d.recheck(retryStep)
		return false
	}
	d.commit(Command{Kind: CmdAcks, Ackers: d.s.Ackers, K: have,
		Why: "only " + countText(have) + " of the ackers attached"})
	return true
}

// awaitsConnection reports whether an acker is just starting to acknowledge, or a spare is connecting to a new primary.
// With spares, commits often depend on a single such member, so it gets more time than acks_short. So do the
// ackers after a switchover, which was planned and should not make commits asynchronous.
func (d ackPlanner) awaitsConnection() bool {
	limit := d.s.Policy.AckStalled / 2
	planned := d.s.Phase == PhasePromote && DecodeCause(d.s.Cause, d.s.Why) == CauseSwitchover
	if planned {
		limit = d.s.Policy.AckStalled
	}
	if !planned && !KeepsSpares(d.s) || d.v.Node(d.s.Primary).Report.WaitingFor >= d.s.Policy.AckStalled*3/2 {
		return false
	}
	return slices.ContainsFunc(d.s.Members, func(m Member) bool {
		n := d.v.Node(m.ID)
		o := n.lastOrder(OpFollow)
		justAnswered := okAnswer(o) != nil && o.Age < d.s.Policy.AcksShort
		ordered := (o != nil && o.InFlight) || justAnswered
		if !d.s.IsAcker(m.ID) {
			return ordered && d.v.PhaseAge < limit && Spare(d.s, d.v, m.ID)
		}
		if planned {
			alive := d.fresh(n) && n.Report.Mysqld != MysqldDown && !d.hangs(n)
			return alive && !Acknowledges(d.s, d.v, m.ID) && d.v.PhaseAge < limit
		}
		if !d.running(n) || n.Detached >= limit {
			return false
		}
		awaitsOrder := n.Report.Replica != nil && !n.Report.Replica.AckWanted
		return ordered || awaitsOrder
	})
}

func (d ackPlanner) explainBlockedWrites(have, k int) {
	d.explain("writes wait: %d of %d ackers are attached to %s, and the policy is strict", have, k, d.name(d.s.Primary))
}

// holdsLease reports whether the primary is alive, responds and holds its lease. Only then may the number of
// required acknowledgements be decreased. When a primary dies, its ackers disconnect too, and decreasing the
// number to 0 at that moment would make a failover impossible.
func (d *facts) holdsLease(p *NodeView) bool {
	return d.running(p) && p.Report.LeaseEpoch == d.s.Epoch && p.ReportAge+d.v.paced(p.Report.PollingFor) <= d.s.Policy.AcksShort/2
}

// stalled reports whether commits have waited longer than ack_stalled although enough ackers are attached.
// Time that an acker spends receiving a large transaction does not count, because the acker can acknowledge
// only after it has received the whole transaction.
func (d *facts) stalled() bool {
	p := d.v.Node(d.s.Primary).Report
	if p == nil || p.Waiting == 0 || p.WaitingFor < p.SlowCommitTime() { // mysqld sends its log no faster than it writes it
		return false
	}
	waits := p.WaitingFor
	var since []time.Duration
	for _, a := range d.attached() {
		if n := d.v.Node(a.Node); n.Report != nil && n.Report.Replica != nil && n.Report.Replica.Progress > 0 {
			since = append(since, n.Report.Replica.Progress+n.ReportAge)
		}
	}
	slices.Sort(since)
	if len(since) >= d.s.K {
		waits = min(waits, since[d.s.K-1])
	}
	return waits >= d.s.Policy.AckStalled
}

// acksDiffer reports whether a writable primary of this epoch waits for a different number of
// acknowledgements than is recorded.
func (d *facts) acksDiffer(p *NodeView) bool {
	r := p.Report
	if r == nil || r.SuperReadOnly || r.ReadOnly || r.Token.Epoch != d.s.Epoch || r.Mysqld != MysqldRunning {
		return false
	}
	return EnforcedAcks(r) != d.s.K
}

// EnforcedAcks returns the number of acknowledgements that a server really waits for.
func EnforcedAcks(r *Report) int {
	if !r.SourceOn {
		return 0
	}
	return r.WaitFor
}

// recordActualK decreases State.K immediately if the primary waits for fewer acknowledgements than ha
// configured, or has completed commits without any.
func (d ackPlanner) recordActualK(p *NodeView) bool {
	fewer := d.acksDiffer(p) && EnforcedAcks(p.Report) < d.s.K
	weaker := fewer || p.Report.Unacked != 0
	if d.s.K == 0 || !weaker || !d.reportedSinceAckOrders(p) {
		return false
	}
	k, why := 0, "mysqld completed commits without waiting for acknowledgements"
	if p.Report.Unacked == 0 {
		k, why = EnforcedAcks(p.Report), "mysqld waits for fewer acknowledgements than ha configured"
	}
	d.commit(Command{Kind: CmdAcks, Ackers: d.s.Ackers, K: k, Why: why})
	return true
}

// reportedSinceAckOrders reports whether the primary's report is newer than the orders that change its wait count, and
// than an acknowledged barrier, which proves that the ackers also hold all earlier commits.
func (d *facts) reportedSinceAckOrders(p *NodeView) bool {
	for _, op := range []Op{OpSetAcks, OpPromote, OpBarrier} {
		o := p.lastOrder(op)
		if o == nil || op == OpBarrier && okAnswer(o) == nil {
			continue
		}
		if o.InFlight || o.Answer != nil && !p.reportedSince(o) {
			d.recheck(retryStep)
			return false
		}
	}
	return true
}

// foundAsync reports whether someone has let the primary commit without acknowledgements, although the state says that
// it waits for them. An operator does that if no agent can run.
func (d *facts) foundAsync(p *NodeView) bool {
	r := p.Report
	return d.s.K > 0 && r != nil && r.FoundAsync && r.Token.Epoch == d.s.Epoch && d.reportedSinceAckOrders(p)
}

// lostAckAfter is how long a commit may wait, with enough ackers attached, before its acknowledgement is
// assumed to be lost. The acknowledgement of any later commit also releases the waiting one.
const lostAckAfter = time.Second

// repairLostAck makes an idle primary commit a row, whose acknowledgement releases an earlier waiting commit.
func (d ackPlanner) repairLostAck(p *NodeView) {
	if d.s.K > 0 && p.Report.Waiting > 0 && d.v.paced(p.Report.WaitingFor) >= lostAckAfter && len(d.attached()) >= d.s.K {
		d.explain("a commit on %s is waiting although enough ackers are attached", d.name(d.s.Primary))
		d.ensure(Order{To: d.s.Primary, Op: OpBarrier, Allowed: uuids(d.s.Ackers)})
	}
}
