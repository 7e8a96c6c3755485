package raftfsm

import (
	"ha/internal/coded"
)

// sealPrimaryGently is the first step of a switchover: it orders the live primary to become read-only, which the
// primary may decline. It returns the primary's answer with its final position. done is true if the caller must
// wait and do nothing else.
func (d switchoverPlanner) sealPrimaryGently() (sealed *Answer, done bool) {
	r, p := d.s.Request, d.v.Node(d.s.Primary)
	if r == nil || r.Kind != RequestSwitchover && r.Kind != RequestHandBack {
		return nil, false
	}
	o := Order{To: d.s.Primary, Op: OpSeal, Gentle: true, EndBlockers: r.EndBlockers}
	last := p.lastOrder(OpSeal).inPhase(d.s)
	if last != nil && last.Order.Gentle {
		switch {
		case okAnswer(last) != nil:
			return last.Answer, false
		case last.Answer != nil && d.leavesSlowDisk(r):
			return nil, false // continue as a failover, which does not wait for the commits under way
		case last.Answer != nil && last.Answer.Code != coded.CodeUnreachable && last.Answer.Code != coded.CodeStaleToken:
			d.commit(Command{Kind: CmdResume, Epoch: d.s.Epoch, Why: last.Answer.Err})
			return nil, true
		case last.Answer != nil || !last.InFlight:
			return nil, false // the primary is unreachable: continue as a failover
		}
	}
	if !d.running(p) || last != nil && !last.Order.Gentle {
		return nil, false
	}
	d.send(o)
	to := d.name(r.Target)
	if d.s.handsBack() {
		to = d.s.FormerExternal.Address()
	}
	d.explainFor(d.s.Primary, "is being made read-only to hand over to %s", to)
	d.recheck(retryStep)
	return nil, true
}

// leavesSlowDisk reports whether a switchover that may end sessions is away from a slow disk. Ending them does not help
// there, because a commit cannot be interrupted.
func (d switchoverPlanner) leavesSlowDisk(r *Request) bool {
	p := d.v.Node(d.s.Primary).Report
	return r.Kind == RequestSwitchover && r.EndBlockers && p != nil && p.DiskSlowFor >= slowDiskAfter && d.closable()
}

// levelAwaits is the feature level from which a new primary waits until it has executed the transactions in
// Order.Await before it becomes writable.
const levelAwaits = 2

// impliedSeal lets a switchover skip sealing its target m. A target that replicates only from the old, read-only
// primary will end at that primary's final position (last). impliedSeal returns the answer that sealing would
// produce, or nil if the target has to be sealed after all.
func (d switchoverPlanner) impliedSeal(m Member, last *Answer) *Answer {
	n := d.v.Node(m.ID)
	if !d.s.At(levelAwaits) || d.s.handsBack() || !d.running(n) || n.lastOrder(OpSeal).inPhase(d.s) != nil {
		return nil
	}
	c := n.Report.Replica
	replicates := c != nil && c.IORunning && c.SQLRunning && c.SQLError == "" && c.SourceUUID == d.s.PrimaryUUID
	if !replicates || !last.Position().Contains(n.Report.Position()) {
		return nil
	}
	a := &Answer{Op: OpSeal, OK: true, ServerUUID: n.Report.ServerUUID, Running: true, Executed: last.Position()}
	if d.lostData(m, a) {
		return nil
	}
	return a
}
