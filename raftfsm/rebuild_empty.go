// This file decides whether an empty new member is cloned or replays the binary logs.

package raftfsm

import (
	"slices"

	"ha/internal/coded"
)

// logsAreComplete reports whether an empty member would get all data by replaying the primary's binary logs. If
// some data are in no binary log, the member would lack them although its GTID set equals the primary's.
func logsAreComplete(p *Report) bool {
	return !slices.ContainsFunc(p.Engines, func(e EngineReport) bool { return e.Engine == EngineReplay && e.Unavailable != "" }) &&
		!HasProblem(p, coded.CodeBinlogFilter)
}

// replayable reports whether an empty member can get all data by replicating from the primary's first binary log.
func (d *judge) replayable(p *Report) bool { return d.s.Break == nil && logsAreComplete(p) }

// primaryHasTables reports whether the primary may have rows that were written with sql_log_bin=0, and that nothing has
// noticed. An empty member then gets a copy if possible, and is otherwise compared once it has replayed the logs.
func (d *facts) primaryHasTables() bool {
	p := d.v.Node(d.s.Primary).Report
	return p != nil && p.HasTables
}

// beganReplay reports whether an earlier order has let a member receive transactions, and so has decided whether it is
// compared. A delayed replica still looks empty then.
func (d *facts) beganReplay(n *NodeView) bool {
	m, _ := d.s.Member(n.ID)
	r := n.Report
	ownAccount := r.Replica != nil && r.Replica.User == m.ReplicationUser()
	return ownAccount && !r.Received.IsEmpty()
}

// mustNotReplay reports whether a member is empty and would not get all data by replicating. Such a member is
// cloned later instead. Before the cluster's first commit it is not known whether the primary's binary logs hold
// all data, so the result is then true for every empty member.
func (d *judge) mustNotReplay(p, n *NodeView) bool {
	if n.Report == nil || !n.Report.noData() {
		return false
	}
	return p.Report == nil || p.Report.ClusterOnDisk == "" || !d.replayable(p.Report)
}

// noData reports whether the server has no user schemas and has never replicated from this cluster.
func (r *Report) noData() bool { return r.Blank && r.ClusterOnDisk == "" }

// NotProvisioned explains why an empty member stays empty: the primary's logs lack some data, and the primary
// cannot be cloned. Refusal.Code identifies the reason. A zero Refusal means that the member already has data,
// or will receive its data.
func NotProvisioned(s *State, v *View, id NodeID) Refusal {
	d := newDecider(s, v)
	m, _ := s.Member(id)
	p, n := v.Node(s.Primary), v.Node(id)
	switch {
	case s.Phase != PhaseSettled || id == s.Primary || s.RebuildRequested(id) || s.Rebuilding(id):
		return Refusal{}
	case !d.running(p) || !d.running(n) || !d.rebuilds.isEmpty(p, n, m):
		return Refusal{}
	case d.replayable(p.Report) && p.Report.Purged.IsEmpty():
		return Refusal{}
	}
	cands, _ := d.rebuilds.autoDonors(m)
	if slices.ContainsFunc(cands, func(c donor) bool { return c.refusal.Code == "" || c.refusal.Code == coded.CodeDonorBusy }) {
		return Refusal{}
	}
	for _, c := range cands {
		switch {
		case c.m.ID != s.Primary:
		case c.refusal.Code == coded.CodeNotCloned: // the status gives its own advice
			return checkCloneComplete(c.m, p.Report)
		default:
			return Refusal{Code: c.refusal.Code, Text: c.refusal.Text}
		}
	}
	return Refusal{}
}

// minCloneSize is the size of the primary's data above which an empty member is cloned, because replaying all
// binary logs would take longer. A newly initialized server has 70 MB.
const minCloneSize = 128 << 20

// isEmpty reports whether a running member has no data to lose and acknowledges nothing.
func (d rebuildPlanner) isEmpty(p, n *NodeView, m Member) bool {
	r := n.Report
	switch {
	case d.s.IsAcker(m.ID) || !r.noData():
		return false
	case r.Position().IsEmpty():
		return true
	}
	// Even an empty member may have GTIDs of its own, from statements that changed no rows.
	return !d.replayable(p.Report) && d.errantOf(p, r).IsEmpty() && d.notAtPrimary(p, r.Received).IsEmpty()
}

// provision clones the data onto an empty member. It returns true if the caller must send the member no other
// orders. It returns false if the member should replay the binary logs instead: the logs are not known to lack
// anything, and the cluster is new, commits wait for the member, or there is no donor.
func (d rebuildPlanner) provision(p, n *NodeView, m Member) bool {
	mustClone := !d.replayable(p.Report)
	if !d.isEmpty(p, n, m) {
		return false
	}
	// A commit that waits for this member's acknowledgement can block the copy.
	commitsWait := !m.Follower && d.s.Policy.Availability == Strict && len(d.acknowledging()) < d.s.K
	prefersClone := d.primaryHasTables() && !commitsWait || p.Report.DataSize >= minCloneSize || p.Report.TableOptions
	if !mustClone && (!prefersClone || m.RebuildsFailed >= maxRebuildAttempts) {
		return false
	}
	if d.s.RebuildRequested(m.ID) { // an operator has chosen the donor, and the request may have to wait
		return mustClone
	}
	cands, copying := d.autoDonors(m)
	wait, paused := d.backoff(m)
	fit := len(cands) > 0 && cands[0].refusal.Code == ""
	busy := slices.ContainsFunc(cands, func(c donor) bool { return c.refusal.Code == coded.CodeDonorBusy })
	switch {
	case wait > 0 && mustClone:
		d.explainFor(m.ID, "is empty and must be cloned, because some data are in no binary log: %s", paused)
	case wait > 0:
		d.explainFor(m.ID, "is empty: %s", paused)
	case !fit && !busy && !mustClone:
		return false
	case !fit && !busy:
		d.explainFor(m.ID, "is empty and cannot be cloned: %s", noDonorRefusal(cands).Text)
	case d.isCopySource(m.ID): // a backup or rebuild that began before the member was wiped is still running
		d.explainFor(m.ID, "is empty, but is still the source of a running rebuild or backup")
	case busy && (!fit || cands[0].m.ID == d.s.Primary), len(d.s.Rebuilds) >= d.s.Policy.rebuildCap():
		d.explainFor(m.ID, "is empty and is waiting for a donor to clone from")
	case !d.cannotAcknowledge(m.ID): // the member gets a replication account only after it has stopped acknowledging
		d.explainFor(m.ID, "is empty and must first stop acknowledging commits before it is cloned")
		d.ensure(Order{To: m.ID, Op: OpExclude})
	case !slices.Contains(p.Report.Accounts, m.ReplicationUser()):
		d.explainFor(m.ID, "is empty and is waiting for its replication account")
	default:
		d.commit(Command{Kind: CmdRebuild, Rebuild: &Rebuild{Recipient: m.ID, Donor: cands[0].m.ID, Why: "it is empty", Copying: copying}})
	}
	return true
}
