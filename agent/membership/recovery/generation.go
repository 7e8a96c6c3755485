// This file learns of recoveries that this node has missed, and deals with lost hosts that return.

package recovery

import (
	"context"
	"errors"
	"sync"
	"time"

	"ha/agent/cluster"
	"ha/agent/cluster/rpc"
	"ha/agent/node/supervisor"
	"ha/agent/restart/shutdown"
	"ha/api"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/raftfsm"
	"ha/raftnode"
)

// Hosts that `ha recover` excluded may return with their old data and form a majority of the old Raft group. To
// prevent that, each agent announces through gossip the latest recovery that it knows of, and fetches the details
// of any later one. An agent that learns that it was excluded kills mysqld and exits.

// generationInterval is the interval between checks whether another agent knows of a newer run of `ha recover`.
const generationInterval = time.Second

// Run watches for recoveries that this agent has missed, and removes the hosts that a recovery declared lost.
func (svc *Service) Run(ctx context.Context) error {
	svc.askGeneration(ctx, svc.conn.Peers()) // ask the known peers directly, because gossip has not started yet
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
		if p.Alive && raftnode.ParseGeneration(p.Generation).After(own) {
			out = append(out, p.Addr)
		}
	}
	return out
}

// askGeneration asks other agents for the latest recovery that they know of, and records it. Agents of earlier
// releases do not answer.
func (svc *Service) askGeneration(ctx context.Context, addrs []string) {
	if len(addrs) == 0 {
		return
	}
	own := svc.Cluster.ClusterID()
	if own == "" {
		return
	}
	var wg sync.WaitGroup
	for _, addr := range addrs {
		wg.Go(func() {
			s, err := rpc.CallWithin[api.Survivor](ctx, rpc.StatusTimeout, svc.HTTP, addr, api.PathSurvivor, api.AskSurvivor{})
			if err != nil || s.Cluster != own {
				return
			}
			if err := svc.conn.Raft.Learn(s.Generation); err != nil {
				svc.Log.Warn("cannot record a recovery of the cluster", "recovery", s.Generation, "err", err)
			}
		})
	}
	wg.Wait()
}

// removeLostHosts removes the members that `ha recover` declared lost, once the cluster no longer depends on them.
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

// removableHost returns a lost host that the cluster no longer depends on. In a cluster that replicates from an
// external source, the node that is connected to that source counts as the primary.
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

// KillIfGivenUp kills mysqld if reason shows that `ha recover` excluded this node. The cluster no longer
// controls that server, so it must not confirm any more commits to clients.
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

// Problems reports hosts that were declared lost but whose agents are running again and have not stopped by themselves.
func (svc *Service) Problems() []raftfsm.Problem {
	l, g := svc.conn.Raft.Generation(), svc.conn.Gossip()
	if l.Number == 0 || g == nil {
		return nil
	}
	var out []raftfsm.Problem
	for _, p := range g.Peers() {
		if p.Alive && l.Excludes(p.ID) && time.Since(p.Since) > lostBackAfter {
			out = append(out, raftfsm.Problem{
				Code: coded.CodeLostBack,
				Text: p.Name + " was declared lost, but its old agent is running: together with other lost hosts it could elect a second primary",
			})
		}
	}
	return out
}

// lostBackAfter is how long an agent that `ha recover` excluded may take to stop by itself before it is reported.
const lostBackAfter = 10 * time.Second
