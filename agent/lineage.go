package agent

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"ha/agent/node/supervisor"
	"ha/api"
	"ha/coded"
	"ha/internal/wait"
	"ha/raftfsm"
	"ha/raftnode"
	"ha/wire"
)

// A host that was given up may come back with its old directory. With others like it, it would be a majority
// of the old group. So each agent says which recovery it has heard of last, and asks who says more: one that
// finds itself given up ends, and its mysqld first.

// lineageEvery is how often is looked who says more.
const lineageEvery = time.Second

func (a *Agent) keepLineage(ctx context.Context) {
	a.askLineage(ctx, a.peers()) // gossip begins later
	for wait.Idle(ctx, lineageEvery) == nil {
		a.askLineage(ctx, a.elders())
		a.forgetGivenUp(ctx)
	}
}

// elders are the addresses of agents of this cluster that have heard of a later recovery.
func (a *Agent) elders() []string {
	g := a.gossip.Load()
	if g == nil {
		return nil
	}
	own := a.raft.Lineage()
	var out []string
	for _, p := range g.Peers() {
		if p.Alive && raftnode.ParseLineage(p.Lineage).After(own) {
			out = append(out, p.Addr)
		}
	}
	return out
}

// askLineage learns from other agents of this cluster. Those of an earlier release know nothing.
func (a *Agent) askLineage(ctx context.Context, addrs []string) {
	if len(addrs) == 0 {
		return
	}
	own := a.cluster()
	if own == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, statusBound)
	defer cancel()
	var wg sync.WaitGroup
	for _, addr := range addrs {
		wg.Go(func() {
			s, err := call[api.Survivor](ctx, a.client, addr, api.PathSurvivor, api.AskSurvivor{})
			if err != nil || s.Cluster != own {
				return
			}
			if err := a.raft.Learn(s.Lineage); err != nil {
				a.log.Warn("a recovery of the cluster is not noted", "recovery", s.Lineage, "err", err)
			}
		})
	}
	wg.Wait()
}

// forgetGivenUp has the lost hosts of a recovery removed, as a person would, once nothing rests on them.
func (a *Agent) forgetGivenUp(ctx context.Context) {
	l := a.raft.Lineage()
	if l.Number == 0 {
		return
	}
	s, _, _, leading := a.coord.Status()
	if !leading {
		return
	}
	if g := forgettable(&s, l); g.ID != "" { // one at a time
		if _, err := a.coord.Remove(ctx, api.Ask{Node: g.ID, Gone: true}); err != nil {
			a.log.Debug("a lost host is not removed yet", "name", g.Name, "err", err)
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

// estranged says that a node is of the old group: neither its word nor its evidence counts.
func (a *Agent) estranged(id raftfsm.NodeID) error {
	l := a.raft.Lineage()
	if l.Gave(string(a.id)) {
		id = a.id
	}
	if !l.Gave(string(id)) {
		return nil
	}
	return coded.Refused(coded.CodeLeftBehind, "the cluster was recovered without %s (recovery %s)", id, l).WithHint("%s", removedHint)
}

// unlessEstranged keeps out agents that were given up: they may coordinate the old group, and give orders.
// What they may ask tells them so; those of an earlier release learn only that they were removed.
func (a *Agent) unlessEstranged(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		err := a.estranged(raftfsm.NodeID(wire.PeerName(r.TLS)))
		switch {
		case err == nil, r.URL.Path == api.PathSurvivor, r.URL.Path == api.PathPing:
			h.ServeHTTP(w, r)
		case r.URL.Path == api.PathJoin:
			reply(w, api.JoinReply{Refused: true, Code: coded.CodeRemoved, Err: err.Error()}, nil)
		default:
			reply(w, nil, err)
		}
	})
}

// endGivenUp ends mysqld where this node is found to be given up: nobody can tell it what it may acknowledge.
func (a *Agent) endGivenUp(reason error) {
	if !errors.Is(reason, raftnode.ErrGivenUp) {
		return
	}
	a.log.Error("this node was given up while it was away: it ends", "code", coded.CodeLeftBehind, "next", removedHint)
	n := a.node.Load()
	if n == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), killBound)
	defer cancel()
	if err := (*n).EndForGood(ctx, supervisor.KillGivenUp, reason); err != nil {
		a.log.Error("mysqld was not ended: stop it", "err", err)
	}
}

// lineageProblems names hosts that were given up and are back. One of this release ends by itself.
func (a *Agent) lineageProblems() []raftfsm.Problem {
	l, g := a.raft.Lineage(), a.gossip.Load()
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
