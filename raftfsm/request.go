package raftfsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ha/coded"
)

// RequestKind is what a person may ask of the group.
type RequestKind string

// The requests.
const (
	// RequestSwitchover hands a living primary's role to another member. It
	// changes nothing where that cannot be done in time.
	RequestSwitchover RequestKind = "switchover"
	// RequestFailover closes the epoch, whatever the primary is doing, and
	// promotes another member.
	RequestFailover RequestKind = "failover"
)

// Request is what a person has asked for and what is not done yet.
type Request struct {
	Kind RequestKind `json:"kind"`
	// Target is the wanted next primary; empty (failover only): the best one
	// but the present.
	Target NodeID `json:"target,omitempty"`
	// Chain are ackers that replicate from Target before the switchover, so
	// that its first commit finds its acknowledgements at once.
	Chain []NodeID `json:"chain,omitempty"`
	// EndBlockers ends the sessions that keep the primary from becoming
	// read-only; otherwise the switchover is given up for them.
	EndBlockers bool `json:"end_blockers,omitempty"`
	// AllowLoss lets a failover promote the best of those that answer, also
	// where acknowledged rows may be on others only.
	AllowLoss bool `json:"allow_loss,omitempty"`
	// Timeout is how long a switchover may be prepared.
	Timeout time.Duration `json:"timeout,omitempty"`
	Index   uint64        `json:"index"` // of the command that recorded it
}

// Refusal says why something that was asked for is not done; the zero value: it
// may be. Text says what to do.
type Refusal struct {
	Code string `json:"code"`
	Text string `json:"text"`
	// Predicate is Text without the name of the member that it begins with. Only [Fitness] and
	// the functions built on it set it.
	Predicate string `json:"-"`
}

// switchoverBehind is how many transactions the target of a switchover may lack
// when it is begun.
const switchoverBehind = 10 * entryBehind

// PlanSwitchover makes the request to hand over to a member; to empty: the best
// one. Its Timeout and EndBlockers are the caller's to set.
func PlanSwitchover(s *State, v *View, to NodeID) (Request, Refusal) {
	d := &decider{s: s, v: v}
	switch {
	case s.Phase != PhaseSettled:
		return Request{}, Refusal{Code: coded.CodeNotSettled, Text: "there is no settled primary to take over from"}
	case to == s.Primary:
		return Request{}, Refusal{Code: coded.CodeAlready, Text: s.Name(to) + " is the primary already"}
	case s.Request != nil:
		return Request{}, Refusal{Code: coded.CodeInProgress, Text: "a " + string(s.Request.Kind) + " is under way"}
	case s.Intent != nil:
		return Request{}, Refusal{Code: coded.CodeInProgress, Text: "the ack set is being changed; try again in a second"}
	case !d.fresh(v.Node(s.Primary)) || v.Node(s.Primary).Report.Mysqld != MysqldRunning:
		return Request{}, Refusal{Code: coded.CodeSilent, Text: "the primary " + s.Name(s.Primary) + " does not answer"}
	}
	if to == "" {
		var why Refusal
		if to, why = d.best(); why.Code != "" {
			return Request{}, why
		}
	} else if why := d.cannotTakeOver(to); why.Code != "" {
		return Request{}, why
	}
	return Request{Kind: RequestSwitchover, Target: to, Chain: d.chain(to)}, Refusal{}
}

