package agent

import (
	"context"
	"errors"
	"sync"
	"time"

	"ha/api"
	"ha/coded"
	"ha/config"
	"ha/internal/wait"
	"ha/raftnode/bootstrap"
	"ha/wire"
)

// candidacy answers api.PathBootstrap. An agent that does not wait for a founding is not blank.
func (a *Agent) candidacy(context.Context) (api.Candidate, error) {
	if c := a.candidate.Load(); c != nil && !a.raft.HasState() {
		return *c, nil
	}
	return api.Candidate{Node: string(a.id), Name: a.cfg.Name}, nil
}

func (a *Agent) newCandidate() api.Candidate {
	c := a.cfg
	self := api.Candidate{Node: string(a.id), Name: c.Name, Blank: true, Expect: c.BootstrapExpect, Rank: bootstrap.RankServer,
		HasData: !c.Witness && len(foreignSchemas(c.MySQL.DataDir)) > 0}
	switch {
	case c.Role == config.RoleFollower:
		self.Rank = bootstrap.RankFollower
	case c.Witness:
		self.Rank = bootstrap.RankWitness
	case a.toldToFound():
		self.Rank = bootstrap.RankTakesOver
	case c.NoPromote:
		self.Rank = bootstrap.RankNoPromote
	}
	return self
}

// bootstrap joins the cluster of the hosts in the join list, or founds it if they all agree that
// there is none and that this host is to found it.
func (a *Agent) bootstrap(ctx context.Context) error {
	if _, named := clusterOfData(a.cfg.MySQL.DataDir); named {
		return a.join(ctx)
	}
	if known := a.knownPeers(); len(known) > 0 {
		return a.joinBack(ctx, known...)
	}
	defer a.candidate.Store(nil)
	self, said, saidAt := a.newCandidate(), "", time.Time{}
	for {
		published := self
		a.candidate.Store(&published)
		r := a.askCandidates(ctx)
		select {
		case r.member = <-a.raft.Callers():
		default:
		}
		if r.err != nil {
			return r.err
		}
		if r.member != "" && restored(a.cfg.MySQL.DataDir) {
			return coded.Refused(coded.CodeClusterLives, "the data were restored for a new cluster, and the agent at %s belongs to a running one", r.member).
				WithHint("to found the new cluster, stop the other agents and move their data_dir and mysql.data_dir away; to join the running one, restore without --found")
		}
		if r.member != "" {
			return a.joinBack(ctx, r.member)
		}
		self.Sees = bootstrap.List(self, r.answers)
		why := bootstrap.Waiting(self, r.answers, r.silent)
		if why == "" {
			return a.foundUnlessKnown(ctx)
		}
		if why != said || time.Since(saidAt) > time.Minute {
			said, saidAt = why, time.Now()
			a.log.Info("waiting for the initial hosts", "bootstrap_expect", self.Expect, "why", why)
			a.tellInit("STATUS=waiting for the initial hosts: " + why)
		}
		if err := wait.For(ctx, seedPause); err != nil {
			return err
		}
	}
}

// round is the result of asking all entries of the join list once.
type round struct {
	answers []api.Candidate
	silent  []string // entries none of whose addresses answered
	member  string   // the address of an agent that belongs to a cluster
	err     error
}

func (a *Agent) askCandidates(ctx context.Context) (r round) {
	seeds := a.seeds()
	answered := make([]bool, len(seeds))
	var mu sync.Mutex
	var wg sync.WaitGroup
	ask := func(i int, addr string) {
		ctx, cancel := context.WithTimeout(ctx, seedBound)
		defer cancel()
		p, err := call[api.Ping](ctx, a.client, addr, api.PathPing, nil)
		var c api.Candidate
		if err == nil && p.Cluster == "" {
			c, err = call[api.Candidate](ctx, a.client, addr, api.PathBootstrap, nil)
		}
		mu.Lock()
		defer mu.Unlock()
		switch {
		case errors.Is(err, wire.ErrWrongSecret):
			r.err = wrongSecret(addr)
		case p.Cluster != "":
			r.member = addr
		case errors.Is(err, errNotFound): // an earlier release
			r.answers, answered[i] = append(r.answers, api.Candidate{Node: string(p.Node), Name: p.Name}), true
		case err == nil:
			r.answers, answered[i] = append(r.answers, c), true
		}
	}
	for i := range seeds {
		wg.Go(func() {
			for _, addr := range a.allAddresses(seeds[i : i+1]) {
				wg.Go(func() { ask(i, addr) })
			}
		})
	}
	wg.Wait()
	for i, seed := range seeds {
		if !answered[i] {
			r.silent = append(r.silent, seed)
		}
	}
	return r
}
