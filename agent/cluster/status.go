package cluster

import (
	"context"
	"slices"
	"time"

	"ha/agent/cluster/rpc"
	"ha/api"
	"ha/health/status"
	"ha/internal/wait"
	"ha/raftfsm"
)

// Status returns the cluster's status from the coordinator or, if there is none, from the reachable agents.
func (cn *Conn) Status(ctx context.Context) api.Status {
	if st, ok := cn.CoordinatorStatus(ctx); ok {
		return st
	}
	if !cn.Removed() { // a removed node never learns of a leader
		cn.AwaitLeader(ctx)
	}
	if id, addr := cn.Leader(); id != "" && id != string(cn.ID) {
		if st, err := rpc.CallWithin[api.Status](ctx, rpc.StatusTimeout, cn.HTTP, addr, api.PathCoordinator, nil); err == nil {
			return st
		}
	}
	return cn.gather(ctx)
}

// Self returns what this agent knows without asking others. It contains no secrets.
func (cn *Conn) Self(context.Context) (api.Self, error) {
	leader, _ := cn.Raft.Leader()
	self := api.Self{Node: cn.ID, Name: cn.Config.Name, Leader: raftfsm.NodeID(leader), State: withoutSecrets(cn.CachedState()), Raft: cn.apiServers()}
	if n := cn.Node(); n != nil {
		if r := n.Report(); r.Informed() {
			r.Level = raftfsm.LevelCurrent
			self.Report = &r
		}
	}
	return self, nil
}

func withoutSecrets(s raftfsm.State) raftfsm.State {
	s.AgentPassword = ""
	for _, o := range []*raftfsm.ExternalSource{s.External, s.FormerExternal} {
		if o != nil {
			o.Password = ""
		}
	}
	for i := range s.Members {
		s.Members[i].ReplicationPassword = ""
	}
	return s
}

// CoordinatorStatus returns the cluster's status if this agent is the coordinator. A new coordinator first
// waits briefly for the other agents' reports.
func (cn *Conn) CoordinatorStatus(ctx context.Context) (api.Status, bool) {
	s, v, doing, leading := cn.Coordinator.Status()
	for leading && AwaitsReports(&v) && wait.For(ctx, 20*time.Millisecond) == nil {
		s, v, doing, leading = cn.Coordinator.Status()
	}
	if !leading {
		return api.Status{}, false
	}
	return cn.StatusOf(s, v, doing), true
}

// AwaitsReports reports whether the coordinator is so new that some agents have not had time to report.
func AwaitsReports(v *raftfsm.View) bool {
	return v.Leading < ReportGrace && slices.ContainsFunc(v.Nodes, func(n raftfsm.NodeView) bool { return n.Report == nil })
}

// StatusOf builds the cluster's status from the coordinator's view.
func (cn *Conn) StatusOf(s raftfsm.State, v raftfsm.View, doing string) api.Status {
	in := status.Input{Now: time.Now(), Self: cn.ID, Leader: cn.ID, Quorum: true, State: s, View: &v, Doing: doing, Raft: cn.apiServers(),
		Reports: map[raftfsm.NodeID]status.Seen{}}
	for _, n := range v.Nodes {
		if n.Report != nil {
			in.Reports[n.ID] = status.Seen{Report: n.Report, Age: n.RealAge, Applying: n.Applying}
		}
	}
	return cn.buildStatus(in)
}

// buildStatus adds the routers after the verdict, which does not depend on them.
func (cn *Conn) buildStatus(in status.Input) api.Status {
	for _, g := range cn.Raft.Generation().GivenUp {
		in.GivenUp = append(in.GivenUp, raftfsm.NodeID(g.ID))
	}
	return status.WithRouters(status.Build(in), cn.routers.List(), cn.wire.RefusedRouters())
}

// apiServers returns the Raft configuration in the form that the API uses.
func (cn *Conn) apiServers() (out []api.RaftServer) {
	for _, s := range cn.RaftServers() {
		out = append(out, api.RaftServer(s))
	}
	return out
}

// gather builds the status without a coordinator. It asks every reachable agent, and uses the newest copy of
// the replicated state that any of them has.
func (cn *Conn) gather(ctx context.Context) api.Status {
	own, _ := cn.Self(ctx)
	others := rpc.FanOut(cn.Peers(), func(addr string) *api.Self {
		s, err := rpc.CallWithin[api.Self](ctx, rpc.StatusTimeout, cn.HTTP, addr, api.PathSelf, nil)
		if err != nil || s.State.Cluster != "" && own.State.Cluster != "" && s.State.Cluster != own.State.Cluster {
			return nil
		}
		return &s
	})
	in := status.Input{Now: time.Now(), Started: cn.started, Self: cn.ID, State: own.State, Raft: own.Raft, Reports: map[raftfsm.NodeID]status.Seen{}}
	reached := map[raftfsm.NodeID]bool{}
	for _, s := range append([]*api.Self{&own}, others...) {
		if s == nil {
			continue
		}
		reached[s.Node] = true
		if s.Report != nil {
			in.Reports[s.Node] = status.Seen{Report: s.Report}
		}
		leads := s.Leader == s.Node // a removed node may have the last state, but not the Raft configuration that omits it
		if s.State.Version > in.State.Version || leads && s.State.Version == in.State.Version {
			in.State, in.Raft = s.State, s.Raft
		}
		if s.Leader != "" && in.Leader == "" {
			in.Leader = s.Leader
		}
	}
	_, wasMember := own.State.Member(cn.ID)
	if _, member := in.State.Member(cn.ID); wasMember && !member { // Raft sends a removed node nothing more
		cn.MarkRemoved()
	}
	primary := in.Reports[in.State.Primary].Report
	for id, seen := range in.Reports {
		seen.Applying = raftfsm.ApplyingOf(primary, seen.Report)
		in.Reports[id] = seen
	}
	in.Quorum = majority(in.Raft, reached) && in.Leader != "" && reached[in.Leader]
	if !in.Quorum {
		in.Leader = ""
	}
	return cn.buildStatus(in)
}

// majority reports whether more than half of the voters were reached.
func majority(servers []api.RaftServer, reached map[raftfsm.NodeID]bool) bool {
	voters, up := 0, 0
	for _, s := range servers {
		if s.Voter {
			voters++
			if reached[s.ID] {
				up++
			}
		}
	}
	return up > voters/2
}

// AwaitLeader waits briefly for Raft to elect a leader, so that a routine election is not reported as a failure.
func (cn *Conn) AwaitLeader(ctx context.Context) {
	end := time.Now().Add(electionGrace)
	for time.Now().Before(end) {
		if id, _ := cn.Raft.Leader(); id != "" || wait.For(ctx, 20*time.Millisecond) != nil {
			return
		}
	}
}

const (
	electionGrace = 700 * time.Millisecond
	// ReportGrace is how long a new coordinator waits for the first reports.
	ReportGrace = 600 * time.Millisecond
)
