package raftfsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ha/mysqlctl/gtid"
)

// ExternalSource is a MySQL server that ha does not manage and that the cluster replicates from. All members
// are then read-only. One member, the receiver, replicates from the source, and the others from the receiver.
// The cluster has no primary and waits for no acknowledgements, so the receiver can be replaced at any time.
type ExternalSource struct {
	Host     string `json:"host"`
	Port     int    `json:"port"`
	User     string `json:"user"`
	Password string `json:"password"`
	Plain    bool   `json:"plain,omitempty"` // the source has no TLS
	// Acks is true if the source's commits wait for replicas. The receiver then keeps acknowledging them.
	Acks     bool   `json:"acks,omitempty"`
	Receiver NodeID `json:"receiver,omitempty"`
	// Doubted is the server_uuid of the last receiver whose data may differ from the source's. The other members got their rows
	// from it, so the doubt passes to each later receiver, until one is found equal to the source.
	Doubted string `json:"doubted,omitempty" level:"5"`
	// Doubts counts how often Doubted was set. A repair of the receiver need not reach the other members, so each of them is
	// compared after a doubt, even if it was down at the time, and even after the cutover.
	Doubts int `json:"doubts,omitempty" level:"5"`
	// Cleared is the server_uuid of the receiver that has ended the last doubt.
	Cleared string `json:"cleared,omitempty" level:"5"`
}

// doubtedBeforeCutover takes the place of a server_uuid in Doubted after a handback, so that any receiver inherits the doubt.
const doubtedBeforeCutover = "before the cutover"

// SourceDoubts returns ExternalSource.Doubts of the current or the former external source.
func (s *State) SourceDoubts() int {
	if o := cmp.Or(s.External, s.FormerExternal); o != nil {
		return o.Doubts
	}
	return 0
}

// MayDifferFromSource reports whether a server must be compared because of a doubt about the external source: one that
// lasts, or one that has ended after the server's agent had counted the given number.
func (s *State) MayDifferFromSource(serverUUID string, counted int) bool {
	o := cmp.Or(s.External, s.FormerExternal)
	switch {
	case o == nil || o.Doubted == serverUUID: // that server has its own record, which only a comparison removes
		return false
	case s.DoubtsSource():
		return true
	}
	return o.Doubts > counted && o.Cleared != serverUUID
}

// DoubtsSource reports whether the cluster replicates from an external source, and may not have its data.
func (s *State) DoubtsSource() bool { return s.External != nil && s.External.Doubted != "" }

// Address returns host:port, for display.
func (o ExternalSource) Address() string { return fmt.Sprintf("%s:%d", o.Host, o.Port) }

// RequestCutover ends replication from the external source and makes a member the primary. It is recorded once
// the source has stopped taking writes. The new primary must have every transaction of the source.
const RequestCutover RequestKind = "cutover"

// RequestHandBack returns the writes to the former external source, and makes the cluster replicate from it
// again.
const RequestHandBack RequestKind = "handback"

// setExternal changes which member replicates from the external source, or completes the return of the writes
// to that source (a handback). In the second case it sets Floor to everything that the last primary acknowledged.
func (s mutation) setExternal(c Command) string {
	back := s.handsBack()
	if s.External == nil && !back || c.External == nil {
		return "the cluster has no external source"
	}
	if m, ok := s.Member(c.External.Receiver); !ok || m.Witness {
		return "the node chosen to replicate from the external source is not a member with a mysqld"
	}
	if !back && *s.External == *c.External {
		return "unchanged"
	}
	o := *c.External
	s.External = &o
	if back {
		if o.Doubted != "" {
			s.External.Doubted = doubtedBeforeCutover
		}
		s.History[len(s.History)-1].Why = s.Why
		s.Phase = PhaseNone
		s.Why = ""
		s.Cause = ""
		s.Request = nil
		s.Primary = ""
		s.PrimaryUUID = ""
		s.Ackers = nil
		s.K = 0
		s.Left = nil
		s.Floor = c.Floor
	}
	return ""
}

// handBack starts to close the epoch, so that the former external source can take the writes again.
func (s mutation) handBack(index uint64, c Command) string {
	if s.Phase != PhaseSettled || s.FormerExternal == nil || s.Request != nil || s.Intent != nil {
		return "a handback needs a settled primary, a former external source, and no other operation in progress"
	}
	s.Phase, s.PhaseIndex, s.Why = PhaseRevoke, index, "handed back to "+s.FormerExternal.Address()
	s.Request = &Request{Kind: RequestHandBack, Index: index}
	return ""
}

func (s *State) handsBack() bool {
	return s.Phase == PhaseRevoke && s.Request != nil && s.Request.Kind == RequestHandBack && s.FormerExternal != nil
}