// PlanFailover makes the request to close the epoch and promote a member other
// than the primary; to empty: the best one.
func PlanFailover(s *State, v *View, to NodeID, allowLoss bool) (Request, Refusal) {
	d := &decider{s: s, v: v}
	m, member := s.Member(to)
	_, leased := s.Rebuild(to)
	switch {
	case s.Primary == "" && !(s.cutsOver() && allowLoss):
		return Request{}, Refusal{Code: coded.CodeNotSettled, Text: "the cluster has no primary of its own"}
	case to != "" && (!member || m.Witness):
		return Request{}, Refusal{Code: coded.CodeNoData, Text: string(to) + " is no member with a mysqld"}
	case to == s.Primary && to != "":
		return Request{}, Refusal{Code: coded.CodeIsPrimary, Text: s.Name(to) + " is the primary whose epoch would be closed"}
	case leased:
		return Request{}, Refusal{Code: coded.CodeRebuilding, Text: m.Name + " is being rebuilt"}
	case s.Phase == PhasePromote && (!allowLoss || d.fresh(v.Node(s.Primary)) && v.PhaseAge < restartPatience):
		return Request{}, Refusal{Code: coded.CodeNotSettled, Text: s.Name(s.Primary) + " is just becoming the primary"}
	case s.Request != nil && !(allowLoss && s.Phase == PhaseRevoke):
		return Request{}, Refusal{Code: coded.CodeInProgress, Text: "a " + string(s.Request.Kind) + " is under way"}
	case !allowLoss && !d.closable() && !d.fresh(v.Node(s.Primary)):
		return Request{}, Refusal{Code: coded.CodeCannotClose, Text: "epoch " + fmt.Sprint(s.Epoch) + " cannot be closed: acknowledged rows may be on hosts that do not answer; start " +
			d.wouldClose(d.liveAckers()) + ", or accept their loss"}
	case !slices.ContainsFunc(s.DataMembers(), func(m Member) bool { return m.ID != s.Primary && d.fresh(v.Node(m.ID)) }):
		return Request{}, Refusal{Code: coded.CodeNoCandidate, Text: "no other member with a mysqld answers"}
	}
	if no := d.noFitSuccessor(to); no.Code != "" && !allowLoss {
		return Request{}, Refusal{Code: no.Code, Text: no.Text + "; --allow-data-loss promotes it all the same"}
	}
	if empty := d.emptyOnes(); to == "" && allowLoss && len(empty) > 0 {
		return Request{}, Refusal{Code: coded.CodeNoCandidate, Text: "of the other members that answer none holds any rows (" + names(s, empty) + "): to begin anew with nothing, name one"}
	}
	return Request{Kind: RequestFailover, Target: to, AllowLoss: allowLoss}, Refusal{}
}

// noFitSuccessor refuses a failover to a member whose data are incomplete. If none is named,
// it refuses when that holds for all.
func (d *decider) noFitSuccessor(to NodeID) (no Refusal) {
	for _, m := range d.s.DataMembers() {
		if m.ID == d.s.Primary || to != "" && m.ID != to {
			continue
		}
		defect, g := d.defect(m.ID, UsePromote)
		if g < unfit {
			return Refusal{}
		}
		no = defect
	}
	return no
}

// emptyOnes gives the members that could be promoted beside the primary, if none of
// them holds anything.
func (d *decider) emptyOnes() (empty []NodeID) {
	for _, m := range d.s.DataMembers() {
		n := d.v.Node(m.ID)
		if _, leased := d.s.Rebuild(m.ID); leased || m.ID == d.s.Primary || !d.fresh(n) {
			continue
		}
		if n.Report.Mysqld != MysqldRunning || !n.Report.Position().IsEmpty() {
			return nil
		}
		empty = append(empty, m.ID)
	}
	return empty
}

// cannotTakeOver says why a switchover to a member cannot begin: it is not fit, or too far behind.
func (d *decider) cannotTakeOver(id NodeID) Refusal {
	if no := d.fitness(id, UsePromote); no.Code != "" {
		return no
	}
	r, p := d.v.Node(id).Report, d.v.Node(d.s.Primary).Report
	if r.Replica == nil {
		return Refusal{Code: coded.CodeNotFollowing, Text: d.name(id) + " does not replicate from the primary"}
	}
	if lacks := p.Executed.Minus(r.Executed).Count(); r.Replica.Lag > d.s.Policy.MaxAckerLag || lacks > switchoverBehind {
		return Refusal{Code: coded.CodeBehind, Text: fmt.Sprintf("%s lacks %d transactions", d.name(id), lacks)}
	}
	return Refusal{}
}

// connects says that the receiver of a replica is between two connections to the primary:
// it begins anew whenever it is told to acknowledge, or not to.
func (d *decider) connects(n *NodeView) bool {
	p, _ := d.s.Member(d.s.Primary)
	c, told := n.Report.Replica, n.last(OpFollow)
	return c.SourceHost == p.MySQLHost && c.SourcePort == p.MySQLPort && !c.IORunning && c.IOError == "" &&
		(c.IOWanted || told != nil && (told.Flight || told.Age < time.Second))
}

