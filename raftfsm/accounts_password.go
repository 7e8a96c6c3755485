// This file repairs the empty replication password that release 0.3.0 left to a member that had joined as a witness
// without a log.

package raftfsm

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
)

// lacksPassword reports whether a member has no replication password, and one can be derived for it.
func (d accountPlanner) lacksPassword(m Member) bool {
	return m.ReplicationPassword == "" && d.s.AgentPassword != ""
}

// supplyPassword gives a password to one member that needs or has an account. The account is changed before the
// record, and every coordinator derives the same password, so an interrupted repair is repeated.
func (d accountPlanner) supplyPassword(p *NodeView) {
	m, found := find(d.s.Members, func(m Member) bool {
		if !d.lacksPassword(m) {
			return false
		}
		user := m.ReplicationUser()
		return m.HoldsLog() || slices.Contains(p.Report.Accounts, user) || slices.Contains(p.Report.Locked, user)
	})
	if !found {
		return
	}
	sum := sha256.Sum256([]byte(m.ReplicationUser() + " " + d.s.AgentPassword))
	m.ReplicationPassword = hex.EncodeToString(sum[:16]) // MySQL allows a replica 32 characters
	if okAnswer(d.send(Order{To: d.s.Primary, Op: OpAccounts, Accounts: []Account{m.account()}})) != nil {
		d.commit(Command{Kind: CmdMember, Member: &m})
	}
}

// needsPassword reports whether a replica's login is denied, and this coordinator has not given it its password.
func (d *facts) needsPassword(m Member, c *ReplicaReport) bool {
	if c.IORunning || c.ioClass() != ClassLoginDenied {
		return false
	}
	last := d.v.Node(m.ID).lastOrder(OpFollow)
	return okAnswer(last) == nil || last.Order.Source == nil || last.Order.Source.Password != m.ReplicationPassword
}
