// This file predicts whether the failover of a failed primary will be stuck, why, and what it would lose. It calls the
// same functions as the failover itself.

package raftfsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
)

const (
	// StalledAfter is how long an applier may apply nothing before it counts as stalled.
	StalledAfter = 10 * time.Second
	// persistentFailures is the number of consecutive failures after which an order is not expected to succeed.
	persistentFailures = 2
)

// Impasse describes a failover that cannot finish without an operator.
type Impasse struct {
	// Closed is true if the epoch is closed and no member can be promoted, false if it cannot be closed.
	Closed bool
	Why    string
	Advice string
	// Successor is the member that `ha failover --allow-data-loss` would promote, or empty if there is none.
	Successor NodeID
	// Lost holds the transactions that Successor lacks and that may have been acknowledged. It is set only if Closed is.
	Lost gtid.Set
}

// FindImpasse reports whether a failover cannot finish without an operator, and why. The member wanted, if it can
// be promoted, is preferred as Impasse.Successor.
func FindImpasse(s *State, v *View, wanted NodeID) (Impasse, bool) {
	d := newDecider(s, v)
	f, failures, pending := d.failover.expectedSeals()
	if pending {
		return Impasse{}, false
	}
	var out Impasse
	successor := d.failover.lossySuccessor(d.failover.withRefusing(f), wanted)
	if successor != nil {
		out.Successor = successor.m.ID
	}
	if !d.failover.fullyClosed(f) {
		out.Why = fmt.Sprintf("epoch %d cannot be closed without %s", s.Epoch, d.failover.neededToClose(ids(f)))
		foundAlone := s.Unacked || d.failover.foundCommitsAlone()
		switch {
		case foundAlone:
			failures = append(failures, "it has committed without acknowledgements while its agent was down, and may still do so")
		case d.failover.closed(f):
			failures = append(failures, "it may have confirmed commits that no replica received, for example while it was shut down")
		}
		if len(failures) > 0 {
			out.Why += ": " + strings.Join(failures, "; ")
		}
		out.Advice = "bring back " + d.failover.neededToClose(ids(f))
		if foundAlone || slices.ContainsFunc(memberIDs(s.LogMembers()), d.failover.cannotAskPrimary) {
			out.Advice = "start the agent on " + s.Name(s.Primary) + ", and force no failover while its mysqld runs"
		}
		return out, true
	}
	if !d.failover.deadEnd(f) {
		return Impasse{}, false
	}
	required := d.failover.required(f)
	var reasons, remedies []string
	for _, c := range d.failover.candidates(f, required, false) {
		why, remedy := d.failover.blocked(c, required)
		reasons, remedies = append(reasons, c.m.Name+" "+why), append(remedies, remedy)
	}
	for _, x := range f {
		if x.a.Incomplete && s.IsAcker(x.m.ID) {
			reasons = append(reasons, x.m.Name+" may lack transactions that it has acknowledged: "+
				"its relay log was discarded, or its agent's received.json was damaged")
		}
	}
	if len(reasons) == 0 {
		reasons = []string{"none of " + names(s, ids(f)) + " both has every acknowledged transaction and may be promoted" + d.failover.whyUnfit(f)}
	}
	var absent []NodeID
	for _, id := range d.failover.unsealedMembers(f) {
		if m, _ := s.Member(id); m.Maintained() {
			remedies = append(remedies, "run `ha maintenance "+m.Name+" off`")
		} else {
			absent = append(absent, id)
		}
	}
	if len(absent) > 0 {
		remedies = append(remedies, "bring back "+names(s, absent))
	}
	for i, x := range f {
		if !x.m.NoPromote || x.m.Follower || x.a.ApplierError != "" {
			continue
		}
		allowed := slices.Clone(f)
		allowed[i].m.NoPromote = false
		if slices.Contains(ids(d.failover.candidates(allowed, required, false)), x.m.ID) {
			remedies = append(remedies,
				"allow the promotion of "+x.m.Name+
					", which has or can fetch every acknowledged transaction: remove no_promote from its configuration and restart its agent")
		}
	}
	out.Closed, out.Why = true, strings.Join(reasons, "; ")
	out.Advice = cmp.Or(strings.Join(remedies, ", or "), "see the issues of the nodes")
	if successor != nil {
		out.Lost = required.lackedBy(d.failover.attainable(*successor))
	}
	return out, true
}

