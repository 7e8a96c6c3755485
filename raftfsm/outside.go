package raftfsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ha/mysqlctl/gtid"
)

// Outside is a server that ha does not manage and that the cluster follows. All members are
// read-only: one of them, the receiver, replicates from it, and the others from that one.
// No acknowledgement is counted, for the source has answered its clients already. So no epoch is open,
// and none has to be closed before another member receives.
type Outside struct {
	Host     string `json:"host"`
	Port     int    `json:"port"`
	User     string `json:"user"`
	Password string `json:"password"`
	Plain    bool   `json:"plain,omitempty"` // it has no TLS
	// Acks: its commits wait for replicas. Then the receiver acknowledges, as it has before.
	Acks     bool   `json:"acks,omitempty"`
	Receiver NodeID `json:"receiver,omitempty"`
}

// Address is where it listens, for people.
func (o Outside) Address() string { return fmt.Sprintf("%s:%d", o.Host, o.Port) }

// RequestCutover opens a cluster that has followed an outside source. It is recorded once the
// source is closed: Floor is all that it ever answered.
const RequestCutover RequestKind = "cutover"

// RequestHandBack has the cluster follow its former source again, which takes the writes.
const RequestHandBack RequestKind = "handback"

// --- commands.

// setOutside names another receiver, or ends the reign that is handed back: all that it
// acknowledged is the floor.
func (s *State) setOutside(c Command) string {
	back := s.handsBack()
	if s.Outside == nil && !back || c.Outside == nil {
		return "the cluster follows no outside source"
	}
	if m, ok := s.Member(c.Outside.Receiver); !ok || m.Witness {
		return "the receiver is no data member"
	}
	if !back && *s.Outside == *c.Outside {
		return "unchanged"
	}
	o := *c.Outside
	s.Outside = &o
	if back {
		s.History[len(s.History)-1].Why = s.Why
		s.Phase, s.Why, s.Cause, s.Request = PhaseNone, "", "", nil
		s.Primary, s.PrimaryUUID, s.Ackers, s.K, s.Left, s.Floor = "", "", nil, 0, nil, c.Floor
	}
	return ""
}

// handBack begins to close a reign, for the former source to follow it.
func (s *State) handBack(index uint64, c Command) string {
	if s.Phase != PhaseSettled || s.Former == nil || s.Request != nil || s.Intent != nil {
		return "no settled primary whose cluster was taken over from another source, or something else is under way"
	}
	s.Phase, s.PhaseIndex, s.Why = PhaseRevoke, index, "handed back to "+s.Former.Address()
	s.Request = &Request{Kind: RequestHandBack, Index: index}
	return ""
}

func (s *State) handsBack() bool {
	return s.Phase == PhaseRevoke && s.Request != nil && s.Request.Kind == RequestHandBack && s.Former != nil
}

// cutover begins the first epoch after an outside source's reign.
func (s *State) cutover(index uint64, c Command) string {
	if s.Outside == nil {
		return "the cluster follows no outside source"
	}
	if m, ok := s.Member(c.Primary); !ok || m.Witness {
		return "the next primary is no data member"
	}
	s.Phase, s.PhaseIndex, s.Why = PhaseRevoke, index, "cutover from "+s.Outside.Address()
	s.Floor = s.Floor.Union(c.Floor)
	s.Request = &Request{Kind: RequestCutover, Target: c.Primary, Index: index}
	if c.Request != nil {
		s.Request.Chain = c.Request.Chain
	}
	s.Former, s.Outside = s.Outside, nil
	if !slices.Contains(s.Targets, c.Primary) { // others were told to acknowledge to it before
		s.Targets = append(s.Targets, c.Primary)
		slices.Sort(s.Targets)
	}
	return ""
}

// cutsOver says that the epoch that is being closed was an outside source's.
func (s *State) cutsOver() bool {
	return s.Phase == PhaseRevoke && s.Primary == "" && s.Former != nil
}

// Received is the state with the receiver in the primary's place: what holds for its
// replicas is the same.
func (s State) Received() State {
	if s.Outside != nil {
		m, _ := s.Member(s.Outside.Receiver)
		s.Primary, s.PrimaryUUID, s.Phase = m.ID, m.ServerUUID, PhaseSettled
	}
	return s
}

// --- decisions.

