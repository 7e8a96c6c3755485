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

// A host that was given up may come back with its old directory. With others like it, it would be a majority
// of the old group. So each agent says which recovery it has heard of last, and asks who says more: one that
// finds itself given up ends, and its mysqld first.

// lineageEvery is how often is looked who says more.
const lineageEvery = time.Second

// Run watches for recoveries that this agent has missed, and removes the hosts that a recovery gave up.
func (svc *Service) Run(ctx context.Context) error {
	svc.askLineage(ctx, svc.conn.Peers()) // gossip begins later
	for wait.Idle(ctx, lineageEvery) == nil {
		svc.askLineage(ctx, svc.elders())
		svc.forgetGivenUp(ctx)
	}
	return nil
}

// elders are the addresses of agents of this cluster that have heard of a later recovery.
func (svc *Service) elders() []string {
	g := svc.conn.Gossip()
	if g == nil {
		return nil
	}
	own := svc.conn.Raft.Lineage()
	var out []string
	for _, p := range g.Peers() {
		if p.Alive && raftnode.ParseLineage(p.Lineage).After(own) {
			out = append(out, p.Addr)
		}
	}
	return out
}

// askLineage learns from other agents of this cluster. Those of an earlier release know nothing.
func (svc *Service) askLineage(ctx context.Context, addrs []string) {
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
				svc.Log.Warn("a recovery of the cluster is not noted", "recovery", s.Lineage, "err", err)
			}
		})
	}
	wg.Wait()
}

// forgetGivenUp has the lost hosts of a recovery removed, as a person would, once nothing rests on them.
func (svc *Service) forgetGivenUp(ctx context.Context) {
	l := svc.conn.Raft.Lineage()
	if l.Number == 0 {
		return
	}
	s, _, _, leading := svc.conn.Coordinator.Status()
	if !leading {
		return
	}
	if g := forgettable(&s, l); g.ID != "" { // one at a time
		if _, err := svc.conn.Coordinator.Remove(ctx, api.Ask{Node: g.ID, Gone: true}); err != nil {
			svc.Log.Debug("a lost host is not removed yet", "name", g.Name, "err", err)
		}
	}
}

// forgettable is a lost host on which nothing rests. A cluster that follows another server has no settled
// primary but a receiver.
func forgettable(s *raftfsm.State, l raftnode.Lineage) raftnode.GivenUp {
	now := s.Received()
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

// KillIfGivenUp kills mysqld if reason says that a recovery gave this node up. Nobody can tell it what it
// may acknowledge.
func (svc *Service) KillIfGivenUp(reason error) {
	if !errors.Is(reason, raftnode.ErrGivenUp) {
		return
	}
	svc.Log.Error("this node was given up while it was away: it ends", "code", coded.CodeLeftBehind, "next", cluster.RemovedHint)
	n := svc.Node()
	if n == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), shutdown.KillTimeout)
	defer cancel()
	if err := n.EndForGood(ctx, supervisor.KillGivenUp, reason); err != nil {
		svc.Log.Error("mysqld was not ended: stop it", "err", err)
	}
}

// Problems names hosts that were given up and are back. An agent of this release stops by itself.
func (svc *Service) Problems() []raftfsm.Problem {
	l, g := svc.conn.Raft.Lineage(), svc.conn.Gossip()
	if l.Number == 0 || g == nil {
		return nil
	}
	var out []raftfsm.Problem
	for _, p := range g.Peers() {
		if p.Alive && l.Gave(p.ID) && time.Since(p.Since) > lostBackAfter {
			out = append(out, raftfsm.Problem{Code: coded.CodeLostBack, Text: p.Name + " was given up as lost and its old agent runs: with others it could make a second primary"})
		}
	}
	return out
}

// lostBackAfter is what it has to end by itself.
const lostBackAfter = 10 * time.Second