// best picks the target of a switchover that names none.
func (d *decider) best() (NodeID, Refusal) {
	var fit []Member
	var why []string
	for _, m := range d.s.DataMembers() {
		if m.ID == d.s.Primary {
			continue
		}
		if no := d.cannotTakeOver(m.ID); no.Code != "" {
			why = append(why, no.Text)
			continue
		}
		fit = append(fit, m)
	}
	if len(fit) == 0 {
		return "", Refusal{Code: coded.CodeNoCandidate, Text: "nobody can take over: " + cmp.Or(strings.Join(why, "; "), "there is no other member with a mysqld")}
	}
	p, _ := d.s.Member(d.s.Primary)
	behind := func(m Member) uint64 {
		return d.v.Node(p.ID).Report.Executed.Minus(d.v.Node(m.ID).Report.Executed).Count() / 100
	}
	acks := func(m Member) bool { _, ok := d.s.Acker(m.ID); return ok }
	receives := func(m Member) bool { return d.v.Node(m.ID).Report.Replica.IORunning }
	return slices.MinFunc(fit, func(a, b Member) int {
		return cmp.Or(cmp.Compare(d.grade(a.ID, UsePromote), d.grade(b.ID, UsePromote)),
			trueFirst(acks(a), acks(b)), trueFirst(receives(a), receives(b)), cmp.Compare(b.Priority, a.Priority), trueFirst(a.Zone == p.Zone, b.Zone == p.Zone),
			cmp.Compare(d.strands(a.ID), d.strands(b.ID)), cmp.Compare(behind(a), behind(b)), cmp.Compare(d.purged(a.ID), d.purged(b.ID)), strings.Compare(a.Name, b.Name))
	}).ID, Refusal{}
}

// chain picks the ackers that may replicate from the target beforehand: as many
// as it will wait for, and never so many that fewer than k stay with the primary.
func (d *decider) chain(target NodeID) []NodeID {
	ackers := d.acknowledging()
	var out []NodeID
	for _, a := range ackers {
		if a.Node != target && d.cannotTakeOver(a.Node).Code == "" && len(out) < d.s.KPolicy() && len(ackers)-len(out)-1 >= max(d.s.K, 1) {
			out = append(out, a.Node)
		}
	}
	return out
}

// --- commands.

func (s *State) setRequest(index uint64, c Command) string {
	if c.Request == nil {
		if s.Request == nil {
			return "nothing was asked for"
		}
		if s.Phase != PhaseSettled {
			return "it is too late to give it up"
		}
		s.Request = nil
		return ""
	}
	r := *c.Request
	m, ok := s.Member(r.Target)
	switch {
	case r.Kind != RequestSwitchover && r.Kind != RequestFailover:
		return "unknown request " + string(r.Kind)
	case r.Target == "" && r.Kind == RequestSwitchover, r.Target != "" && (!ok || m.Witness):
		return "the target is no data member"
	case r.Target == s.Primary:
		return "the target is the primary"
	case s.Primary == "":
		return "there never was a primary"
	case r.Kind == RequestSwitchover && (s.Phase != PhaseSettled || s.Intent != nil || s.Request != nil):
		return "something else is under way"
	case s.Request != nil && !r.AllowLoss:
		return "something else is under way"
	}
	r.Index = index
	s.Request = &r
	if len(r.Chain) > 0 && !slices.Contains(s.Targets, r.Target) {
		s.Targets = append(s.Targets, r.Target)
		slices.Sort(s.Targets)
	}
	return ""
}

// resume takes a Revoke back that a switchover opened and that the primary, still
// open, declined. The tuple never changed, and the positions that were answered
// count for this Revoke only.
func (s *State) resume(index uint64, c Command) string {
	if s.Phase != PhaseRevoke || c.Epoch != s.Epoch || s.Request == nil || s.Request.Kind != RequestSwitchover && s.Request.Kind != RequestHandBack {
		return "no switchover to give up"
	}
	s.Phase, s.PhaseIndex, s.Why, s.Cause, s.Request = PhaseSettled, index, "", "", nil
	return ""
}

