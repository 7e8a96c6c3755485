// This file sends orders: it assigns their tokens, avoids duplicates and retries with backoff.

package raftfsm

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// planner collects the commands, orders and explanation of one Decision. The planners of the
// individual decisions share it.
type planner struct {
	judge
	out Decision
}

const (
	// retryStep, multiplied by the number of failures and capped at retryMax, is the delay before a failed
	// order is sent again.
	retryStep = 200 * time.Millisecond
	retryMax  = 5 * time.Second
)

func (d *planner) explain(format string, args ...any) {
	d.out.Why = fmt.Sprintf(format, args...)
	d.out.Subject = ""
	d.out.NeedsOperator = false
}

// explainFor explains what one member is doing or waiting for. The text follows the member's name.
func (d *planner) explainFor(id NodeID, format string, args ...any) {
	d.explain("%s %s", d.name(id), fmt.Sprintf(format, args...))
	d.out.Subject = id
}

func (d *planner) commit(c Command) {
	c.On = d.s.Version
	d.out.Commit = append(d.out.Commit, c)
}

// send adds an order to the decision unless it has already been sent, and returns the state of its latest
// attempt, or nil if there is none yet. A failed or lost order is sent again after a delay.
func (d *planner) send(o Order) *OrderView { return d.sendOrder(o, false) }

// ensure is like send, but also repeats an order that has succeeded, if the node's next report shows that the
// order is needed again.
func (d *planner) ensure(o Order) *OrderView { return d.sendOrder(o, true) }

func (d *planner) sendOrder(o Order, again bool) *OrderView {
	if d.s.HandsOff(o.To) {
		return nil
	}
	n := d.v.Node(o.To)
	if o.Op == OpFollow && n.Report != nil && n.Report.Mysqld == MysqldRunning {
		// The order was decided for these data, and an empty server may not simply replay the logs.
		o.UUID = cmp.Or(o.UUID, n.Report.ServerUUID)
		o.Unlogged = n.Report.noData() && d.primaryHasTables() && !d.beganReplay(n)
	}
	since := d.s.AuthIndex
	if d.s.Phase != PhaseSettled {
		since = d.s.PhaseIndex // accept any answer from the current phase, even if other commands were committed since
	}
	last := n.lastOrder(o.Op)
	if last != nil && (last.Order.Token.Epoch != d.s.Epoch || last.Order.Token.Index < since || !sameOrder(last.Order, o)) {
		if last.InFlight && last.Order.Token.Epoch == d.s.Epoch && last.Order.Token.Index == d.s.AuthIndex && o.Op != OpSeal {
			return nil // wait for the answer to an earlier order with the same Op and other arguments
		}
		last = nil
	}
	if last != nil {
		switch {
		case last.InFlight:
			return last
		case last.Answer != nil && last.Answer.OK && !again:
			return last
		case last.Answer != nil && last.Answer.OK:
			if !n.reportedSince(last) {
				d.recheck(retryStep)
				return last
			}
		default:
			if wait := min(time.Duration(last.Failed)*retryStep, retryMax) - last.Age; wait > 0 {
				d.recheck(wait)
				return last
			}
		}
	}
	if n.inFlight(o.Op, d.s.Epoch, d.s.AuthIndex) {
		d.recheck(retryStep)
		return last
	}
	if slices.ContainsFunc(d.out.Do, func(p Order) bool { return p.To == o.To }) {
		d.recheck(retryStep) // one order per node at a time
		return last
	}
	o.Token = Token{Epoch: d.s.Epoch, Index: d.s.AuthIndex, Step: n.nextStep(d.s.Epoch, d.s.AuthIndex)}
	d.out.Do = append(d.out.Do, o)
	return last
}

// sameOrder reports whether two orders are equal apart from their tokens.
func sameOrder(a, b Order) bool {
	src := func(s *Source) Source {
		if s == nil {
			return Source{}
		}
		return *s
	}
	sameSource := a.Op == OpSeal || src(a.Source) == src(b.Source) // a seal only asks its source, which is no reason to repeat it
	sameRecipient := a.To == b.To && a.Op == b.Op
	sameReplication := sameSource && a.K == b.K && a.Ack == b.Ack && a.UUID == b.UUID && slices.Equal(a.Allowed, b.Allowed)
	sameAccounts := a.Account == b.Account && slices.Equal(a.Accounts, b.Accounts)
	sameReach := a.Everywhere == b.Everywhere && a.Here == b.Here && a.Again == b.Again
	sameSeal := a.Former == b.Former && a.Damaged == b.Damaged && a.Gentle == b.Gentle && a.EndBlockers == b.EndBlockers
	sameRebuild := a.Lease == b.Lease && a.Copying == b.Copying && a.KeepOld == b.KeepOld && a.Unlogged == b.Unlogged
	sameRemoval := a.Discard == b.Discard && a.Truncate == b.Truncate
	sameOptions := sameReplication && sameAccounts && sameReach && sameSeal && sameRebuild && sameRemoval
	return sameRecipient && sameOptions && a.Await.Equal(b.Await) && a.Keep.Equal(b.Keep) && a.Skip.Equal(b.Skip)
}

// okAnswer returns the answer to an order that succeeded, or nil.
func okAnswer(o *OrderView) *Answer {
	if o == nil || o.Answer == nil || !o.Answer.OK {
		return nil
	}
	return o.Answer
}

// primarySource returns the settings with which m connects to the primary.
func (d *facts) primarySource(m Member) *Source {
	p, _ := d.s.Member(d.s.Primary)
	p.ServerUUID = d.s.PrimaryUUID
	return d.sourceFor(p, m)
}

// sourceFor returns the settings with which m connects to the member p.
func (d *facts) sourceFor(p, m Member) *Source {
	return &Source{Node: p.ID, Host: p.MySQLHost, Port: p.MySQLPort, UUID: p.ServerUUID,
		User: m.ReplicationUser(), Password: m.ReplicationPassword}
}

// ackOrder returns the order for an acker to replicate and acknowledge. The order includes the server_uuid with
// which the member entered the ack set, so that a server that has since been wiped does not acknowledge.
func (d *facts) ackOrder(m Member, at *Source) Order {
	a, _ := d.s.Acker(m.ID)
	return Order{To: m.ID, Op: OpFollow, Source: at, Ack: true, UUID: a.ServerUUID}
}

// revoke begins to close the current epoch.
func (d *planner) revoke(why reason) {
	c := Command{Kind: CmdRevoke, Epoch: d.s.Epoch, Why: why.text}
	if d.s.At(why.cause.level()) {
		c.Cause = why.cause
	}
	d.commit(c)
}
