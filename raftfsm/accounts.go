package raftfsm

import (
	"slices"
	"time"
)

// accountPlanner creates and unlocks the replication accounts.
type accountPlanner struct {
	*planner
}

// account returns the member's replication account.
func (m Member) account() Account {
	return Account{User: m.ReplicationUser(), Password: m.ReplicationPassword}
}

// loginRetryPeriod is how long an IO thread gets to log in again after its account was repaired.
const loginRetryPeriod = 3 * time.Second

// reconcile has the primary create or repair the replication accounts of the members that may connect to it:
// the ackers, and the members that are known to have semi-sync turned off.
func (d accountPlanner) reconcile(p *NodeView) {
	if p.Report == nil || p.Report.Accounts == nil {
		return
	}
	var ackers, others []Account
	denied := map[string]bool{} // the account exists, but with a different password
	last := p.lastOrder(OpAccounts)
	repaired := okAnswer(last) != nil && last.Age < loginRetryPeriod
	missing := func(as []Account) bool {
		return slices.ContainsFunc(as, func(a Account) bool { return !slices.Contains(p.Report.Accounts, a.User) || denied[a.User] })
	}
	for _, m := range d.s.LogMembers() {
		acker := d.s.IsAcker(m.ID)
		account := m.account()
		n := d.v.Node(m.ID)
		if d.fresh(n) && n.Report.Replica != nil {
			r := n.Report.Replica
			denied[account.User] = !repaired && r.IOWanted && !r.IORunning && r.ioClass() == ClassLoginDenied
		}
		if m.ID != d.s.Primary && d.fresh(n) && d.ackOrderPending(n) && d.follows(n.Report, false) {
			d.ensure(Order{To: m.ID, Op: OpExclude}) // the replica is configured correctly; the order only gives its agent a newer token
		}
		if !acker && m.ID != d.s.Primary && d.fresh(n) && d.mayAckWithoutMysqld(n) {
			d.ensure(Order{To: m.ID, Op: OpExclude})
		}
		switch {
		case d.lacksPassword(m):
		case acker:
			ackers = append(ackers, account)
		case m.ID == d.s.Primary || d.cannotAcknowledge(m.ID):
			others = append(others, account)
		}
	}
	locked := slices.DeleteFunc(slices.Clone(others), func(a Account) bool { return !slices.Contains(p.Report.Locked, a.User) })
	switch {
	case missing(ackers): // create the ackers' accounts first, because creating an account is a commit that waits for an acker
		d.ensure(Order{To: d.s.Primary, Op: OpAccounts, Accounts: ackers})
	case d.waitsInVain() && len(locked) > 0: // one of them may be needed as an acker
		d.ensure(Order{To: d.s.Primary, Op: OpAccounts, Accounts: locked})
	case missing(others) && d.s.Phase == PhaseSettled:
		d.ensure(Order{To: d.s.Primary, Op: OpAccounts, Accounts: append(ackers, others...)})
	case d.s.Phase == PhaseSettled:
		d.supplyPassword(p)
	}
}

// unlockReportDelay is how long a replica may take to report an unlock that it has executed.
const unlockReportDelay = 3 * time.Second

// unlockOnReplicas unlocks replication accounts that are still locked on a replica. OpLockOut locks an account
// only on the primary. If that server later becomes a replica, it cannot remove the lock, and would reject the
// account when it next serves as a primary, a switchover target or a donor. The current primary therefore
// unlocks the account with a statement that replicates.
func (d accountPlanner) unlockOnReplicas(p *NodeView) {
	if p.Report == nil || p.Report.Locked == nil {
		return // the primary's agent has not listed the locked accounts yet, or is too old to do so
	}
	replicaHasLocks := func(n NodeView) bool { return n.ID != d.s.Primary && n.Report != nil && len(n.Report.Locked) > 0 }
	if !slices.ContainsFunc(d.v.Nodes, replicaHasLocks) {
		return
	}
	var locked []Account
	for _, m := range d.s.LogMembers() {
		user := m.ReplicationUser()
		staysLocked := !d.s.IsAcker(m.ID) && m.ID != d.s.Primary && !d.cannotAcknowledge(m.ID)
		if staysLocked || slices.Contains(p.Report.Locked, user) {
			continue // the account must stay locked, or has to be unlocked on the primary first
		}
		if slices.ContainsFunc(d.s.DataMembers(), func(o Member) bool { return o.ID != d.s.Primary && d.lockedOn(p, o.ID, user) }) {
			locked = append(locked, m.account())
		}
	}
	if len(locked) > 0 {
		d.ensure(Order{To: d.s.Primary, Op: OpAccounts, Accounts: locked, Everywhere: true})
	}
}

// lockedOn reports whether an account is locked on a replica. It is false while the replica has yet to apply
// or report an unlock that the primary has already executed.
func (d accountPlanner) lockedOn(p *NodeView, id NodeID, user string) bool {
	n := d.v.Node(id)
	if !d.running(n) || !slices.Contains(n.Report.Locked, user) {
		return false
	}
	if c := n.Report.Replica; c == nil || !c.IORunning || !c.SQLRunning || c.SourceUUID != d.s.PrimaryUUID {
		return false // the replica would not receive the unlock
	}
	last := p.lastOrder(OpAccounts)
	a := okAnswer(last)
	unlockedEverywhere := a != nil && last.Order.Everywhere
	if unlockedEverywhere && (!n.Report.Executed.Contains(a.Executed) || last.Age < unlockReportDelay) {
		d.recheck(time.Second)
		return false
	}
	return true
}

// createOnReceiver creates the other members' replication accounts on the member that replicates from the
// external source (the receiver). The accounts do not exist on the external source.
func (d accountPlanner) createOnReceiver(p *NodeView) {
	if p.Report.Accounts == nil {
		return
	}
	var missing []Account
	for _, m := range d.s.DataMembers() {
		if m.ID != p.ID && !slices.Contains(p.Report.Accounts, m.ReplicationUser()) {
			missing = append(missing, m.account())
		}
	}
	if len(missing) > 0 {
		d.ensure(Order{To: p.ID, Op: OpAccounts, Accounts: missing, Here: true})
	}
}

// replicateMissing has the primary write replication accounts to its binary log, so that they reach the members
// that lack them. This is needed after a cutover, because createOnReceiver created them on one member only.
func (d accountPlanner) replicateMissing(p *NodeView) {
	if d.s.FormerExternal == nil || len(d.attached()) < d.s.K {
		return
	}
	var lacking []Account
	for _, m := range d.s.DataMembers() {
		account := m.account()
		if slices.Contains(p.Report.Accounts, account.User) && slices.ContainsFunc(d.s.DataMembers(), func(o Member) bool {
			n := d.v.Node(o.ID)
			if o.ID == p.ID || !d.running(n) {
				return false
			}
			lacksAccount := n.Report.Accounts != nil && !slices.Contains(n.Report.Accounts, account.User)
			acknowledges := n.Report.Replica != nil && n.Report.Replica.AckWanted
			return lacksAccount && d.follows(n.Report, acknowledges)
		}) {
			lacking = append(lacking, account)
		}
	}
	if len(lacking) > 0 {
		d.ensure(Order{To: p.ID, Op: OpAccounts, Accounts: lacking, Again: true})
	}
}
