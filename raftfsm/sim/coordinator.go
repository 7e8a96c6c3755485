package sim

import (
	"fmt"
	"slices"
	"strings"

	"ha/internal/coded"
	"ha/raftfsm"
)

func (w *World) loop(c *coordinator) {
	if c.gone(w) {
		return
	}
	w.decide(c)
	w.after(w.jitter(90, 110), func() { w.loop(c) })
}

// kick makes the coordinator decide again.
func (w *World) kick(c *coordinator) {
	if !w.noKick {
		w.schedule(w.agentOf(c.id), 0, func() { w.decide(c) })
	}
}

func (w *World) decide(c *coordinator) {
	if c.busy || c.gone(w) {
		return
	}
	s := c.state
	if s == nil {
		s = &w.machine.State
	}
	state := s.Clone()
	d := raftfsm.Decide(state, c.tick(w).View(&state, w.servers()))
	if len(d.Commit) > 0 && len(d.Do) > 0 {
		w.violate("a decision has both commands and orders")
	}
	if c.state == nil && d.Why != w.lastWhy {
		w.lastWhy, w.manual = d.Why, ""
		if d.NeedsOperator {
			w.manual = d.Subject
		}
		if d.Why != "" {
			w.tracef("  (%s)", d.Why)
		}
	}
	if len(d.Commit) > 0 {
		if c.state == nil {
			c.busy = true
			w.after(w.jitter(1, 8)+2*w.zones.Latency, func() { w.commit(c, d.Commit) })
		}
		return
	}
	for _, id := range d.Ask {
		w.ask(c, id)
	}
	if d.NeedsConfirmation() && !w.confirms(c) {
		return
	}
	for _, o := range d.Do {
		w.send(c, o)
	}
	if d.Handover != "" && c.state == nil && w.elects(d.Handover) { // the target may just have died
		w.tracef("handover to %s", d.Handover)
		w.Lead(d.Handover)
	}
}

// confirms reports whether a majority confirms that c is the leader.
func (w *World) confirms(c *coordinator) bool { return w.leader == c && w.majority(c.id) }

func (w *World) commit(c *coordinator, cmds []raftfsm.Command) {
	c.busy = false
	for _, cmd := range cmds {
		if w.leader != c {
			// The entry may or may not be in the log of the next leader.
			if w.chance(50) && c.term+1 == w.term {
				w.append(cmd)
			}
			return
		}
		version := w.machine.State.Version
		if r := w.append(cmd); r.Dropped != "" && cmd.On == version {
			w.fault("L1: Decide wants %s, and Apply refuses it on the same state: %s", cmd.Kind, r.Dropped)
		}
		if cmd.Kind == raftfsm.CmdCheckpoint {
			c.tick(w).Checkpointed(cmd.Checkpoints)
		}
	}
	w.kick(c)
}

func orderText(o raftfsm.Order) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s to %s", o.Op, o.To)
	switch o.Op {
	case raftfsm.OpPromote, raftfsm.OpSetAcks:
		fmt.Fprintf(&b, " k=%d", o.K)
	case raftfsm.OpFollow:
		fmt.Fprintf(&b, " source %s", o.Source.Node)
		if o.Ack {
			b.WriteString(" acknowledging")
		}
		if o.Discard {
			b.WriteString(" discarding what was received")
		}
	case raftfsm.OpBarrier:
		fmt.Fprintf(&b, " within {%s}", strings.Join(o.Allowed, ","))
	case raftfsm.OpLockOut:
		fmt.Fprintf(&b, " of %s", o.Account)
	case raftfsm.OpAccounts:
		for _, a := range o.Accounts {
			fmt.Fprintf(&b, " %s", a.User)
		}
	case raftfsm.OpRebuild:
		fmt.Fprintf(&b, " from %s", o.Source.Node)
	case raftfsm.OpStart:
		if o.Truncate {
			fmt.Fprintf(&b, " keeping %s", o.Keep)
		}
	case raftfsm.OpSeal:
		if o.Gentle {
			b.WriteString(" gently")
		}
	}
	return b.String()
}