// followOutside sees to it that one member receives from the outside source, and that the
// others follow it.
func (d *decider) followOutside() {
	o := *d.s.Outside
	if next := d.receiver(); next != o.Receiver {
		o.Receiver = next
		d.commit(Command{Kind: CmdOutside, Outside: &o, Why: d.name(next) + " receives from " + o.Address()})
		return
	}
	if o.Receiver == "" {
		d.why("no member has a mysqld that runs yet")
		return
	}
	if d.describe() || d.checkpoints() || d.forget() || d.raiseLevel() {
		return
	}
	p := d.v.Node(o.Receiver)
	switch {
	case !d.fresh(p):
		d.why("waiting for a report of %s, which receives from %s", d.name(o.Receiver), o.Address())
		d.recheck(retryStep)
		return
	case p.Report.Mysqld == MysqldDown:
		d.keep(Order{To: o.Receiver, Op: OpStart})
		return
	case p.Report.Mysqld != MysqldRunning:
		d.why("mysqld of %s is %s", d.name(o.Receiver), p.Report.Mysqld)
		d.recheck(retryStep)
		return
	}
	// Who is behind would acknowledge too late, and catches up slower.
	c := p.Report.Replica
	acks := o.Acks && c != nil && c.IORunning && (c.AckWanted || c.Lag < time.Second)
	if !followsAt(p.Report, o, acks) {
		d.keep(Order{To: o.Receiver, Op: OpFollow, Ack: acks, Source: &Source{Host: o.Host, Port: o.Port, User: o.User, Password: o.Password}})
	}
	d.accountsHere(p)
	received := d.s.Received()
	below := &decider{s: &received, v: d.v, out: d.out}
	received.Ackers = below.soonAckers(p)
	for _, m := range d.s.DataMembers() {
		if m.ID != o.Receiver {
			below.replica(p, m)
		}
	}
	d.out = below.out
	d.handover()
}

// soonAckers are replicas of the receiver that will acknowledge once it is the primary. They
// are told so before, when nobody waits for it: then its first commit finds them attached.
func (d *decider) soonAckers(p *NodeView) []Acker {
	var out []Acker
	for _, m := range d.s.DataMembers() {
		n := d.v.Node(m.ID)
		_, leased := d.s.Rebuild(m.ID)
		_, requested := d.s.RebuildRequest(m.ID)
		if m.ID == p.ID || m.aside() || leased || requested || !d.fresh(n) || n.Report.Mysqld != MysqldRunning || n.Report.noData() ||
			n.Report.ServerUUID == "" || n.Report.ServerUUID != m.ServerUUID || !slices.Contains(p.Report.Accounts, m.ReplicationUser()) {
			continue
		}
		c := n.Report.Replica
		if c != nil && c.SQLError == "" && c.IOError == "" && !d.worthlessAcks(m.ID) && d.errantOf(p, n.Report).IsEmpty() {
			out = append(out, Acker{Node: m.ID, ServerUUID: m.ServerUUID})
		}
	}
	return out
}

// PlanCutover makes the command that opens the cluster: floor is all that the source ever had.
func PlanCutover(s *State, v *View, to NodeID, floor gtid.Set) Command {
	with := s.Clone()
	with.Request = &Request{Kind: RequestCutover, Target: to}
	for _, m := range s.DataMembers() {
		if m.ID != to && !m.Follower {
			with.Request.Chain = append(with.Request.Chain, m.ID)
		}
	}
	d := &decider{s: &with, v: v}
	chain := slices.DeleteFunc(slices.Clone(with.Request.Chain), func(id NodeID) bool { return !d.isChained(id) })
	return Command{Kind: CmdCutover, Primary: to, Floor: floor, Request: &Request{Kind: RequestCutover, Target: to, Chain: chain}}
}

// HasMore gives a member that holds rows of the outside source beyond a set.
func HasMore(s *State, v *View, but NodeID, set gtid.Set) (Member, bool) {
	d := &decider{s: s, v: v}
	for _, m := range s.DataMembers() {
		if n := v.Node(m.ID); m.ID != but && !m.NoPromote && d.fresh(n) {
			if more := n.Report.Position().Minus(set); !more.Minus(d.ownOf(more)).IsEmpty() {
				return m, true
			}
		}
	}
	return Member{}, false
}

