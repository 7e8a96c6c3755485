package raftfsm

import (
	"slices"
	"time"
)

// unlockAgain is how long a replica that has executed an unlocking has to tell of it.
const unlockAgain = 3 * time.Second

// unlockAll has locks taken off that outlived the reign they were made in. OpLockOut
// locks an account on the primary of its day alone; as a replica that server cannot
// unlock it, and the node would be kept out by it as the next primary, or as the target
// of a switchover, or as a donor. The present primary does it through its binary log.
func (d *decider) unlockAll(p *NodeView) {
	if p.Report == nil || p.Report.Locked == nil {
		return // not looked at, or by an older agent, which does not know the order
	}
	if !slices.ContainsFunc(d.v.Nodes, func(n NodeView) bool { return n.ID != d.s.Primary && n.Report != nil && len(n.Report.Locked) > 0 }) {
		return
	}
	var locked []Account
	for _, m := range d.s.LogMembers() {
		user := m.ReplicationUser()
		if _, acker := d.s.Acker(m.ID); !acker && m.ID != d.s.Primary && !d.harmless(m.ID) || slices.Contains(p.Report.Locked, user) {
			continue // it is to stay out, or is let in here first
		}
		if slices.ContainsFunc(d.s.DataMembers(), func(o Member) bool { return o.ID != d.s.Primary && d.keepsOut(p, o.ID, user) }) {
			locked = append(locked, Account{User: user, Password: m.ReplicationPassword})
		}
	}
	if len(locked) > 0 {
		d.keep(Order{To: d.s.Primary, Op: OpAccounts, Accounts: locked, Everywhere: true})
	}
}

// keepsOut says that an account is locked on a replica, and not merely until that has
// executed what the primary was told, or has told of it.
func (d *decider) keepsOut(p *NodeView, id NodeID, user string) bool {
	n := d.v.Node(id)
	if !d.fresh(n) || n.Report.Mysqld != MysqldRunning || !slices.Contains(n.Report.Locked, user) {
		return false
	}
	if c := n.Report.Replica; c == nil || !c.IORunning || !c.SQLRunning || c.SourceUUID != d.s.PrimaryUUID {
		return false // it would not hear of it
	}
	last := p.last(OpAccounts)
	if a := carriedOut(last); a != nil && last.Order.Everywhere && (!n.Report.Executed.Contains(a.Executed) || last.Age < unlockAgain) {
		d.recheck(time.Second)
		return false
	}
	return true
}
