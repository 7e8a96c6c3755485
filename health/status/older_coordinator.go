// This file completes the status of a coordinator from before release 0.3.0.

package status

import (
	"slices"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

// Complete fills in the verdict and the other fields that are missing from a status sent by an older coordinator.
func Complete(s *raftfsm.State, st api.Status) api.Status {
	if st.Verdict != nil {
		return st
	}
	f := forecast{s: s, v: viewOfStatus(s, &st), st: &st, sealDelay: s.Flavor.SealDelay()}
	st.Verdict = f.verdict()
	if i := f.find(func(i api.Issue) bool { return i.Code == coded.CodeNoPrimary }); i != nil {
		st.Verdict.Reason, st.Verdict.NeedsAction = raftfsm.DecodeNoPrimary(i.Text, i.Next)
	}
	st.Nodes = slices.Clone(st.Nodes)
	for i, n := range st.Nodes {
		st.Nodes[i].DonorOf, st.Nodes[i].RebuildPercent = raftfsm.DecodeDoing(n.Doing)
	}
	return st
}

// viewOfStatus returns a view in which each node can vote and take over as the status says.
func viewOfStatus(s *raftfsm.State, st *api.Status) *raftfsm.View {
	v := raftfsm.View{}
	for _, n := range st.Nodes {
		id := raftfsm.NodeID(n.ID)
		v.Servers = append(v.Servers, raftfsm.RaftServer{ID: id, Voter: n.Raft == "leader" || n.Raft == "voter"})
		if n.Agent != "up" {
			continue
		}
		m, _ := s.Member(id)
		r := &raftfsm.Report{Mysqld: raftfsm.MysqldRunning, ServerUUID: m.ServerUUID, Executed: s.Checkpoint(id),
			Replica: &raftfsm.ReplicaReport{IORunning: true, SQLRunning: true, SourceUUID: s.PrimaryUUID}}
		node := raftfsm.NodeView{ID: id, Report: r}
		if n.TakeoverSeconds == nil || n.TakeoverNot != "" {
			r.Replica = nil
		} else {
			node.Backlog, node.StalledFor = 1, time.Duration(*n.TakeoverSeconds*float64(time.Second))
		}
		v.Nodes = append(v.Nodes, node)
	}
	return &v
}
