package raftfsm

import (
	"slices"

	"ha/internal/coded"
)

// A witness that keeps the log has no mysqld. Its agent receives the primary's binary log, makes it durable
// and acknowledges it, so it counts in the ack set like a replica (R1 to R6). It can never be the primary. If
// only the witness has the last acknowledged rows, the next primary fetches them before it becomes writable.
//
// A witness reports the transactions in its log as both received and executed. When it is sealed or pointed at a
// new primary, it sets aside the old primary's transactions that the new primary lacks.

// LogMembers returns the members that receive the binary log: those with a mysqld, and witnesses that keep
// the log.
func (s *State) LogMembers() []Member {
	out := make([]Member, 0, len(s.Members))
	for _, m := range s.Members {
		if m.HoldsLog() {
			out = append(out, m)
		}
	}
	return out
}

// HoldsLog reports whether the member receives the binary log, and so may acknowledge it.
func (m Member) HoldsLog() bool { return !m.Witness || m.KeepsLog }

// skipsWaitingCommits reports whether a witness's log may begin after commits that still wait. A new log can begin at the
// primary's executed set, which with EarlyGTIDs includes them. The witness's first acknowledgement would complete those
// commits too, although they are only on the primary's disk.
func (d *facts) skipsWaitingCommits(p *NodeView, m Member) bool {
	r := d.v.Node(m.ID).Report
	if !m.Witness || r == nil || !d.s.Flavor.EarlyGTIDs || d.s.K <= 0 {
		return false
	}
	if d.s.Floor.Contains(r.Purged) {
		return false
	}
	return p.Report == nil || !d.committed(p).Union(d.s.Checkpoint(p.ID)).Contains(r.Purged)
}

// coversNewLog reports whether n is the primary and has committed all that precedes a witness's log, which its checkpoint
// does not show yet. That must be recorded at once, because the reports prove it only while another acker lives.
func (d *facts) coversNewLog(n *NodeView) bool {
	return n.ID == d.s.Primary && d.s.Flavor.EarlyGTIDs && slices.ContainsFunc(d.s.Members, func(m Member) bool {
		r := d.v.Node(m.ID).Report
		return m.Witness && r != nil && !d.s.Checkpoint(n.ID).Contains(r.Purged) && d.committed(n).Contains(r.Purged)
	})
}

// reconcileWitness makes a witness receive the primary's binary log. If the witness has stored transactions that
// the primary lacks, it is ordered to discard its log and start a new one.
func (d replicationPlanner) reconcileWitness(m Member) {
	n := d.v.Node(m.ID)
	if !d.running(n) {
		return
	}
	a, acker := d.s.Acker(m.ID)
	acker = acker && a.ServerUUID == n.Report.ServerUUID
	diverged := !acker && d.s.Phase == PhaseSettled && d.needsRebuild(d.v.Node(d.s.Primary), n)
	full := !acker && HasProblem(n.Report, coded.CodeWitnessFull) // a witness with a full log starts a new one when it reconnects
	// A promotion may put a witness into the ack set without knowing where its log begins.
	acker = acker && (d.follows(n.Report, true) || !d.skipsWaitingCommits(d.v.Node(d.s.Primary), m))
	if d.follows(n.Report, acker) && !diverged && !full {
		return
	}
	o := Order{To: m.ID, Op: OpFollow, Source: d.primarySource(m), Keep: d.s.Floor, Discard: diverged}
	if acker {
		o.Ack = true
		o.UUID = a.ServerUUID
	}
	d.ensure(o)
}
