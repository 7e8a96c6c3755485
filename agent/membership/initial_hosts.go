package membership

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"time"

	"ha/agent/cluster/rpc"
	"ha/api"
	"ha/config"
	"ha/config/host"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/internal/wire"
	"ha/raftnode/bootstrap"
)

// candidacy tells another initial host whether this agent is also waiting to bootstrap a cluster.
func (svc *Service) candidacy(context.Context) (api.Candidate, error) {
	if c := svc.candidate.Load(); c != nil && !svc.conn.Raft.HasState() {
		return *c, nil
	}
	return api.Candidate{Node: string(svc.ID), Name: svc.Config.Name}, nil
}

func (svc *Service) newCandidate() api.Candidate {
	c := svc.Config
	self := api.Candidate{Node: string(svc.ID), Name: c.Name, Blank: true, Expect: c.BootstrapExpect, Rank: bootstrap.RankServer,
		HasData: !c.Witness && len(host.UserSchemas(c.MySQL.DataDir)) > 0}
	switch {
	case c.Role == config.RoleFollower:
		self.Rank = bootstrap.RankFollower
	case c.Witness:
		self.Rank = bootstrap.RankWitness
	case svc.bootstrapRequested():
		self.Rank = bootstrap.RankTakesOver
	case c.NoPromote:
		self.Rank = bootstrap.RankNoPromote
	}
	return self
}

// awaitInitialHosts joins the cluster that the hosts in the join list belong to. If they all agree that no cluster
// exists and that this host should create one, it bootstraps the cluster.
func (svc *Service) awaitInitialHosts(ctx context.Context) error {
	if _, named := host.ClusterOfData(svc.Config.MySQL.DataDir); named {
		return svc.join(ctx)
	}
	if known := svc.knownPeers(); len(known) > 0 {
		return svc.joinBack(ctx, known...)
	}
	defer svc.candidate.Store(nil)
	self, logged, loggedAt := svc.newCandidate(), "", time.Time{}
	for {
		published := self
		svc.candidate.Store(&published)
		r := svc.askCandidates(ctx)
		select {
		case r.member = <-svc.conn.Raft.Callers():
		default:
		}
		if r.err != nil {
			return r.err
		}
		if r.member != "" && restored(svc.Config.MySQL.DataDir) {
			return coded.Refused(coded.CodeClusterLives,
				"this host's data were restored for a new cluster, but the agent at %s, which this host would join, already belongs to a running cluster",
				r.member).
				WithHint("to bootstrap the new cluster, stop the other agents and move their data_dir and mysql.data_dir away; " +
					"to join the running one, restore without --found")
		}
		if r.member != "" {
			return svc.joinBack(ctx, r.member)
		}
		self.Sees = bootstrap.List(self, r.answers)
		why := bootstrap.Waiting(self, r.answers, r.silent)
		if why == "" {
			return svc.bootstrapUnlessMember(ctx)
		}
		if why != logged || time.Since(loggedAt) > time.Minute {
			logged, loggedAt = why, time.Now()
			svc.Log.Info("waiting for the initial hosts", "bootstrap_expect", self.Expect, "why", why)
			svc.notifyInit("STATUS=waiting for the initial hosts: " + why)
		}
		if err := wait.For(ctx, seedInterval); err != nil {
			return err
		}
	}
}

// round holds the replies from asking each address in --join whether its agent belongs to a cluster.
type round struct {
	answers []api.Candidate
	silent  []string // entries of the join list, or their addresses, that did not answer
	member  string   // the address of an agent that belongs to a cluster
	err     error
}

func (svc *Service) askCandidates(ctx context.Context) (r round) {
	seeds := svc.conn.Seeds()
	addrs, answered := make([][]string, len(seeds)), map[string]bool{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	ask := func(addr string) {
		ctx, cancel := context.WithTimeout(ctx, seedTimeout)
		defer cancel()
		p, err := rpc.Call[api.Ping](ctx, svc.HTTP, addr, api.PathPing, nil)
		var c api.Candidate
		if err == nil && p.Cluster == "" {
			c, err = rpc.Call[api.Candidate](ctx, svc.HTTP, addr, api.PathBootstrap, nil)
		}
		mu.Lock()
		defer mu.Unlock()
		switch {
		case errors.Is(err, wire.ErrWrongSecret):
			r.err = wrongSecret(addr)
		case p.Cluster != "":
			r.member = cmp.Or(p.Address, addr) // prefer the name, which outlasts the IP address
		case errors.Is(err, api.ErrUnknownPath): // the agent runs an earlier release, which lacks the route
			r.answers, answered[addr] = append(r.answers, api.Candidate{Node: string(p.Node), Name: p.Name}), true
		case err == nil:
			r.answers, answered[addr] = append(r.answers, c), true
		}
	}
	for i := range seeds {
		wg.Go(func() {
			addrs[i] = svc.resolve(ctx, seeds[i])
			for _, addr := range addrs[i] {
				wg.Go(func() { ask(addr) })
			}
		})
	}
	wg.Wait()
	for i, seed := range seeds {
		r.silent = append(r.silent, unanswered(seed, addrs[i], answered)...)
	}
	return r
}

// unanswered returns what is missing from the answer of a join entry with the addresses addrs. Each address may be
// another host, so all must answer. The exception is a kind of address at which no agent answers, if as many of
// another kind do: a host may have an IPv4, an IPv6 and a loopback address, while its agent listens on one.
func unanswered(entry string, addrs []string, answered map[string]bool) (silent []string) {
	type kind struct{ v4, loopback bool }
	kindOf := func(addr string) kind {
		a, _ := netip.ParseAddrPort(addr)
		return kind{a.Addr().Is4(), a.Addr().IsLoopback()}
	}
	all, up, most := map[kind]int{}, map[kind]int{}, 0
	for _, addr := range addrs {
		k := kindOf(addr)
		all[k]++
		if answered[addr] {
			up[k]++
			most = max(most, up[k])
		}
	}
	if most == 0 {
		return []string{entry}
	}
	for _, addr := range addrs {
		if k := kindOf(addr); !answered[addr] && (up[k] > 0 || all[k] > most) {
			silent = append(silent, addr+" ("+entry+")")
		}
	}
	slices.Sort(silent)
	return silent
}