// --- decisions.

// target is the member that was asked for as the next primary.
func (d *decider) target() NodeID {
	if d.s.Request == nil {
		return ""
	}
	return d.s.Request.Target
}

// chained says that the member replicates, or is told to, from the target of a
// switchover.
func (d *decider) chained(id NodeID) bool {
	return d.s.Request != nil && slices.Contains(d.s.Request.Chain, id)
}

// request carries out what was asked for as far as the reign lasts. It says
// whether anything else has to wait.
func (d *decider) request(p *NodeView) bool {
	r := d.s.Request
	switch {
	case r == nil:
		return false
	case r.Kind == RequestFailover:
		d.revoke(failoverRequested)
		return true
	}
	to, _ := d.s.Member(r.Target)
	if why := d.giveUp(p); why != "" {
		d.commit(Command{Kind: CmdRequest, Why: why})
		return true
	}
	await := p.Report.Executed
	if last := d.v.Node(to.ID).under(OpReady, d.s); last != nil {
		await = last.Order.Await // what it was asked first is enough
	}
	ready := carriedOut(d.give(Order{To: to.ID, Op: OpReady, Await: await, Within: r.Timeout / 2})) != nil && d.checkedFor(r)
	if ready {
		for _, id := range r.Chain { // only under a target that has caught up
			m, _ := d.s.Member(id)
			if !d.isChained(id) {
				ready = false
				d.keep(d.acknowledge(m, d.sourceAt(to, m)))
			}
		}
	}
	d.unlockAll(p) // one of the chain may be locked out at the target
	d.why("preparing to hand over to %s", to.Name)
	d.recheck(50 * time.Millisecond)
	if ready {
		d.out.Do = nil
		d.revoke(switchoverTo(to.Name))
	}
	return true
}

// isChained says that the last reports show the member attached to the target as
// an acker.
func (d *decider) isChained(id NodeID) bool {
	n, t := d.v.Node(id), d.v.Node(d.target())
	if !d.chained(id) || !d.fresh(n) || !d.fresh(t) || n.Report.Replica == nil {
		return false
	}
	c := n.Report.Replica
	return c.IORunning && c.Ack && c.SourceUUID == t.Report.ServerUUID && slices.Contains(t.Report.Attached, n.Report.ServerUUID)
}

// giveUp says why a switchover is given up before anything was closed.
func (d *decider) giveUp(p *NodeView) string {
	r := d.s.Request
	unheard := d.v.Leading <= d.s.Policy.DeadAfter // a new coordinator does not know yet
	if no := d.cannotTakeOver(r.Target); no.Code != "" && no.Code != coded.CodeBehind && !(no.Code == coded.CodeSilent && unheard) {
		return no.Text
	}
	for _, id := range r.Chain { // nobody can tell it any more to acknowledge to the target
		if n := d.v.Node(id); !unheard && n.Age > d.s.Policy.DeadAfter {
			return d.name(id) + ", which was to follow " + d.name(r.Target) + ", does not answer"
		}
	}
	stay := 0
	for _, a := range d.attached() {
		if !d.chained(a.Node) {
			stay++
		}
	}
	switch {
	case r.Timeout > 0 && d.v.RequestAge > r.Timeout && !d.checkedFor(r) && carriedOut(d.v.Node(r.Target).under(OpReady, d.s)) != nil:
		return "it was not prepared within " + r.Timeout.String() + ": the tables of " + d.name(r.Target) + " could not be compared with the primary's"
	case r.Timeout > 0 && d.v.RequestAge > r.Timeout:
		return "it was not prepared within " + r.Timeout.String() + lastError(d.v.Node(r.Target).under(OpReady, d.s))
	case stay < d.s.K:
		return "too few ackers are left with " + d.name(d.s.Primary)
	case d.acksDiffer(p):
		return "the number of acks is being changed"
	}
	return ""
}

// lossAllowed says that the epoch may be succeeded without being closed, as a
// person accepted: not before the last lease that may have been given is over.
func (d *decider) lossAllowed() bool {
	return d.s.Request != nil && d.s.Request.AllowLoss && d.v.PhaseAge >= d.s.Policy.Lease+FenceSlack
}