func (w *World) send(c *coordinator, o raftfsm.Order) {
	w.orders++
	c.tick(w).Sent(o)
	if w.trace != nil {
		w.tracef("  order %s", orderText(o))
	}
	deliver := func() { w.deliver(c, o) }
	w.after(c.observations.OrderTimeout(o).Milliseconds(), func() { // time out a lost answer
		if !c.gone(w) {
			c.tick(w).Answered(o, raftfsm.Answer{Token: o.Token, Op: o.Op, Code: coded.CodeUnreachable, Err: "no answer"})
		}
	})
	if i := slices.IndexFunc(w.holds, func(h hold) bool { return h.op == o.Op && h.to == o.To }); i >= 0 {
		w.tracef("  held: %s", orderText(o))
		w.held = append(w.held, &heldOrder{w.holds[i], deliver})
		return
	}
	w.happened("sent", string(o.Op), o.To)
	f := w.fate("order", string(o.Op), o.To)
	if f.lost {
		return // the coordinator notices at the deadline
	}
	w.schedule(w.agentOf(o.To), w.transit(c.id, o.To)+f.late, deliver)
	if f.again > 0 {
		a := w.agents[o.To]
		run := a.run
		w.schedule(w.agentOf(o.To), f.again, func() {
			if a.run == run { // the connection ends with the agent
				deliver()
			}
		})
	}
}

func (w *World) deliver(c *coordinator, o raftfsm.Order) {
	a := w.agents[o.To]
	answer := func(ans raftfsm.Answer) {
		f := w.fate("answer", string(o.Op), o.To)
		w.schedule(w.agentOf(c.id), w.transit(o.To, c.id)+f.late, func() {
			if c.gone(w) || !w.passes(o.To, c.id) || f.lost {
				return
			}
			if c.state == nil && w.trace != nil {
				w.tracef("  answer %s", answerText(o, ans))
			}
			w.happened("answer", string(o.Op), o.To)
			c.tick(w).Answered(o, ans)
			w.kick(c)
		})
	}
	if !w.passes(c.id, o.To) {
		return
	}
	if a == nil || !a.up {
		answer(raftfsm.Answer{Token: o.Token, Op: o.Op, Code: coded.CodeUnreachable, Err: "connection refused"})
		return
	}
	a.execute(o, answer)
}

func answerText(o raftfsm.Order, a raftfsm.Answer) string {
	if !a.OK {
		return fmt.Sprintf("%s of %s: %s %s", a.Op, o.To, a.Code, a.Err)
	}
	text := fmt.Sprintf("%s of %s", a.Op, o.To)
	if a.Op == raftfsm.OpSeal || a.Op == raftfsm.OpPrepare {
		text += fmt.Sprintf(": executed %s", a.Executed)
		if !a.Executed.Contains(a.Received) {
			text += fmt.Sprintf(" received %s", a.Received)
		}
		if !a.Running {
			text += ", down"
		}
	}
	return text
}

// sendReport delivers a report to the coordinator, and passes its grant to then.
func (w *World) sendReport(a *Agent, r *raftfsm.Report, then func(raftfsm.Grant, bool)) {
	c := w.leader
	if c == nil {
		w.after(w.transit(a.id, a.id), func() { then(raftfsm.Grant{}, false) })
		return
	}
	f := w.fate("report", "any", a.id)
	w.schedule(w.agentOf(c.id), w.transit(a.id, c.id)+f.late, func() {
		if f.lost || c.gone(w) || !w.passes(a.id, c.id) {
			w.schedule(w.agentOf(a.id), 0, func() { then(raftfsm.Grant{}, false) })
			return
		}
		c.tick(w).Reported(r)
		w.kickOn(c, r)
		if !w.confirms(c) {
			return
		}
		g := raftfsm.GrantFor(&w.machine.State, r.Node)
		g.IdleInterval = c.observations.IdleInterval(&w.machine.State, r.Node)
		f := w.fate("grant", "any", a.id)
		w.schedule(w.agentOf(a.id), w.transit(c.id, a.id)+f.late, func() {
			if w.passes(c.id, a.id) && !f.lost {
				then(g, true)
			}
		})
	})
}

// ask makes a node report immediately.
func (w *World) ask(c *coordinator, id raftfsm.NodeID) {
	if a := w.agents[id]; a != nil && w.passes(c.id, id) {
		w.schedule(w.agentOf(id), w.transit(c.id, id), a.ask)
	}
}

// heartbeats sends Raft heartbeats, which tell the leader which nodes are alive.
func (w *World) heartbeats(c *coordinator) {
	if c.state != nil || c.gone(w) {
		return
	}
	for _, id := range w.order {
		a := w.agents[id]
		if id == c.id || !w.linked(c.id, id) {
			continue
		}
		w.schedule(w.agentOf(id), w.transit(c.id, id), func() {
			if a.up {
				w.schedule(w.agentOf(c.id), w.transit(id, c.id), func() {
					if !c.gone(w) {
						c.tick(w).Alive(id)
					}
				})
			}
		})
	}
	w.after(200, func() { w.heartbeats(c) })
}

func (w *World) kickOn(c *coordinator, r *raftfsm.Report) {
	if r.Mysqld == raftfsm.MysqldDown || w.chance(20) {
		w.kick(c)
	}
}
