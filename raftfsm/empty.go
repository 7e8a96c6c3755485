package raftfsm

import (
	"slices"

	"ha/coded"
)

// replays says that an empty member gets all that there is by replaying the binary logs
// of the primary. What is in no log it would never have, and nobody would notice: the
// GTIDs are the same.
func replays(p *Report) bool {
	return !slices.ContainsFunc(p.Engines, func(e EngineReport) bool { return e.Engine == EngineReplay && e.No != "" }) &&
		!slices.ContainsFunc(p.Problems, func(p Problem) bool { return p.Code == coded.CodeBinlogFilter })
}

// replayable says that the primary's binary logs hold all data, and have had no break.
func (d *decider) replayable(p *Report) bool { return d.s.Break == nil && replays(p) }

// mustNotReplay says that a member has no data yet, and would not get all by replicating. It
// gets a copy, once there is a settled primary and the member is no acker. What a primary's
// logs hold is known only when its data are the cluster's, from its first barrier on.
func (d *decider) mustNotReplay(p, n *NodeView) bool {
	return n.Report != nil && n.Report.noData() && (p.Report == nil || p.Report.ClusterOnDisk == "" || !d.replayable(p.Report))
}

// noData says that there are no schemas. (Agents of level 1 say Blank as it was when mysqld
// was started.)
func (r *Report) noData() bool { return r.Blank && r.ClusterOnDisk == "" }

// passOverEmpty keeps members without data from succeeding a primary that died before its
// first barrier: with no GTID yet they have the same set as it, though it may have been
// founded on data. Only an operator who names the successor may give those data up. A member
// whose mysqld does not run may be empty: its agent may not have looked inside yet.
func (d *decider) passOverEmpty() {
	p := d.v.Node(d.s.Primary).Report
	if d.s.Primary == "" || !d.s.Floor.IsEmpty() || p != nil && (p.noData() || p.ClusterOnDisk != "" && replays(p)) {
		return
	}
	d.s.Members = slices.Clone(d.s.Members)
	for i, m := range d.s.Members {
		if r := d.v.Node(m.ID).Report; m.ID != d.target() && (r == nil || r.noData() || r.Mysqld != MysqldRunning) {
			d.s.Members[i].NoPromote = true
		}
	}
}

// NotFilled says for people why a member that has nothing stays so: the primary's logs would
// not give it all, and no copy can be made of the primary. The code is that of the reason. The
// zero value: it has something, or will have.
func NotFilled(s *State, v *View, id NodeID) Refusal {
	d := &decider{s: s, v: v}
	m, _ := s.Member(id)
	p, n := v.Node(s.Primary), v.Node(id)
	_, requested := s.RebuildRequest(id)
	_, leased := s.Rebuild(id)
	switch {
	case s.Phase != PhaseSettled || id == s.Primary || requested || leased:
		return Refusal{}
	case !d.fresh(p) || p.Report.Mysqld != MysqldRunning || !d.fresh(n) || n.Report.Mysqld != MysqldRunning || !d.hasNothing(p, n, m):
		return Refusal{}
	case d.replayable(p.Report) && p.Report.Purged.IsEmpty():
		return Refusal{}
	}
	cands, _ := d.unaskedDonors(m)
	if slices.ContainsFunc(cands, func(c donor) bool { return c.no.Code == "" || c.no.Code == coded.CodeDonorBusy }) {
		return Refusal{}
	}
	for _, c := range cands {
		switch {
		case c.m.ID != s.Primary:
		case c.no.Code == coded.CodeNotCloned: // the status gives its own advice
			return leavesBehind(c.m, p.Report)
		default:
			return Refusal{Code: c.no.Code, Text: c.no.Text}
		}
	}
	return Refusal{}
}

// fillFrom is how much data the primary has from which on an empty member is filled by
// a copy: to replay all that was ever written takes longer. A new server has 70 MB.
const fillFrom = 128 << 20

// hasNothing says that there is nothing to lose in a member that runs, and nothing that it
// could acknowledge.
func (d *decider) hasNothing(p, n *NodeView, m Member) bool {
	_, acker := d.s.Acker(m.ID)
	r := n.Report
	switch {
	case acker || !r.noData():
		return false
	case r.Position().IsEmpty():
		return true
	}
	// One that does not replicate may have logged statements that change no row.
	return !d.replayable(p.Report) && d.errantOf(p, r).IsEmpty() && d.notAtPrimary(p, r.Received).IsEmpty()
}

// fill gives a member that has nothing a copy of what the others have. It says whether
// the node is to be left alone otherwise: not where it replicates from the first binary
// log as well, and there is little to copy, or nobody who can be copied from.
func (d *decider) fill(p, n *NodeView, m Member) bool {
	copied := !d.replayable(p.Report)
	if !d.hasNothing(p, n, m) {
		return false
	}
	if !copied && (p.Report.DataSize < fillFrom || m.RebuildsFailed >= maxRebuilds) {
		return false
	}
	if _, ok := d.s.RebuildRequest(m.ID); ok { // a person has said from whom, who may have to wait
		return copied
	}
	cands, copying := d.unaskedDonors(m)
	rest, paused := d.pause(m)
	fit := len(cands) > 0 && cands[0].no.Code == ""
	busy := slices.ContainsFunc(cands, func(c donor) bool { return c.no.Code == coded.CodeDonorBusy })
	switch {
	case rest > 0 && copied:
		d.whyAbout(m.ID, "is empty, and does not replay, as some data are in no binary log: %s", paused)
	case rest > 0:
		d.whyAbout(m.ID, "is empty: %s", paused)
	case !fit && !busy && !copied:
		return false
	case !fit && !busy:
		d.whyAbout(m.ID, "is empty and is not filled: %s", worst(cands).Text)
	case d.gives(m.ID): // of what it had
		d.whyAbout(m.ID, "is empty and is being copied from")
	case busy && (!fit || cands[0].m.ID == d.s.Primary), len(d.s.Rebuilds) >= d.s.Policy.rebuildCap():
		d.whyAbout(m.ID, "is empty and waits for a donor")
	case !d.harmless(m.ID): // it gets no account before
		d.whyAbout(m.ID, "is empty and may acknowledge")
		d.keep(Order{To: m.ID, Op: OpExclude})
	case !slices.Contains(p.Report.Accounts, m.ReplicationUser()):
		d.whyAbout(m.ID, "is empty and waits for its account")
	default:
		d.commit(Command{Kind: CmdRebuild, Rebuild: &Rebuild{Recipient: m.ID, Donor: cands[0].m.ID, Why: "it is empty", Copying: copying}})
	}
	return true
}
