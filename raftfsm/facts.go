// This file has the basic tests on reports, such as whether a node is alive, hung or replicating correctly.

package raftfsm

import (
	"slices"
	"strings"
	"time"

	"ha/internal/coded"
)

// facts answers questions about the state and the nodes' reports without changing them. It also records how
// soon an answer may change through a timeout, so that the coordinator knows when to decide again.
type facts struct {
	s         *State
	v         *View
	recheckIn time.Duration // becomes Decision.Recheck
}

func (d *facts) name(id NodeID) string { return d.s.Name(id) }

func (d *facts) recheck(after time.Duration) {
	if after > 0 && (d.recheckIn == 0 || after < d.recheckIn) {
		d.recheckIn = after
	}
}

// fresh reports whether the node has been seen recently and may be given orders.
func (d *facts) fresh(n *NodeView) bool {
	if !n.Live(d.s) || d.s.HandsOff(n.ID) {
		return false
	}
	return n.ID != d.s.Primary || !d.primaryLost(n)
}

// running reports whether a node has been seen recently, may be given orders, and has a mysqld that responds.
func (d *facts) running(n *NodeView) bool { return d.fresh(n) && n.Report.Mysqld == MysqldRunning }

// hangs reports whether a node's mysqld has been unresponsive for too long.
func (d *facts) hangs(n *NodeView) bool {
	return n.Report.Mysqld == MysqldHung && n.Report.HungFor >= d.hungAfter(n.ID)
}

// target returns the member that was requested as the next primary.
func (d *facts) target() NodeID {
	if d.s.Request == nil {
		return ""
	}
	return d.s.Request.Target
}

// inChain reports whether a member replicates from the target of a switchover, or has been ordered to do so.
func (d *facts) inChain(id NodeID) bool {
	return d.s.Request != nil && slices.Contains(d.s.Request.Chain, id)
}

// isChained reports whether the latest reports show a member connected to the target of a switchover and
// acknowledging to it.
func (d *facts) isChained(id NodeID) bool {
	n, t := d.v.Node(id), d.v.Node(d.target())
	if !d.inChain(id) || !d.fresh(n) || !d.fresh(t) || n.Report.Replica == nil {
		return false
	}
	c := n.Report.Replica
	return c.IORunning && c.Ack && c.SourceUUID == t.Report.ServerUUID && slices.Contains(t.Report.Attached, n.Report.ServerUUID)
}

// follows reports whether a read-only server replicates from the primary, with semi-sync on exactly if acker is
// true. An IO thread that is still connecting counts as replicating.
func (d *facts) follows(r *Report, acker bool) bool {
	p, _ := d.s.Member(d.s.Primary)
	m, _ := d.s.Member(r.Node)
	c := r.Replica
	if !r.SuperReadOnly || c == nil {
		return false
	}
	atPrimary := c.SourceHost == p.MySQLHost && c.SourcePort == p.MySQLPort
	ownAccount := c.User == "" || c.User == m.ReplicationUser()
	runs := c.IOWanted && c.SQLRunning && c.AckWanted == acker
	otherServer := c.IORunning && c.SourceUUID != d.s.PrimaryUUID
	return atPrimary && ownAccount && !d.needsPassword(m, c) && runs && !otherServer
}

// replicatesFromPrimary reports whether a replica receives and applies the primary's transactions, or is about to again.
func (d *facts) replicatesFromPrimary(n *NodeView) bool {
	c := n.Report.Replica
	if c == nil || !c.SQLRunning {
		return false
	}
	receives := c.IORunning && c.SourceUUID == d.s.PrimaryUUID
	return receives || d.reconnecting(n)
}

// reconnecting reports whether a replica's IO thread is between two connections to the primary. The thread
// restarts whenever the replica is told to start or stop acknowledging.
func (d *facts) reconnecting(n *NodeView) bool {
	p, _ := d.s.Member(d.s.Primary)
	c, order := n.Report.Replica, n.lastOrder(OpFollow)
	atPrimary := c.SourceHost == p.MySQLHost && c.SourcePort == p.MySQLPort
	justOrdered := order != nil && (order.InFlight || order.Age < time.Second)
	return atPrimary && !c.IORunning && c.IOError == "" && (c.IOWanted || justOrdered)
}

func (d *facts) isDonor(id NodeID) bool {
	return slices.ContainsFunc(d.s.Rebuilds, func(r Rebuild) bool { return r.Donor == id })
}

// isCopySource reports whether a member's data are being read for a rebuild or a backup. A server can take part
// in only one rebuild or backup at a time.
func (d *facts) isCopySource(id NodeID) bool {
	r := d.v.Node(id).Report
	return d.isDonor(id) || r != nil && r.BackupRunning
}

func reportsUnacked(r *Report) bool { return HasProblem(r, coded.CodeLetGo) }

// FirstDifference precedes what a comparison has found in the text of the problem HA-UNVERIFIED.
const FirstDifference = "first difference: "

// ReportsDifference reports whether a node says that a comparison has found its rows to differ from the primary's.
func ReportsDifference(r *Report) bool {
	return r != nil && slices.ContainsFunc(r.Problems, func(p Problem) bool {
		return p.Code == coded.CodeUnverified && strings.Contains(p.Text, FirstDifference)
	})
}

// HasProblem reports whether a node's report contains a problem with the given code.
func HasProblem(r *Report, code string) bool {
	return r != nil && slices.ContainsFunc(r.Problems, func(p Problem) bool { return p.Code == code })
}
