package raftfsm

import (
	"slices"
	"time"
)

// wantedWaitCount returns how many acknowledgements the server should wait for while k is not being raised.
// That is the recorded k, except under strict availability: there the count is never set below what the
// server enforces and the policy wants, even though k stays 0 after an unacknowledged commit until it is
// raised again.
func (d ackPlanner) wantedWaitCount(p *NodeView) int {
	if d.s.Policy.Availability != Strict || !d.acksDiffer(p) {
		return d.s.K
	}
	return max(d.s.K, min(EnforcedAcks(p.Report), d.s.KPolicy()))
}

// raiseK starts to raise k when enough ackers are attached. It also lowers k to what the policy wants.
func (d ackPlanner) raiseK() bool {
	attached := 0
	for _, a := range d.s.Ackers {
		if IsAttached(d.s, d.v, a) && d.v.Node(a.Node).Detached == 0 && d.isReceiving(a.Node) {
			attached++
		}
	}
	if d.s.K >= min(d.s.KPolicy(), attached) {
		if d.s.K > d.s.KPolicy() { // the policy or the membership asks for less
			d.commit(Command{Kind: CmdAcks, Ackers: d.s.Ackers, K: d.s.KPolicy(), Why: "policy"})
			return true
		}
		return false
	}
	d.commit(Command{Kind: CmdIntent, Intent: &Intent{Kind: IntentRaise, K: d.s.K + 1}})
	return true
}

// lowerK lowers k if fewer than k ackers are available and the policy prefers availability. A change that
// raises Need is committed first and carried out afterwards (R5).
func (d ackPlanner) lowerK() bool {
	have := len(d.attached())
	if d.s.K > 0 && d.stalled() {
		have = min(have, d.s.K-1) // the ackers are attached but do not acknowledge
	}
	if have >= d.s.K {
		return false
	}
	if d.s.Policy.Availability == Strict {
		d.explainBlockedWrites(have, d.s.K)
		return false
	}
	if !d.holdsLease(d.v.Node(d.s.Primary)) {
		d.recheck(retryStep)
		return false
	}
	d.commit(Command{Kind: CmdAcks, Ackers: d.s.Ackers, K: have,
		Why: "only " + countText(have) + " of the ackers attached"})
	return true
}

func (d ackPlanner) explainBlockedWrites(have, k int) {
	d.explain("writes wait: %d of %d ackers are attached to %s, and the policy is strict", have, k, d.name(d.s.Primary))
}

// holdsLease reports whether the primary is alive, responds and holds its lease. Only then is k lowered: the
// ackers of a primary that has just died are detached too, and with k = 0 no member could succeed it.
func (d *facts) holdsLease(p *NodeView) bool {
	return d.fresh(p) && p.Report.Mysqld == MysqldRunning && p.Report.LeaseEpoch == d.s.Epoch && p.ReportAge <= d.s.Policy.AcksShort/2
}

// stalled reports whether commits have waited for ack_stalled although their ackers are attached. The time
// counts from when an acker last received part of a long transaction: the acker acknowledges only once it has
// all of it, and later commits wait until then.
func (d ackPlanner) stalled() bool {
	p := d.v.Node(d.s.Primary).Report
	if p == nil || p.Waiting == 0 {
		return false
	}
	waits := p.WaitingFor
	var since []time.Duration
	for _, a := range d.attached() {
		if n := d.v.Node(a.Node); n.Report != nil && n.Report.Replica != nil && n.Report.Replica.Progress > 0 {
			since = append(since, n.Report.Replica.Progress+n.ReportAge)
		}
	}
	if slices.Sort(since); len(since) >= d.s.K {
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

// recordActualK lowers the recorded k immediately if the primary, without an order, waits for fewer
// acknowledgements or has completed commits without them.
func (d ackPlanner) recordActualK(p *NodeView) bool {
	fewer := d.acksDiffer(p) && EnforcedAcks(p.Report) < d.s.K
	if d.s.K == 0 || !fewer && p.Report.Unacked == 0 {
		return false
	}
	for _, op := range []Op{OpSetAcks, OpPromote, OpBarrier} {
		// A report that predates an order says nothing about its effect. Commits that completed
		// unacknowledged before a barrier do not count, because the barrier's acknowledgement covers them.
		o := p.lastOrder(op)
		if o == nil || op == OpBarrier && okAnswer(o) == nil {
			continue
		}
		if o.InFlight || o.Answer != nil && (p.Seen < o.Seen || o.Age < 2*retryStep) {
			d.recheck(retryStep)
			return false
		}
	}
	k, why := 0, "mysqld completed commits without waiting for acknowledgements"
	if p.Report.Unacked == 0 {
		k, why = EnforcedAcks(p.Report), "mysqld waits for fewer acknowledgements than ha configured"
	}
	d.commit(Command{Kind: CmdAcks, Ackers: d.s.Ackers, K: k, Why: why})
	return true
}

// lostAckAfter is how long a commit may wait although enough ackers are attached. After that its
// acknowledgement is assumed lost, and that of any later commit releases it.
const lostAckAfter = time.Second

// repairLostAck writes a barrier to release a commit that is waiting on an otherwise idle primary.
func (d ackPlanner) repairLostAck(p *NodeView) {
	if d.s.K > 0 && p.Report.Waiting > 0 && p.Report.WaitingFor >= lostAckAfter && len(d.attached()) >= d.s.K {
		d.explain("a commit on %s is waiting although enough ackers are attached", d.name(d.s.Primary))
		d.ensure(Order{To: d.s.Primary, Op: OpBarrier, Allowed: uuids(d.s.Ackers)})
	}
}