// cutover starts the first epoch after replication from an external source.
func (s mutation) cutover(index uint64, c Command) string {
	if s.External == nil {
		return "the cluster has no external source"
	}
	if m, ok := s.Member(c.Primary); !ok || m.Witness {
		return "the next primary is not a member with a mysqld"
	}
	s.Phase, s.PhaseIndex, s.Why = PhaseRevoke, index, "cutover from "+s.External.Address()
	s.Floor = s.Floor.Union(c.Floor)
	s.Request = &Request{Kind: RequestCutover, Target: c.Primary, Index: index}
	if c.Request != nil {
		s.Request.Chain = c.Request.Chain
	}
	s.FormerExternal = s.External
	s.External = nil
	if !slices.Contains(s.Targets, c.Primary) { // other members have already been ordered to acknowledge the new primary's commits
		s.Targets = append(s.Targets, c.Primary)
		slices.Sort(s.Targets)
	}
	return ""
}

// cutsOver reports whether a cutover is in progress, in which a member takes over from the external source.
func (s *State) cutsOver() bool {
	return s.Phase == PhaseRevoke && s.Primary == "" && s.FormerExternal != nil
}

// WithReceiverAsPrimary returns a copy of the state that treats the member that replicates from the external
// source as the primary, so that the usual rules for replicas apply to the other members.
func (s State) WithReceiverAsPrimary() State {
	if s.External != nil {
		m, _ := s.Member(s.External.Receiver)
		s.Primary = m.ID
		s.PrimaryUUID = m.ServerUUID
		s.Phase = PhaseSettled
	}
	return s
}

// reconcileExternal makes one member replicate from the external source, and the others from that member.
func (d *decider) reconcileExternal() {
	if d.recordDoubt() { // before the receiver is replaced, even if it is gone
		return
	}
	o := *d.s.External
	if next := d.chooseReceiver(); next != o.Receiver {
		o.Receiver = next
		d.commit(Command{Kind: CmdExternal, External: &o, Why: d.name(next) + " receives from " + o.Address()})
		return
	}
	if o.Receiver == "" {
		d.explain("no member has a running mysqld yet")
		return
	}
	if d.membership.recordUUIDs() || d.membership.recordCheckpoints() || d.membership.removeLeaving() || d.membership.raiseLevel() {
		return
	}
	p := d.v.Node(o.Receiver)
	switch {
	case !d.fresh(p):
		d.explain("waiting for a report from %s, which replicates from %s", d.name(o.Receiver), o.Address())
		d.recheck(retryStep)
		return
	case p.Report.Mysqld == MysqldDown:
		d.ensure(Order{To: o.Receiver, Op: OpStart})
		return
	case p.Report.Mysqld != MysqldRunning:
		d.explain("mysqld of %s is %s", d.name(o.Receiver), p.Report.Mysqld)
		d.recheck(retryStep)
		return
	}
	// Turn semi-sync on only after catching up with the external source, or its commits would wait for the backlog.
	c := p.Report.Replica
	receives := c != nil && c.IORunning
	acks := o.Acks && receives && (c.AckWanted || c.Lag < time.Second)
	if !followsExternal(p.Report, o, acks) {
		d.ensure(Order{To: o.Receiver, Op: OpFollow, Ack: acks, Source: &Source{Host: o.Host, Port: o.Port, User: o.User, Password: o.Password}})
	}
	d.accounts.createOnReceiver(p)
	received := d.s.WithReceiverAsPrimary()
	below := newDecider(&received, d.v)
	below.out = d.out
	below.recheckIn = d.recheckIn
	received.Ackers = below.futureAckers(p)
	for _, m := range d.s.DataMembers() {
		if m.ID != o.Receiver {
			below.replication.reconcile(p, m)
		}
	}
	d.out = below.out
	d.recheckIn = below.recheckIn
	d.membership.transferLeadership()
}

// recordDoubt keeps ExternalSource.Doubted in step with the receiver's report. It returns true if it added a command.
func (d *decider) recordDoubt() bool {
	o := *d.s.External
	receiver := d.v.Node(o.Receiver).Report
	m, member := d.s.Member(o.Receiver)
	if !member || receiver == nil || !d.s.At(LevelPrecautions) {
		return false
	}
	uuid := cmp.Or(receiver.ServerUUID, m.ServerUUID)
	// Only the server that had the doubt can end it, because deleted data take their marks along.
	isDoubted := o.Doubted == uuid
	var why string
	switch {
	case uuid == "":
		return false
	case reportsDoubt(receiver) && !isDoubted:
		o.Doubted = uuid
		o.Doubts++
		o.Cleared = ""
		why = d.name(o.Receiver) + " may not have the data of " + o.Address()
	case !reportsDoubt(receiver) && isDoubted && receiver.Mysqld == MysqldRunning && receiver.ServerUUID != "":
		o.Doubted = ""
		o.Cleared = uuid
		why = d.name(o.Receiver) + " has the data of " + o.Address()
	default:
		return false
	}
	d.commit(Command{Kind: CmdExternal, External: &o, Why: why})
	return true
}

