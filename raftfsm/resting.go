package raftfsm

import (
	"reflect"
	"slices"
	"time"
)

// A node that has nothing new to say looks at its mysqld and reports once a second, not five times: most of
// what an idle agent costs are its looks and reports. That it is there is known from Raft meanwhile, whose
// heartbeats it answers. Who may know more is asked at once when something is amiss.
const (
	// restMost is the longest time between two of its reports.
	restMost = time.Second
	// restsInLease fit into a lease at least: only a report renews it, and what is left of it has to outlast
	// an election or a restart of the agent.
	restsInLease = 5
	// signLasts is how long Raft's heartbeats are apart at the most, if none is lost.
	signLasts = 300 * time.Millisecond
	// askAgain is how old a report is at least when the next one is asked for: each leads to a decision.
	askAgain = 100 * time.Millisecond
	// restHears is how long a source is silent at the most: it sends a heartbeat four times a second.
	restHears = 300 * time.Millisecond
)

// Alive notes that a node's agent has answered a heartbeat of Raft.
func (b *Observations) Alive(id NodeID) {
	n := b.node(id)
	n.paused = max(n.paused, b.clock-n.heard())
	n.sign = b.clock
}

// heard is when the node last said anything. Raft's answers count for as long as it may rest: an agent
// that answers and does not report any more is not well.
func (n *seenNode) heard() time.Duration {
	return max(n.at, min(n.sign, n.at+restMost+signLasts))
}

// Rest is for how long a node may rest after a report. Nobody does while a change of the primary is
// prepared or made: each step waits for a report.
func (b *Observations) Rest(s *State, id NodeID) time.Duration {
	if s.Phase != PhaseSettled || s.Request != nil || b.clock-b.node(id).sign > signLasts {
		return 0
	}
	return min(restMost, s.Policy.Lease/restsInLease)
}

// IsNews says that a report tells more than the last one, or that time changes what it says.
func (r *Report) IsNews(last *Report) bool {
	if r.HungFor > 0 || r.Waiting > 0 || r.Rebuild.underWay() || slices.ContainsFunc(r.Problems, func(p Problem) bool { return p.For > 0 }) {
		return true
	}
	if c := r.Replica; c != nil && (!c.IORunning || !c.SQLRunning || c.Silence > restHears || !r.Executed.Contains(r.Received)) {
		return true
	}
	now, then := r.lasting(), last.lasting()
	return !reflect.DeepEqual(&now, &then)
}

// lasting is what a report says without what is different in each.
func (r *Report) lasting() Report {
	same := *r
	same.Seq = 0
	if r.Replica != nil {
		c := *r.Replica
		c.Silence = 0
		same.Replica = &c
	}
	return same
}

// ask has nodes report at once: all of which a new coordinator has not heard yet, all that rest while
// nothing is heard of the primary, and the primary if it may have lost an acker.
func (d *decider) ask() {
	p := d.v.Node(d.s.Primary)
	silent := p.Report != nil && p.Age > d.lostAfter(p)/2
	lacks := slices.ContainsFunc(d.s.Ackers, func(a Acker) bool {
		n := d.v.Node(a.Node)
		r := n.Report
		return n.Age > lostLeast || n.Detached > 0 || r != nil && (r.Mysqld != MysqldRunning || r.Replica == nil || !r.Replica.IORunning)
	})
	// A busy primary reports often, but who is attached to it may be a second old unless it is asked.
	doubts := d.s.Phase != PhaseRevoke && d.fresh(p) && slices.ContainsFunc(d.s.Ackers, func(a Acker) bool {
		away := d.v.Node(a.Node).Detached
		return away > signLasts && away < max(d.s.Policy.AckerGone, d.s.Policy.AcksShort)
	})
	if doubts {
		d.recheck(askAgain)
	}
	for _, m := range d.s.Members {
		n := d.v.Node(m.ID)
		unknown := n.Report == nil && d.v.Leading < d.s.Policy.DeadAfter
		rests := n.Said > signLasts && n.Said < d.s.Policy.Lease
		if unknown || rests && silent || m.ID == d.s.Primary && (rests && lacks || doubts && n.Said >= askAgain) {
			d.out.Ask = append(d.out.Ask, m.ID)
		}
	}
}