// expectedSeals returns the final position of each member that will take part in closing the epoch:
// its answer to the seal order or, before that is given, its last report. failures explain why
// others do not take part. pending is true while the outcome is still open.
func (d failoverPlanner) expectedSeals() (f []sealed, failures []string, pending bool) {
	closing := d.s.Phase == PhaseRevoke
	if d.s.Primary == "" || d.s.External != nil {
		return nil, nil, true
	}
	if !closing && (d.s.Phase != PhaseSettled || d.ackersHearPrimary(d.s.Policy.DeadAfter)) {
		return nil, nil, true
	}
	for _, m := range d.s.LogMembers() {
		if d.s.Rebuilding(m.ID) || d.s.HandsOff(m.ID) {
			continue
		}
		n := d.v.Node(m.ID)
		var o *OrderView
		if closing {
			o = n.lastOrder(OpSeal).inPhase(d.s)
		}
		a := d.sealAnswer(o)
		switch r := n.Report; {
		case a != nil:
		case !d.fresh(n):
			pending = pending || r == nil && n.Age <= d.s.Policy.DeadAfter // a new coordinator has no report from this member yet
			continue
		case o != nil && o.Failed >= persistentFailures && !isStarting(r):
			failures = append(failures, m.Name+" cannot be sealed"+lastError(o))
			continue
		case closing || m.ID == d.s.Primary || r.Mysqld != MysqldRunning:
			pending = true
			continue
		default:
			a = reportedSeal(r)
		}
		if d.lostData(m, a) {
			failures = append(failures, m.Name+" has lost transactions, or its data were replaced")
			continue
		}
		f = append(f, sealed{m: m, a: a})
	}
	return f, failures, pending
}

// withRefusing adds the members that are sealed only if data loss is accepted.
func (d failoverPlanner) withRefusing(f []sealed) []sealed {
	for _, m := range d.s.DataMembers() {
		n := d.v.Node(m.ID)
		refuses := d.sealsDamaged(m.ID) || d.cannotAskPrimary(m.ID)
		if d.running(n) && refuses && !slices.Contains(ids(f), m.ID) {
			f = append(slices.Clip(f), sealed{m: m, a: reportedSeal(n.Report)})
		}
	}
	return f
}

// isStarting reports whether mysqld is starting and no earlier attempt has failed.
func isStarting(r *Report) bool { return r.Mysqld == MysqldStarting && r.MysqldErr == "" }

// fullyClosed is like closed, but also requires the old primary's final position if the ackers may lack commits
// that were confirmed to clients.
func (d failoverPlanner) fullyClosed(f []sealed) bool {
	primaryIsKnown := d.s.Final != nil || slices.Contains(ids(f), d.s.Primary)
	return d.closed(f) && (!d.committedUnacked() || primaryIsKnown)
}

// deadEnd reports whether no sealed member can be promoted without losing acknowledged transactions.
func (d failoverPlanner) deadEnd(f []sealed) bool {
	if d.s.Primary == "" {
		return false
	}
	required := d.required(f)
	if _, ok := d.finishing(f, required); ok {
		return false
	}
	return !slices.ContainsFunc(d.candidates(f, required, false), func(c sealed) bool {
		why, _ := d.blocked(c, required)
		return why == ""
	})
}

// blocked returns why a candidate will not become ready by itself, and the remedy. Both are empty if it is
// ready or making progress.
func (d failoverPlanner) blocked(c sealed, required requirement) (why, remedy string) {
	n := d.v.Node(c.m.ID)
	switch o := n.lastOrder(OpPrepare).inPhase(d.s); {
	case d.prepared(c, required):
	case !d.fresh(n):
		return "is silent", "start the agent on " + c.m.Name
	case n.Report.Mysqld == MysqldRunning && n.Report.Replica != nil && n.Report.Replica.SQLError != "":
		return "cannot apply its relay log: " + n.Report.Replica.SQLError,
			"remove the cause of the error on " + c.m.Name + " (its applier is restarted automatically)"
	case c.logSource != nil && d.lossAllowed() && o.preparedWithoutFetch():
		return "could not fetch the old primary's last transactions from another member", "see the log of the agent on " + c.m.Name
	case o.exhausted(c):
		return shortfall(c, o.Answer), "see the log of the agent on " + c.m.Name
	case isStarting(n.Report), d.applying(n), c.logSource != nil && !c.logSource.m.Witness && d.applying(d.v.Node(c.logSource.m.ID)):
	case o.fetches() && c.logSource == nil: // the failed order fetched transactions that are no longer required
	case o != nil && o.Failed >= persistentFailures:
		return "cannot be prepared" + lastError(o), "see the log of the agent on " + c.m.Name
	}
	return "", ""
}

// applying reports whether a node's applier is running and has a backlog.
func (d failoverPlanner) applying(n *NodeView) bool {
	return d.fresh(n) && n.Backlog > 0 && n.Report.Replica != nil && n.Report.Replica.SQLRunning
}

// lossySuccessor returns the member that would be promoted if data loss were accepted.
func (d failoverPlanner) lossySuccessor(f []sealed, wanted NodeID) *sealed {
	nothing := requirement{gtid.Set{}}
	able := slices.DeleteFunc(d.candidates(f, nothing, true), func(c sealed) bool {
		why, _ := d.blocked(c, nothing)
		return why != ""
	})
	if len(able) == 0 {
		return nil
	}
	return &able[max(slices.Index(ids(able), wanted), 0)]
}

