package agent

import (
	"slices"

	"ha/agent/metrics"
	"ha/raftfsm"
)

// measured is what Prometheus is told: this node, and the cluster while this agent coordinates.
// It asks nobody and waits for nothing.
func (a *Agent) measured() metrics.Input {
	s := a.fsm.State()
	in := metrics.Input{Node: a.cfg.Name, Version: a.version, Role: a.outward(false).Role, Epoch: s.Epoch, Witness: a.cfg.Witness}
	if n := a.node.Load(); n != nil {
		r := (*n).Report()
		in.Report = &r
	}
	if d := a.donor.Load(); d != nil {
		in.Backups = d.Given()
	}
	if ar := a.archive.Load(); ar != nil {
		in.Archive, in.ArchiveFails = true, ar.Status().Code != ""
	}
	leader, _ := a.raft.Leader()
	in.Raft = metrics.Raft{Leader: leader != "", Leads: a.raft.IsLeader(), Full: a.raft.DiskFull() != nil, Term: a.raft.Term(), Applied: a.raft.AppliedIndex(),
		Voter: slices.ContainsFunc(a.raftServers(), func(r raftfsm.RaftServer) bool { return r.ID == a.id && r.Voter })}
	in.Cluster = a.measuredCluster()
	return in
}

// measuredCluster is nil where another agent coordinates, or this one has not yet heard all others.
func (a *Agent) measuredCluster() *metrics.Cluster {
	s, v, doing, leading := a.coord.Status()
	unheard := func(n raftfsm.NodeView) bool { return n.Report == nil }
	if !leading || v.Leading < reportGrace && slices.ContainsFunc(v.Nodes, unheard) {
		return nil
	}
	c := &metrics.Cluster{Status: a.seenStatus(s, v, doing), Copies: len(s.Rebuilds), Failed: map[string]int{}}
	for _, m := range s.DataMembers() {
		c.Failed[m.Name] = m.RebuildsFailed
	}
	return c
}