// receiver is who receives from the outside source: who does, as long as it lives, then the
// one that holds most.
func (d *decider) receiver() NodeID {
	now := d.s.Outside.Receiver
	fit := func(m Member) bool {
		n := d.v.Node(m.ID)
		_, leased := d.s.Rebuild(m.ID)
		return !m.aside() && !leased && d.fresh(n) && n.Report.Mysqld == MysqldRunning && !n.Report.Position().IsEmpty()
	}
	m, member := d.s.Member(now)
	n := d.v.Node(now)
	others := slices.DeleteFunc(d.s.DataMembers(), func(m Member) bool { return !fit(m) })
	if member && !m.aside() && (n.Age <= d.s.Policy.DeadAfter && (n.Report == nil || n.Report.Mysqld != MysqldDown && !d.hangs(n))) {
		// One whose data are not proven could not take over, nor one that hears nothing and has
		// less than another.
		proven := func(o Member) bool { return m.NoPromote && !o.NoPromote }
		more := func(o Member) bool {
			r := n.Report
			return r != nil && r.Mysqld == MysqldRunning && r.Replica != nil && !r.Replica.IORunning && r.Replica.IOError != "" &&
				!d.v.Node(o.ID).Report.Position().Minus(d.ownOf(d.v.Node(o.ID).Report.Position())).Minus(r.Position()).IsEmpty()
		}
		others = slices.DeleteFunc(others, func(o Member) bool { return !proven(o) && (!more(o) || o.NoPromote) })
		if len(others) == 0 {
			return now
		}
	}
	if len(others) == 0 {
		if now == "" {
			return d.s.Founder
		}
		return now
	}
	return slices.MinFunc(others, func(a, b Member) int {
		return cmp.Or(
			trueFirst(!a.NoPromote, !b.NoPromote),
			cmp.Compare(d.v.Node(b.ID).Report.Position().Count(), d.v.Node(a.ID).Report.Position().Count()),
			strings.Compare(a.Name, b.Name))
	}).ID
}

// followsAt says that a read-only server replicates from there. A receiver that tries to
// connect does.
func followsAt(r *Report, o Outside, acks bool) bool {
	c := r.Replica
	return r.SuperReadOnly && c != nil && c.SourceHost == o.Host && c.SourcePort == o.Port && c.IOWanted && c.SQLRunning && c.AckWanted == acks
}

// accountsHere keeps the accounts of the receiver's replicas on it, which its source does not
// have.
func (d *decider) accountsHere(p *NodeView) {
	if p.Report.Accounts == nil {
		return
	}
	var missing []Account
	for _, m := range d.s.DataMembers() {
		if m.ID != p.ID && !slices.Contains(p.Report.Accounts, m.ReplicationUser()) {
			missing = append(missing, Account{User: m.ReplicationUser(), Password: m.ReplicationPassword})
		}
	}
	if len(missing) > 0 {
		d.keep(Order{To: p.ID, Op: OpAccounts, Accounts: missing, Here: true})
	}
}

// spreadAccounts has the primary write the replicas' accounts into its binary log that others
// lack: while the cluster followed an outside source they were made on the receiver alone.
func (d *decider) spreadAccounts(p *NodeView) {
	if d.s.Former == nil || len(d.attached()) < d.s.K {
		return
	}
	var lacking []Account
	for _, m := range d.s.DataMembers() {
		account := Account{User: m.ReplicationUser(), Password: m.ReplicationPassword}
		if slices.Contains(p.Report.Accounts, account.User) && slices.ContainsFunc(d.s.DataMembers(), func(o Member) bool {
			n := d.v.Node(o.ID)
			return o.ID != p.ID && d.fresh(n) && n.Report.Mysqld == MysqldRunning && n.Report.Accounts != nil && !slices.Contains(n.Report.Accounts, account.User) && d.follows(n.Report, n.Report.Replica != nil && n.Report.Replica.AckWanted)
		}) {
			lacking = append(lacking, account)
		}
	}
	if len(lacking) > 0 {
		d.keep(Order{To: p.ID, Op: OpAccounts, Accounts: lacking, Again: true})
	}
}

// ownOf is what of a set the members' own servers have written: the rest came from outside,
// and some may have more of it than the receiver.
func (d *decider) ownOf(set gtid.Set) gtid.Set {
	var own gtid.Set
	for _, m := range d.s.DataMembers() {
		own = own.Union(set.Only(m.ServerUUID))
	}
	return own
}