// lackedBy returns the fewest transactions that a member with the given set still needs to meet the requirement.
func (r requirement) lackedBy(set gtid.Set) gtid.Set {
	var least gtid.Set
	for i, one := range r {
		if lack := one.Beyond(set); i == 0 || lack.Count() < least.Count() {
			least = lack
		}
	}
	return least
}

// lacksAcknowledged returns the transactions that the failed primary may have confirmed to clients, and that a
// member neither has nor can fetch.
func (d failoverPlanner) lacksAcknowledged(id NodeID) gtid.Set {
	f, _, _ := d.expectedSeals()
	i := slices.Index(ids(f), id)
	if i < 0 || !d.fullyClosed(f) {
		return gtid.Set{}
	}
	x := f[i]
	x.logSource = d.logSourceFor(x, f, false)
	return d.required(f).lackedBy(d.attainable(x))
}

// attainable returns the transactions that a member would have at its promotion. They are fewer than it reported
// when it was sealed if a log has proved to be damaged.
func (d failoverPlanner) attainable(x sealed) gtid.Set {
	if o := d.v.Node(x.m.ID).lastOrder(OpPrepare).inPhase(d.s); o.exhausted(x) {
		return o.Answer.Executed
	}
	return x.reachable()
}

// IncompleteSuccessor says why the data of the member wanted are too incomplete for a failover, or returns "" if they
// are not. If wanted is empty, it returns "" unless the data of all replicas are incomplete.
func IncompleteSuccessor(s *State, v *View, wanted NodeID) string {
	return newDecider(s, v).failover.noFitSuccessor(wanted).Text
}

// FailingOrder describes an order that keeps failing on a node. It is empty if there is none.
func FailingOrder(s *State, v *View, id NodeID) string {
	for _, o := range v.Node(id).Orders {
		stillRetried := o.InFlight || o.Age <= 2*retryMax
		if o.Order.Token.Epoch == s.Epoch && o.Failed > persistentFailures && stillRetried {
			return fmt.Sprintf("the order %q has failed %d times%s", o.Order.Op, o.Failed, lastError(&o))
		}
	}
	return ""
}

// TimeToPromote returns how soon a member could replace the primary, or why it could not. In addition to the
// checks of [Fitness], it considers whether the member has received the primary's transactions and how long it
// needs to apply them. The text of a refusal does not begin with the member's name.
func TimeToPromote(s *State, v *View, id NodeID) (time.Duration, Refusal) {
	d := newDecider(s, v)
	n, p := v.Node(id), v.Node(s.Primary)
	refuse := func(code, format string, args ...any) (time.Duration, Refusal) {
		return 0, Refusal{Code: code, Text: fmt.Sprintf(format, args...)}
	}
	unfit := d.fitness(id, UsePromote)
	switch {
	case unfit.Code == coded.CodeSilent && !n.Live(s):
		return refuse(coded.CodeSilent, "is silent")
	case unfit.Code == coded.CodeSilent:
		return refuse(coded.CodeSilent, "its mysqld is %s", n.Report.Mysqld)
	case unfit.Code != "" && unfit.Code != coded.CodeNotFollowing:
		return refuse(unfit.Code, "%s", cmp.Or(unfit.Predicate, unfit.Text))
	}
	c := n.Report.Replica
	switch {
	case HasProblem(n.Report, coded.CodeLogLost):
		return refuse(coded.CodeLogLost, "its agent's log is damaged")
	case c != nil && c.SQLError != "":
		return refuse(coded.CodeBehind, "cannot apply")
	case d.running(p) && s.Phase != PhaseRevoke:
		unreceived := p.Report.Executed.Beyond(n.Report.Position()).Count()
		connected := c != nil && c.IORunning && c.SourceUUID == s.PrimaryUUID
		switch {
		case !connected, unreceived > 0 && c.Silence > StalledAfter:
			return refuse(coded.CodeNotFollowing, "does not receive")
		case unfit.Code != "":
			return refuse(unfit.Code, "does not apply")
		case unreceived > maxSwitchoverBacklog:
			return refuse(coded.CodeBehind, "has not received %d transactions", unreceived)
		}
	default:
		if lacks := d.failover.lacksAcknowledged(id); !lacks.IsEmpty() {
			return refuse(coded.CodeBehind, "lacks transactions that may have been acknowledged: %s", lacks)
		}
	}
	if n.Backlog > 0 && delayed(n.Report) {
		return refuse(coded.CodeBehind, "is a delayed replica and has yet to apply %s", n.BacklogText())
	}
	return n.Drain(), Refusal{}
}