// futureAckers returns the replicas that will acknowledge commits once p is the primary. They are configured
// before the cutover, so that the first commit on p does not have to wait for them to connect.
func (d *decider) futureAckers(p *NodeView) []Acker {
	var out []Acker
	for _, m := range d.s.DataMembers() {
		n := d.v.Node(m.ID)
		excluded := m.ID == p.ID || m.barredFromAcks() || d.s.Rebuilding(m.ID) || d.s.RebuildRequested(m.ID)
		if excluded || !d.running(n) || n.Report.noData() {
			continue
		}
		uuidRecorded := n.Report.ServerUUID != "" && n.Report.ServerUUID == m.ServerUUID
		if !uuidRecorded || !slices.Contains(p.Report.Accounts, m.ReplicationUser()) {
			continue
		}
		c := n.Report.Replica
		if c != nil && c.SQLError == "" && c.IOError == "" && !d.unreliableAcks(m.ID) && d.errantOf(p, n.Report).IsEmpty() {
			out = append(out, Acker{Node: m.ID, ServerUUID: m.ServerUUID})
		}
	}
	return out
}

// PlanCutover returns the command that gives the cluster its own primary. The floor argument is the set of all
// transactions of the external source.
func PlanCutover(s *State, v *View, to NodeID, floor gtid.Set) Command {
	with := s.Clone()
	with.Request = &Request{Kind: RequestCutover, Target: to}
	for _, m := range s.DataMembers() {
		if m.ID != to && !m.Follower && mayChain(s, to, m.ID) {
			with.Request.Chain = append(with.Request.Chain, m.ID)
		}
	}
	d := newDecider(&with, v)
	chain := slices.DeleteFunc(slices.Clone(with.Request.Chain), func(id NodeID) bool { return !d.isChained(id) })
	return Command{Kind: CmdCutover, Primary: to, Floor: floor, Request: &Request{Kind: RequestCutover, Target: to, Chain: chain}}
}

// MemberAhead returns a member that has transactions of the external source that are not in set. It skips the
// member except.
func MemberAhead(s *State, v *View, except NodeID, set gtid.Set) (Member, bool) {
	d := newDecider(s, v)
	for _, m := range s.DataMembers() {
		if n := v.Node(m.ID); m.ID != except && !m.NoPromote && d.fresh(n) {
			if more := n.Report.Position().Minus(set); !more.Minus(d.writtenByMembers(more)).IsEmpty() {
				return m, true
			}
		}
	}
	return Member{}, false
}

// chooseReceiver returns the member that should replicate from the external source: the current one while it
// is alive, and otherwise the one with the most transactions.
func (d *decider) chooseReceiver() NodeID {
	current := d.s.External.Receiver
	fit := func(m Member) bool {
		n := d.v.Node(m.ID)
		return !m.barredFromAcks() && !d.s.Rebuilding(m.ID) && d.running(n) && !n.Report.Position().IsEmpty()
	}
	m, member := d.s.Member(current)
	n := d.v.Node(current)
	others := slices.DeleteFunc(d.s.DataMembers(), func(m Member) bool { return !fit(m) })
	failed := func() bool { return n.Report != nil && (n.Report.Mysqld == MysqldDown || d.hangs(n)) }
	if member && !m.barredFromAcks() && n.Age <= d.s.Policy.DeadAfter && !failed() {
		// Choose another member if the current one may not be promoted, or if its IO thread has failed and
		// another member has more transactions.
		promotable := func(o Member) bool { return m.NoPromote && !o.NoPromote }
		more := func(o Member) bool {
			r := n.Report
			if r == nil || r.Mysqld != MysqldRunning {
				return false
			}
			receiverFailed := r.Replica != nil && !r.Replica.IORunning && r.Replica.IOError != ""
			other := applicable(d.v.Node(o.ID).Report)
			return receiverFailed && !other.Minus(d.writtenByMembers(other)).Minus(r.Position()).IsEmpty()
		}
		others = slices.DeleteFunc(others, func(o Member) bool { return !promotable(o) && (!more(o) || o.NoPromote) })
		if len(others) == 0 {
			return current
		}
	}
	if len(others) == 0 {
		if current == "" {
			return d.s.Founder
		}
		return current
	}
	return slices.MinFunc(others, func(a, b Member) int {
		ofA, ofB := d.v.Node(a.ID).Report, d.v.Node(b.ID).Report
		return cmp.Or(
			trueFirst(!a.NoPromote, !b.NoPromote),
			cmp.Compare(applicable(ofB).Count(), applicable(ofA).Count()),
			trueFirst(!ofA.applierFailed(), !ofB.applierFailed()),
			strings.Compare(a.Name, b.Name))
	}).ID
}

// applicable returns the transactions that a member has executed, or will execute without an operator's help.
func applicable(r *Report) gtid.Set {
	if r.applierFailed() {
		return r.Executed
	}
	return r.Position()
}

// followsExternal reports whether a read-only server replicates from the external source. An IO thread that
// is still connecting counts.
func followsExternal(r *Report, o ExternalSource, acks bool) bool {
	c := r.Replica
	fromExternal := c != nil && c.SourceHost == o.Host && c.SourcePort == o.Port
	return r.SuperReadOnly && fromExternal && c.IOWanted && c.SQLRunning && c.AckWanted == acks
}
