package recovery

import (
	"context"
	"errors"
	"sync"
	"time"

	"ha/agent/cluster"
	"ha/agent/node/supervisor"
	"ha/agent/rpc"
	"ha/agent/shutdown"
	"ha/api"
	"ha/coded"
	"ha/internal/wait"
	"ha/raftfsm"
	"ha/raftnode"
)

// Abandoned hosts may return with their old data and form a majority of the old Raft group. So each agent
// announces the latest recovery that it knows and queries agents that know a later one. An agent that
// learns that it was abandoned kills mysqld and then exits.

// generationInterval is the interval between checks for a later recovery.
const generationInterval = time.Second

// Run watches for recoveries that this agent has missed, and removes the hosts that a recovery declared lost.
func (svc *Service) Run(ctx context.Context) error {
	svc.askGeneration(ctx, svc.conn.Peers()) // gossip begins later
	for wait.Idle(ctx, generationInterval) == nil {
		svc.askGeneration(ctx, svc.newerPeers())
		svc.removeLostHosts(ctx)
	}
	return nil
}

// newerPeers returns the addresses of this cluster's agents that know a later recovery.
func (svc *Service) newerPeers() []string {
	g := svc.conn.Gossip()
	if g == nil {
		return nil
	}
	own := svc.conn.Raft.Generation()
	var out []string
	for _, p := range g.Peers() {
		if p.Alive && raftnode.ParseGeneration(p.Lineage).After(own) {
			out = append(out, p.Addr)
		}
	}
	return out
}

// askGeneration asks other agents for their recovery generation. Earlier releases have none.
func (svc *Service) askGeneration(ctx context.Context, addrs []string) {
	if len(addrs) == 0 {
		return
	}
	own := svc.Cluster.ClusterID()
	if own == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, rpc.StatusTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for _, addr := range addrs {
		wg.Go(func() {
			s, err := rpc.Call[api.Survivor](ctx, svc.HTTP, addr, api.PathSurvivor, api.AskSurvivor{})
			if err != nil || s.Cluster != own {
				return
			}
			if err := svc.conn.Raft.Learn(s.Lineage); err != nil {
				svc.Log.Warn("cannot record a recovery of the cluster", "recovery", s.Lineage, "err", err)
			}
		})
	}
	wg.Wait()
}

// removeLostHosts removes the lost hosts of a recovery once nothing depends on them.
func (svc *Service) removeLostHosts(ctx context.Context) {
	l := svc.conn.Raft.Generation()
	if l.Number == 0 {
		return
	}
	s, _, _, leading := svc.conn.Coordinator.Status()
	if !leading {
		return
	}
	if g := removableHost(&s, l); g.ID != "" { // one at a time
		if _, err := svc.conn.Coordinator.Remove(ctx, api.Ask{Node: g.ID, Gone: true}); err != nil {
			svc.Log.Debug("cannot remove a lost host yet", "name", g.Name, "err", err)
		}
	}
}

// removableHost returns a lost host that nothing depends on. A cluster that follows an external source has
// a receiver in place of a settled primary.
func removableHost(s *raftfsm.State, l raftnode.Generation) raftnode.GivenUp {
	now := s.WithReceiverAsPrimary()
	if now.Phase != raftfsm.PhaseSettled || now.Request != nil || now.Intent != nil {
		return raftnode.GivenUp{}
	}
	for _, g := range l.GivenUp {
		if _, member := now.Member(raftfsm.NodeID(g.ID)); member && g.ID != string(now.Primary) {
			return g
		}
	}
	return raftnode.GivenUp{}
}

// KillIfGivenUp kills mysqld if reason shows that a recovery abandoned this node, because the cluster no
// longer controls what that server acknowledges.
func (svc *Service) KillIfGivenUp(reason error) {
	if !errors.Is(reason, raftnode.ErrGivenUp) {
		return
	}
	svc.Log.Error("the cluster was recovered without this node: the agent is stopping", "code", coded.CodeLeftBehind, "next", cluster.RemovedHint)
	n := svc.Node()
	if n == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), shutdown.KillTimeout)
	defer cancel()
	if err := n.KillAndKeepDown(ctx, supervisor.KillGivenUp, reason); err != nil {
		svc.Log.Error("cannot kill mysqld: stop it manually", "err", err)
	}
}

// Problems reports hosts that were declared lost and have returned. An agent of this release stops by itself.
func (svc *Service) Problems() []raftfsm.Problem {
	l, g := svc.conn.Raft.Generation(), svc.conn.Gossip()
	if l.Number == 0 || g == nil {
		return nil
	}
	var out []raftfsm.Problem
	for _, p := range g.Peers() {
		if p.Alive && l.Excludes(p.ID) && time.Since(p.Since) > lostBackAfter {
			out = append(out, raftfsm.Problem{Code: coded.CodeLostBack, Text: p.Name + " was declared lost, but its old agent is running: together with other lost hosts it could elect a second primary"})
		}
	}
	return out
}

// lostBackAfter is the time that an abandoned agent gets to stop by itself.
const lostBackAfter = 10 * time.Second
