package raftfsm

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"ha/internal/coded"
)

// switchoverPlanner prepares the planned replacement of a live primary.
type switchoverPlanner struct {
	*planner
	accounts    accountPlanner
	replication replicationPlanner
}

// maxSwitchoverBacklog is how many transactions the target may lack when a switchover starts, however slow it is.
const maxSwitchoverBacklog = 10 * maxEntryBacklog

// PlanSwitchover returns the request for a switchover to a member, or to the best one if to is empty. The
// caller sets Timeout and EndBlockers.
func PlanSwitchover(s *State, v *View, to NodeID) (Request, Refusal) {
	d := newDecider(s, v)
	switch {
	case s.Phase != PhaseSettled:
		return Request{}, Refusal{
			Code: coded.CodeNotSettled,
			Text: "a switchover needs a working primary, but the cluster has no primary or is changing its primary",
		}
	case to == s.Primary:
		return Request{}, Refusal{Code: coded.CodeAlready, Text: s.Name(to) + " is the primary already"}
	case s.Request != nil:
		return Request{}, Refusal{Code: coded.CodeInProgress, Text: "a " + string(s.Request.Kind) + " is under way"}
	case s.Intent != nil:
		return Request{}, Refusal{Code: coded.CodeInProgress, Text: "the set of replicas that acknowledge commits is being changed; try again in a second"}
	case !d.running(v.Node(s.Primary)):
		return Request{}, Refusal{Code: coded.CodeSilent, Text: "the primary " + s.Name(s.Primary) + " does not answer"}
	}
	if to == "" {
		var why Refusal
		if to, why = d.switchover.bestTarget(); why.Code != "" {
			return Request{}, why
		}
	} else if why := d.checkTarget(to); why.Code != "" {
		return Request{}, why
	}
	return Request{Kind: RequestSwitchover, Target: to, Chain: d.switchover.chooseChain(to)}, Refusal{}
}

// bestTarget picks the next primary for a switchover in which the operator has not named a target.
func (d switchoverPlanner) bestTarget() (NodeID, Refusal) {
	var fit []Member
	var why []string
	for _, m := range d.s.DataMembers() {
		if m.ID == d.s.Primary {
			continue
		}
		if refusal := d.checkTarget(m.ID); refusal.Code != "" {
			why = append(why, refusal.Text)
			continue
		}
		fit = append(fit, m)
	}
	if len(fit) == 0 {
		return "", Refusal{
			Code: coded.CodeNoCandidate,
			Text: "no member can take over: " + cmp.Or(strings.Join(why, "; "), "there is no other member with a mysqld"),
		}
	}
	p, _ := d.s.Member(d.s.Primary)
	behind := func(m Member) uint64 {
		return d.v.Node(p.ID).Report.Executed.Beyond(d.v.Node(m.ID).Report.Executed).Count() / 100
	}
	receives := func(m Member) bool { return d.v.Node(m.ID).Report.Replica.IORunning }
	acknowledges := func(m Member) bool { return d.s.IsAcker(m.ID) || Spare(d.s, d.v, m.ID) }
	return slices.MinFunc(fit, func(a, b Member) int {
		return cmp.Or(cmp.Compare(d.grade(a.ID, UsePromote), d.grade(b.ID, UsePromote)),
			trueFirst(!d.v.Node(a.ID).Report.Overloaded(), !d.v.Node(b.ID).Report.Overloaded()),
			trueFirst(acknowledges(a), acknowledges(b)), trueFirst(receives(a), receives(b)),
			cmp.Compare(d.s.Policy.PrimaryZones.Rank(a.Zone), d.s.Policy.PrimaryZones.Rank(b.Zone)), cmp.Compare(b.Priority, a.Priority),
			trueFirst(d.keepsUp(a.ID), d.keepsUp(b.ID)), trueFirst(a.Zone == p.Zone, b.Zone == p.Zone),
			cmp.Compare(d.strandedBy(a.ID), d.strandedBy(b.ID)),
			cmp.Compare(behind(a), behind(b)), cmp.Compare(d.purgedCount(a.ID), d.purgedCount(b.ID)), strings.Compare(a.Name, b.Name))
	}).ID, Refusal{}
}

// maxSwitchoverDrain is how long a replica may need to apply its relay log before a switchover avoids it.
const maxSwitchoverDrain = time.Second

// keepsUp reports whether a replica would apply its relay log in a moment. Under a light load, a blocked applier
// lacks few transactions.
func (d switchoverPlanner) keepsUp(id NodeID) bool { return d.v.Node(id).Drain() <= maxSwitchoverDrain }

// chooseChain picks the ackers that start replicating from the target before a switchover, so that the target's
// first commit is acknowledged at once. Enough ackers stay with the current primary to acknowledge its commits.
func (d switchoverPlanner) chooseChain(target NodeID) []NodeID {
	ackers := d.acknowledging()
	var out []NodeID
	for _, a := range ackers {
		if !mayChain(d.s, target, a.Node) {
			continue
		}
		movable := !d.s.Flavor.DropsRelayLog || d.keepsUp(a.Node) // such a server must apply its relay log before it changes its source
		needed := len(out) < d.s.KPolicy()
		enoughStay := len(ackers)-len(out)-1 >= max(d.s.K, 1)
		if a.Node != target && movable && d.checkTarget(a.Node).Code == "" && needed && enoughStay {
			out = append(out, a.Node)
		}
	}
	return out
}

