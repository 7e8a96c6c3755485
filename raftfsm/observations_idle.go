package raftfsm

import (
	"reflect"
	"slices"
	"time"
)

// An idle node polls its mysqld and reports once a second instead of five times, because polls and reports
// are most of what an idle agent costs. Its answers to Raft heartbeats show in between that it is alive. When
// something looks wrong, the nodes that may know more are asked to report immediately.
const (
	// maxIdleInterval is the longest interval between two reports of an idle node.
	maxIdleInterval = time.Second
	// reportsPerLease is the minimum number of reports per lease period. Only a report renews the primary's
	// lease, and the time left after a report must be enough for a Raft election or a restart of the agent.
	reportsPerLease = 5
	// maxHeartbeatGap is the longest interval between Raft heartbeats if none is lost.
	maxHeartbeatGap = 300 * time.Millisecond
	// minAskInterval is the shortest time between a node's report and a request for the next one. It limits the
	// load, because each report triggers a decision.
	minAskInterval = 100 * time.Millisecond
	// maxSourceSilence is the longest that a replica normally receives nothing; its source sends 4 heartbeats a second.
	maxSourceSilence = 300 * time.Millisecond
)

// Alive records that a node's agent has answered a Raft heartbeat.
func (obs *Observations) Alive(id NodeID) {
	n := obs.node(id)
	n.paused = max(n.paused, obs.clock-n.lastSeen())
	n.heartbeatAt = obs.clock
}

// lastSeen returns when the node last showed a sign of life. Raft heartbeats count only for the length of an
// idle interval: an agent that answers them but has stopped reporting is unhealthy.
func (n *observedNode) lastSeen() time.Duration {
	return max(n.at, min(n.heartbeatAt, n.at+maxIdleInterval+maxHeartbeatGap))
}

// IdleInterval returns how long an idle node may wait before its next report. It is 0 while a change of primary is
// being prepared or made, because each step waits for a report.
func (obs *Observations) IdleInterval(s *State, id NodeID) time.Duration {
	if s.Phase != PhaseSettled || s.Request != nil || obs.clock-obs.node(id).heartbeatAt > maxHeartbeatGap {
		return 0
	}
	return min(maxIdleInterval, s.Policy.Lease/reportsPerLease)
}

// ChangedSince reports whether a report differs from the last one, or describes a condition that changes with time.
func (r *Report) ChangedSince(last *Report) bool {
	strained := r.HungFor > 0 || r.Slowdown > 0 || r.Stale || r.Waiting > 0
	timedProblem := slices.ContainsFunc(r.Problems, func(p Problem) bool { return p.For > 0 })
	if strained || timedProblem || r.Rebuild.inProgress() {
		return true
	}
	c := r.Replica
	replicates := c != nil && c.IORunning && c.SQLRunning && c.Silence <= maxSourceSilence
	if c != nil && (!replicates || !r.Executed.Contains(r.Received)) {
		return true
	}
	now, then := r.stableFields(), last.stableFields()
	return !reflect.DeepEqual(&now, &then)
}

// stableFields returns the report without the fields that differ in every report.
func (r *Report) stableFields() Report {
	same := *r
	same.Seq = 0
	same.DiskProbeAge = 0
	same.DiskSync = 0
	same.DiskSlowFor = 0
	if r.Replica != nil {
		c := *r.Replica
		c.Silence = 0
		same.Replica = &c
	}
	return same
}

// requestReports asks nodes to report immediately: those that a new coordinator has no report from, all idle
// nodes while the primary is silent, and the primary if it may have lost an acker.
func (d *decider) requestReports() {
	p := d.v.Node(d.s.Primary)
	silent := p.Report != nil && p.Age > d.lostAfter(p)/2
	ackerMissing := slices.ContainsFunc(d.s.Ackers, func(a Acker) bool {
		n := d.v.Node(a.Node)
		r := n.Report
		notReceiving := r != nil && (r.Mysqld != MysqldRunning || r.Replica == nil || !r.Replica.IORunning)
		return n.Age > minLostAfter || n.Detached > 0 || notReceiving
	})
	// A busy primary reports often, but its list of attached replicas may be a second old unless it is asked.
	justDetached := d.s.Phase != PhaseRevoke && d.fresh(p) && slices.ContainsFunc(d.s.Ackers, func(a Acker) bool {
		detached := d.v.Node(a.Node).Detached
		return detached > maxHeartbeatGap && detached < max(d.s.Policy.AckerGone, d.s.Policy.AcksShort)
	})
	if justDetached {
		d.recheck(minAskInterval)
	}
	for _, m := range d.s.Members {
		n := d.v.Node(m.ID)
		unknown := n.Report == nil && d.v.Leading < d.s.Policy.DeadAfter
		idle := n.ReportAge > maxHeartbeatGap && n.ReportAge < d.s.Policy.Lease
		mayHaveLostAcker := (idle && ackerMissing) || (justDetached && n.ReportAge >= minAskInterval)
		switch {
		case unknown, idle && silent, m.ID == d.s.Primary && mayHaveLostAcker:
			d.out.Ask = append(d.out.Ask, m.ID)
		}
	}
}
