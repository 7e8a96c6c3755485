package raftfsm

import (
	"time"

	"ha/mysqlctl/gtid"
)

// membershipPlanner updates the members' records, removes members, raises the feature level and transfers the
// Raft leadership.
type membershipPlanner struct {
	*planner
}

// checkpointInterval is the minimum time between two checkpoints of a member's executed GTID set.
const checkpointInterval = 5 * time.Second

// MayAcknowledgeText explains why a leaving member is kept, unless an operator declares that its host is gone.
const MayAcknowledgeText = "cannot be removed yet, because its server may still acknowledge commits: start its agent"

// removeLeaving removes a leaving member once nothing depends on it. A member that may still acknowledge is
// kept, because a later primary could accept its acknowledgements without the cluster knowing.
func (d membershipPlanner) removeLeaving() bool {
	for _, m := range d.s.Members {
		if !m.Leaving || d.s.IsAcker(m.ID) || m.ID == d.s.Primary {
			continue
		}
		if m.HoldsLog() && !d.cannotAcknowledge(m.ID) {
			d.explainFor(m.ID, MayAcknowledgeText)
			continue
		}
		d.commit(Command{Kind: CmdRemoveMember, Node: m.ID})
		return true
	}
	return false
}

// recordUUIDs records the server_uuid that a member reports, if it has changed.
func (d membershipPlanner) recordUUIDs() bool {
	for _, m := range d.s.LogMembers() {
		r := d.v.Node(m.ID).Report
		if r == nil || r.ServerUUID == "" || r.ServerUUID == m.ServerUUID || r.Mysqld != MysqldRunning || d.clonedIdentity(m.ID) != "" {
			continue
		}
		if d.s.IsAcker(m.ID) {
			continue // an acker must leave the ack set first, which it will because its old server_uuid is no longer connected
		}
		m.ServerUUID = r.ServerUUID
		d.commit(Command{Kind: CmdMember, Member: &m})
		return true
	}
	return false
}

// recordCheckpoints periodically records the members' progress. It commits only the new part of each set,
// because sets can reach 100 kB and Raft retains thousands of commands.
func (d membershipPlanner) recordCheckpoints() bool {
	var ps []Checkpoint
	for _, m := range d.s.DataMembers() {
		n := d.v.Node(m.ID)
		if !d.running(n) || n.CheckpointAge < checkpointInterval && !d.coversNewLog(n) {
			continue
		}
		if d.s.Rebuilding(m.ID) {
			continue
		}
		if more := d.committed(n).Minus(d.removable(n)).Minus(d.s.Checkpoint(m.ID)); !more.IsEmpty() {
			ps = append(ps, Checkpoint{Node: m.ID, Set: more})
		}
	}
	if len(ps) == 0 {
		return false
	}
	d.commit(Command{Kind: CmdCheckpoint, Checkpoints: ps})
	return true
}

// committed returns the transactions that a member has executed, except commits that may still be waiting for an
// acknowledgement. A failover or a power failure can take those back, so they belong in no checkpoint.
func (d *facts) committed(n *NodeView) gtid.Set {
	asynchronous := !n.Report.SourceOn && d.s.K == 0
	if !d.s.Flavor.EarlyGTIDs || n.ID != d.s.Primary || asynchronous {
		return n.Report.Executed
	}
	received := d.s.Floor
	for _, a := range d.s.Ackers {
		if r := d.v.Node(a.Node).Report; r != nil && r.ServerUUID == a.ServerUUID && r.Replica != nil && r.Replica.Ack {
			received = received.Union(r.Position())
		}
	}
	return n.Report.Executed.Intersect(received)
}

// transferLeadership moves the coordinator away from the primary's host, so that losing that host needs no
// election.
func (d membershipPlanner) transferLeadership() {
	if d.v.Self != d.s.Primary || len(d.out.Do) > 0 || d.v.Leading < 2*time.Second || d.v.PhaseAge < 2*time.Second {
		return
	}
	for _, m := range d.s.Members {
		n := d.v.Node(m.ID)
		if m.ID == d.v.Self || !n.Voter || !d.fresh(n) {
			continue
		}
		if own := d.v.Node(d.v.Self).Report; own != nil && n.Report.LastIndex+maxRaftLag >= own.LastIndex {
			d.out.Handover = m.ID
			return
		}
	}
}

// maxRaftLag is how many log entries a Raft follower may lack and still count as caught up.
const maxRaftLag = 10