// prepare prepares a requested switchover, and starts to close the epoch once the target is ready. It reports
// whether other work has to wait.
func (d switchoverPlanner) prepare(p *NodeView) bool {
	r := d.s.Request
	if r == nil {
		return false
	}
	to, _ := d.s.Member(r.Target)
	if why := d.abortReason(p); why != "" {
		d.commit(Command{Kind: CmdRequest, Why: why})
		return true
	}
	if id := d.overloaded(); id != "" {
		d.explainFor(id, "is overloaded, so the switchover waits")
		d.recheck(retryStep)
		return true
	}
	for _, id := range append([]NodeID{to.ID}, r.Chain...) {
		if d.replication.removeNoOps(p, d.v.Node(id)) {
			d.recheck(retryStep)
			return true
		}
	}
	await := p.Report.Executed
	if last := d.v.Node(to.ID).currentOrder(OpReady, d.s); last != nil {
		await = last.Order.Await // keep the order unchanged, so that the target does not chase a growing set
	}
	ready := okAnswer(d.send(Order{To: to.ID, Op: OpReady, Await: await, Within: r.Timeout / 2})) != nil && d.checkedFor(r)
	if ready {
		for _, id := range r.Chain { // move ackers to the target only after it has caught up
			m, _ := d.s.Member(id)
			if !d.isChained(id) {
				ready = false
				d.ensure(d.ackOrder(m, d.sourceFor(to, m)))
			}
		}
	}
	d.accounts.unlockOnReplicas(p) // the account of an acker that moves to the target may be locked there
	d.explain("preparing to hand over to %s", to.Name)
	d.recheck(50 * time.Millisecond)
	if ready && !d.awaitsBacklog(r) && !d.awaitsRouters(r, p) && !d.catchesUpAgain(p) {
		d.out.Do = nil
		d.revoke(switchoverTo(to.Name))
	}
	return true
}

// awaitsBacklog reports whether the target has so much left to apply that clients would wait for it after the seal. Its
// agent throttles the writers meanwhile. Where it cannot, the switchover is tried after half of its time.
func (d switchoverPlanner) awaitsBacklog(r *Request) bool {
	const short = maxSwitchoverDrain / 2
	n := d.v.Node(r.Target)
	lags := n.Report != nil && n.Report.Replica != nil && n.Report.Replica.Lag > short
	return lags && n.Drain() > short && d.v.RequestAge < r.Timeout/2
}

// readyValidFor is how long a target counts as caught up.
const readyValidFor = 500 * time.Millisecond

// catchesUpAgain repeats the order of a target that has been ready for a while, and reports whether it did. Routers wait
// for long statements, and the target needs as long again for one that has ended meanwhile.
func (d switchoverPlanner) catchesUpAgain(p *NodeView) bool {
	last := d.v.Node(d.target()).currentOrder(OpReady, d.s)
	if last == nil || last.Age <= readyValidFor || last.Order.Await.Contains(p.Report.Executed) {
		return false
	}
	d.send(Order{To: d.target(), Op: OpReady, Await: p.Report.Executed, Within: max(d.s.Request.Timeout-d.v.RequestAge, 0) / 2})
	return true
}

// overloaded returns the primary or the target if it is too slow for a switchover, or "". The primary's lease is not
// renewed while it becomes read-only, and the target's first commits would wait for its ackers.
func (d switchoverPlanner) overloaded() NodeID {
	if d.s.Request.EndBlockers { // the request is urgent, as when the primary's host is stopping
		return ""
	}
	id, _ := find([]NodeID{d.s.Primary, d.target()}, func(id NodeID) bool { return d.v.Node(id).Report.Overloaded() })
	return id
}

// abortReason returns why a switchover must be aborted before the epoch is closed, or "".
func (d switchoverPlanner) abortReason(p *NodeView) string {
	r := d.s.Request
	justElected := d.v.Leading <= d.s.Policy.DeadAfter // a new coordinator may lack reports
	refusal := d.checkTarget(r.Target)
	mayPass := refusal.Code == coded.CodeBehind || (refusal.Code == coded.CodeSilent && justElected)
	if refusal.Code != "" && !mayPass {
		return refusal.Text
	}
	for _, id := range r.Chain { // a member that has stopped reporting cannot be moved to the target
		if n := d.v.Node(id); !justElected && n.Age > d.s.Policy.DeadAfter {
			return d.name(id) + ", which was to replicate from " + d.name(r.Target) + ", does not answer"
		}
	}
	stay := 0
	for _, a := range d.attached() {
		if !d.inChain(a.Node) {
			stay++
		}
	}
	switch {
	case d.timedOut(r) && d.overloaded() != "":
		return "the host of " + d.name(d.overloaded()) + " is overloaded: reduce its load, or try regardless with --end-blockers"
	case d.timedOut(r) && !d.checkedFor(r) && okAnswer(d.v.Node(r.Target).currentOrder(OpReady, d.s)) != nil:
		return "preparation did not finish within " + r.Timeout.String() + ": the tables of " + d.name(r.Target) + " could not be compared with the primary's"
	case d.timedOut(r):
		return "preparation did not finish within " + r.Timeout.String() + lastError(d.v.Node(r.Target).currentOrder(OpReady, d.s))
	case stay < d.s.K, d.s.K > 0 && d.stalled():
		return "too few ackers remain attached to " + d.name(d.s.Primary)
	case d.acksDiffer(p), d.overloaded() != "" && p.Report.Unacked > 0:
		return "the number of required acknowledgements is being changed"
	}
	return ""
}
