package monitor

import (
	"slices"

	"ha/agent/cluster"
	"ha/agent/monitor/metrics"
	"ha/raftfsm"
)

// metricsInput returns the metrics of this node and, on the coordinator, of the cluster. It does not block.
func (svc *Service) metricsInput() metrics.Input {
	s := svc.Cluster.CachedState()
	in := metrics.Input{Node: svc.Config.Name, Version: svc.Version, Role: svc.publicNode(false).Role, Epoch: s.Epoch, Witness: svc.Config.Witness}
	if n := svc.Node(); n != nil {
		r := n.Report()
		in.Report = &r
	}
	for _, c := range svc.components() {
		if m, ok := c.(Measurer); ok {
			m.Measure(&in)
		}
	}
	leader, _ := svc.conn.Raft.Leader()
	in.Raft = metrics.Raft{
		Leader:  leader != "",
		Leads:   svc.conn.Raft.IsLeader(),
		Full:    svc.conn.Raft.DiskFull() != nil,
		Term:    svc.conn.Raft.Term(),
		Applied: svc.conn.Raft.AppliedIndex(),
		Voter:   slices.ContainsFunc(svc.conn.RaftServers(), func(r raftfsm.RaftServer) bool { return r.ID == svc.ID && r.Voter }),
	}
	in.Cluster = svc.clusterMetrics()
	return in
}

// clusterMetrics returns the cluster-wide metrics on the coordinator once the nodes have had time to report, or else nil.
func (svc *Service) clusterMetrics() *metrics.Cluster {
	s, v, doing, leading := svc.conn.Coordinator.Status()
	if !leading || cluster.AwaitsReports(&v) {
		return nil
	}
	c := &metrics.Cluster{Status: svc.conn.StatusOf(s, v, doing), Copies: len(s.Rebuilds), Failed: map[string]int{}}
	for _, m := range s.DataMembers() {
		c.Failed[m.Name] = m.RebuildsFailed
	}
	return c
}
