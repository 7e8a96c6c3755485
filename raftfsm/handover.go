package raftfsm

import (
	"time"

	"ha/coded"
	"ha/mysqlctl/gtid"
)

// handOver is the first step of closing an epoch for a switchover while the
// primary lives: it alone is asked, gently, and may decline. The answer is its
// final position. done: nothing else is to be done now.
func (d *decider) handOver() (sealed *Answer, done bool) {
	r, p := d.s.Request, d.v.Node(d.s.Primary)
	if r == nil || r.Kind != RequestSwitchover && r.Kind != RequestHandBack {
		return nil, false
	}
	o := Order{To: d.s.Primary, Op: OpSeal, Gentle: true, EndBlockers: r.EndBlockers}
	last := p.last(OpSeal).given(d.s)
	if last != nil && last.Order.Gentle {
		switch {
		case carriedOut(last) != nil:
			return last.Answer, false
		case last.Answer != nil && last.Answer.Code != coded.CodeUnreachable && last.Answer.Code != coded.CodeStaleToken:
			d.commit(Command{Kind: CmdResume, Epoch: d.s.Epoch, Why: last.Answer.Err})
			return nil, true
		case last.Answer != nil || !last.Flight:
			return nil, false // it is lost: the ordinary way
		}
	}
	if !d.fresh(p) || p.Report.Mysqld != MysqldRunning || last != nil && !last.Order.Gentle {
		return nil, false
	}
	d.give(o)
	to := d.name(r.Target)
	if d.s.handsBack() {
		to = d.s.Former.Address()
	}
	d.whyAbout(d.s.Primary, "is being made read-only to hand over to %s", to)
	d.recheck(retryStep)
	return nil, true
}

// levelAwaits is from when on agents open a primary only when it has executed what they are told.
const levelAwaits = 2

// levelWith says that the target of a switchover need not be sealed: all that it receives comes from the
// primary, which is read-only and ends with last. It is promoted at once, and opens when it has executed
// that. The answer is what its seal would have said then.
func (d *decider) levelWith(m Member, last *Answer) *Answer {
	n := d.v.Node(m.ID)
	if !d.s.At(levelAwaits) || d.s.handsBack() || !d.fresh(n) || n.Report.Mysqld != MysqldRunning || n.last(OpSeal).given(d.s) != nil {
		return nil
	}
	c := n.Report.Replica
	if c == nil || !c.IORunning || !c.SQLRunning || c.SQLError != "" || c.SourceUUID != d.s.PrimaryUUID || !last.Position().Contains(n.Report.Position()) {
		return nil
	}
	a := &Answer{Op: OpSeal, OK: true, ServerUUID: n.Report.ServerUUID, Running: true, Executed: last.Position()}
	if d.amnesia(m, a) {
		return nil
	}
	return a
}

// awaited is what the primary has to execute before it opens. Who was sealed has it.
func (d *decider) awaited() gtid.Set {
	if !d.s.At(levelAwaits) {
		return gtid.Set{}
	}
	return d.s.Floor
}

// late says that a primary could not be opened as it did not get what it had to execute first.
func late(o *OrderView) bool { return o.Answer != nil && o.Answer.Code == coded.CodeBehind }

// servedFor is how long ackers that are attached to a new primary already are relied on alone.
const servedFor = 200 * time.Millisecond

// served says that the new primary needs nobody else for its first rows, as in a switchover with a chain. The
// others follow it after those: their logins would be in the way, and the clients that the former primary sends
// away then find this one open.
func (d *decider) served() bool {
	left := servedFor - d.v.PhaseAge
	if d.s.K == 0 || left <= 0 {
		return false
	}
	unsealed := 0
	for _, a := range d.s.Ackers {
		if o := d.v.Node(a.Node).last(OpSeal); IsAttached(d.s, d.v, a) && (o == nil || o.Order.Token.Epoch+1 < d.s.Epoch) {
			unsealed++
		}
	}
	if unsealed < d.s.K {
		return false
	}
	d.recheck(left)
	return true
}
