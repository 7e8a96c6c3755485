package gossip

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"
)

const (
	rejoinInterval = time.Second
	// skipFor is how long the rejoin loop skips a redundant seed address. An address is redundant if it belongs to
	// this host, or to a peer or seed that is already reachable at another address.
	skipFor = 30 * time.Second
	// searchInterval replaces skipFor while the agent searches; see [Gossip.SetSearching].
	searchInterval = 3 * time.Second
)

// SetSearching sets whether seed addresses that seem redundant are contacted every few seconds. One of them may belong
// to another cluster beyond a network partition. It is enough for one agent of a cluster to search.
func (g *Gossip) SetSearching(on bool) { g.searches.Store(on) }

// Join contacts the agents at addrs (host:port) concurrently, trying every address of each host name.
// It returns nil if any agent answers. Otherwise it returns all the errors joined, and errors.Is finds
// the errors of Config.Dial among them.
func (g *Gossip) Join(ctx context.Context, addrs ...string) error {
	if len(addrs) == 0 {
		return errors.New("join: no addresses")
	}
	var targets []netip.AddrPort
	var errs []error
	for _, a := range addrs {
		found, err := g.resolve(ctx, a)
		targets = append(targets, found...)
		errs = append(errs, err)
	}
	for _, err := range g.contact(ctx, targets) {
		if err == nil {
			return nil
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// contact exchanges state with all targets at the same time and returns their errors in the same order.
// It stops waiting when ctx ends.
func (g *Gossip) contact(ctx context.Context, targets []netip.AddrPort) []error {
	s := g.session.Load()
	if s == nil {
		return slices.Repeat([]error{errors.New("this agent's own name does not resolve yet")}, len(targets))
	}
	type result struct {
		i   int
		err error
	}
	results := make(chan result, len(targets))
	for i, t := range targets {
		go func() {
			_, err := s.list.Join([]string{t.String()}) // bounded by streamTimeout
			if err != nil {
				err = fmt.Errorf("join %s: %w", t, g.tr.cause(t.String(), err))
			}
			results <- result{i, err}
		}()
	}
	errs := make([]error, len(targets))
	for i, t := range targets {
		errs[i] = fmt.Errorf("join %s: %w", t, context.DeadlineExceeded)
	}
	for range targets {
		select {
		case r := <-results:
			errs[r.i] = r.err
		case <-ctx.Done():
			return errs
		}
	}
	return errs
}

func (g *Gossip) resolve(ctx context.Context, hostport string) ([]netip.AddrPort, error) {
	if a, err := netip.ParseAddrPort(hostport); err == nil {
		return []netip.AddrPort{unmap(a)}, nil
	}
	host, service, err := net.SplitHostPort(hostport)
	if err != nil {
		return nil, fmt.Errorf("address %q: %w", hostport, err)
	}
	port, err := strconv.ParseUint(service, 10, 16)
	if err != nil {
		return nil, fmt.Errorf("address %q: %w", hostport, err)
	}
	ips, err := g.cfg.Lookup(ctx, "ip", host)
	if err != nil {
		return nil, err // the error already names the host
	}
	addrs := make([]netip.AddrPort, 0, len(ips))
	for _, ip := range ips {
		addrs = append(addrs, netip.AddrPortFrom(ip.Unmap(), uint16(port)))
	}
	return addrs, nil
}

// rejoin contacts the seed agents that are not live peers, immediately and then every second.
func (g *Gossip) rejoin() {
	r := rejoiner{g: g, resolved: map[string][]netip.AddrPort{}, skipped: map[netip.AddrPort]time.Time{}, failing: map[string]bool{}}
	tick := time.NewTicker(rejoinInterval)
	defer tick.Stop()
	for {
		r.pass()
		select {
		case <-tick.C:
		case <-g.ctx.Done():
			return
		}
	}
}

// rejoiner holds the state of the loop that reconnects to seed agents. In a healthy cluster the loop contacts no agent.
type rejoiner struct {
	g        *Gossip
	session  *session                     // of the last pass
	cleared  time.Time                    // when resolved was last emptied
	resolved map[string][]netip.AddrPort  // what a seed's name resolved to
	skipped  map[netip.AddrPort]time.Time // when each address was found to be redundant; see skipFor
	failing  map[string]bool              // seeds whose last join failed
}

func (r *rejoiner) pass() {
	s := r.g.session.Load()
	if s == nil {
		return
	}
	if s != r.session {
		clear(r.skipped)
	}
	if s != r.session || time.Since(r.cleared) > skipFor { // an outdated address can belong to another live peer
		clear(r.resolved)
		r.session, r.cleared = s, time.Now()
	}
	alive := r.g.aliveAddrs()
	if due := r.g.duplicatesDue(); len(due) > 0 {
		// Contact each address at which this agent's ID was seen, to check whether a duplicate is still there. Contact
		// the live peers too: they may have rejected this agent because they remembered its old address.
		r.g.contact(r.g.ctx, slices.AppendSeq(due, maps.Keys(alive)))
	}
	if r.g.cfg.Seeds == nil {
		return
	}
	var missing []string
	for _, seed := range r.g.cfg.Seeds() {
		if len(r.resolved[seed]) == 0 || len(r.missing(seed, alive)) > 0 {
			missing = append(missing, seed)
		} else {
			delete(r.failing, seed)
		}
	}
	var mu sync.Mutex // guards the rejoiner's maps while the goroutines below run
	var wg sync.WaitGroup
	for _, seed := range missing {
		wg.Go(func() { r.join(seed, alive, &mu) })
	}
	wg.Wait()
}

// missing returns the addresses of a seed that have no live peer, except those recently found to be redundant.
func (r *rejoiner) missing(seed string, alive map[netip.AddrPort]bool) []netip.AddrPort {
	var list []netip.AddrPort
	for _, a := range r.resolved[seed] {
		if alive[a] {
			delete(r.skipped, a)
		} else if since := time.Since(r.skipped[a]); since > skipFor || since > searchInterval && r.g.searches.Load() {
			list = append(list, a)
		}
	}
	return list
}

func (r *rejoiner) join(seed string, alive map[netip.AddrPort]bool, mu *sync.Mutex) {
	ctx, cancel := context.WithTimeout(r.g.ctx, streamTimeout)
	defer cancel()
	addrs, err := r.g.resolve(ctx, seed)
	mu.Lock()
	if err == nil {
		r.resolved[seed] = addrs
	}
	targets := r.missing(seed, alive)
	mu.Unlock()

	errs := r.g.contact(ctx, targets)
	mu.Lock()
	defer mu.Unlock()
	// A seed is reachable if any one of its addresses answers ("localhost" has two). Its other addresses are
	// then skipped for a while, because gossip finds any agents at those addresses anyway.
	ok := slices.ContainsFunc(r.resolved[seed], func(a netip.AddrPort) bool { return alive[a] }) ||
		slices.Contains(errs, nil)
	if ok {
		for _, target := range targets {
			r.skipped[target] = time.Now()
		}
	}
	r.logChange(seed, ok, errors.Join(append(errs, err)...))
}

// logChange logs when a seed becomes unreachable, and when it is reachable again.
func (r *rejoiner) logChange(seed string, ok bool, err error) {
	switch {
	case ok && r.failing[seed]:
		delete(r.failing, seed)
		r.g.cfg.Logger.Info("gossip: seed answers again after it was unreachable", "seed", seed)
	case !ok && !r.failing[seed] && r.g.ctx.Err() == nil:
		r.failing[seed] = true
		r.g.cfg.Logger.Warn("gossip: seed does not answer (a seed is a cluster member, or an agent listed in join)", "seed", seed, "err", err)
	}
}

// aliveAddrs returns the addresses of this agent and all live peers, including peers of other clusters.
func (g *Gossip) aliveAddrs() map[netip.AddrPort]bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	alive := map[netip.AddrPort]bool{}
	if s := g.session.Load(); s != nil {
		alive[s.at] = true
	}
	for _, p := range g.peers {
		if p.Alive {
			alive[p.at] = true
		}
	}
	return alive
}
