// Package link connects a router to the agents of its cluster. It gives the proxy its routes, announces switchovers to
// it, and reports its sessions. Start at link.go. identity.go chooses the cluster, topology.go merges its agents' views,
// and routes.go chooses the primary and the replicas. The agent's side is in agent/routers.
package link

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ha/api"
	"ha/api/routing"
	"ha/config"
	"ha/internal/catalog"
	"ha/internal/coded"
	"ha/internal/hostnames"
	"ha/internal/wire"
	"ha/router/proxy"
)

const (
	// firstContact is how long a starting router waits for an agent before it uses the routes in its state file. It
	// waits as long for configured agents outside the cluster, which may belong to its replacement.
	firstContact = time.Second
	// movingInterval is how often the sessions are reported while some are being moved.
	movingInterval = 50 * time.Millisecond
	// maxLockHolders keeps the status within the size limit of a message.
	maxLockHolders = 20
)

// Config configures a [Link].
type Config struct {
	// Name, Version and Listen are shown by `ha status`.
	Name, Version string
	Listen        []string
	// Agents are the addresses, host[:port], from which the members are learned.
	Agents []string
	// CredentialFile is read again for each connection.
	CredentialFile string
	// StateFile, if set, keeps the members and routes across restarts.
	StateFile string
	// MaxLag limits the lag of the replicas for reads. Zero selects the cluster's max_acker_lag.
	MaxLag time.Duration
	// ServerTLS requires verified TLS to every mysqld. Otherwise those connections are not encrypted.
	ServerTLS bool
	// Names has the IP addresses of agents and servers. The link keeps it up to date.
	Names *hostnames.Book
	Log   *slog.Logger
}

// Proxy is the part of [proxy.Proxy] that a link controls.
type Proxy interface {
	SetRoutes(proxy.Routes)
	SetCatalog(catalog.Catalog)
	SetExecuted(epoch uint64, gtids string)
	AwaitLocks(context.Context)
	Prepare(ctx context.Context, next *proxy.Server)
	Hold(context.Context)
	Release()
	Stats() proxy.Stats
}

// Link is a router's connection to all agents.
type Link struct {
	cfg     Config
	events  chan event
	file    *stateFile
	members atomic.Pointer[[]routing.Member] // of the latest state

	// Only Run uses these.
	topology *topology
	routes   proxy.Routes
	catalogs catalogs
	agents   map[string]*agent // by address

	mu       sync.Mutex
	reached  map[string]*agent // by member name
	obstacle Obstacle
}

// New reads the credential and the state file. It connects to nothing.
func New(cfg Config) (*Link, error) {
	if len(cfg.Agents) == 0 {
		return nil, coded.Usage("the address of an agent is missing").WithHint("Give one with --agent HOST[:PORT].")
	}
	cfg.Agents = slices.Clone(cfg.Agents)
	for i, addr := range cfg.Agents {
		cfg.Agents[i] = config.WithPort(addr, config.DefaultPort)
	}
	if _, err := readCredential(cfg.CredentialFile); err != nil {
		return nil, err
	}
	file := newStateFile(cfg.StateFile, cfg.Agents, cfg.Log)
	return &Link{
		cfg:      cfg,
		events:   make(chan event),
		file:     file,
		topology: newTopology(file.load(), cfg.ServerTLS, cfg.Agents...),
		agents:   map[string]*agent{},
	}, nil
}

// Agents returns how many members' agents are reached now.
func (l *Link) Agents() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.reached)
}

// agentOf returns the agent of the named member, or nil if it is not reached.
func (l *Link) agentOf(name string) *agent {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.reached[name]
}

// Survey implements [proxy.Config.Survey] by asking the server's agent about the given connection IDs.
func (l *Link) Survey(ctx context.Context, server string, sessions []uint32) (map[uint32]proxy.HiddenState, error) {
	a := l.agentOf(server)
	if a == nil {
		return nil, fmt.Errorf("the agent of %s is unreachable", server)
	}
	found, err := a.survey(ctx, sessions)
	if err != nil {
		return nil, fmt.Errorf("ask the agent of %s: %w", server, err)
	}
	hidden := map[uint32]proxy.HiddenState{}
	for id, names := range found.Variables {
		hidden[id] = proxy.HiddenState{Variables: names}
	}
	for _, id := range found.Locks {
		hidden[id] = proxy.HiddenState{Locks: true, Variables: found.Variables[id]}
	}
	return hidden, nil
}

// Obstacle returns what keeps the router from following its cluster.
func (l *Link) Obstacle() Obstacle {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.obstacle
}

// Run controls p until ctx ends, and then returns nil.
func (l *Link) Run(ctx context.Context, p Proxy) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { l.file.run(ctx) })
	l.members.Store(new(l.topology.Cluster.Members))
	wg.Go(func() { l.cfg.Names.Run(ctx, l.hosts) })
	hold := &holder{proxy: p, log: l.cfg.Log}
	defer hold.release()
	l.setRoutes(p, proxy.Routes{Why: l.topology.unreached})
	report := time.NewTimer(routing.Heartbeat)
	defer report.Stop()
	status := l.status(p)
	for began := time.Now(); ; {
		l.connect(ctx, &wg, status)
		var e event
		select {
		case <-ctx.Done():
			return nil
		case e = <-l.events:
			l.learn(e)
			if e.Refresh != 0 {
				status = l.status(p)
				report.Reset(l.report(status))
				e.from.queue(func(m *routing.FromRouter) { m.Refreshed = e.Refresh })
			}
		case <-hold.expired:
			l.cfg.Log.Warn("the switchover has not ended in time: transactions are no longer held back")
			hold.release()
		case <-report.C:
			status = l.status(p)
			report.Reset(l.report(status))
		}
		if t := l.topology; time.Since(began) < firstContact && (len(t.views) == 0 || !t.triedSeedsOutside(t.Cluster)) {
			e.skipStep()
			continue
		}
		if l.setRoutes(p, l.topology.routes(time.Now())) {
			report.Reset(movingInterval)
		}
		l.catalogs.deliver(p)
		l.passExecuted(p, e)
		hold.follow(l.topology.Cluster, l.routes)
		if step := e.Step; step != nil && l.topology.awaits(e.from.addr, *step) {
			hold.begin(ctx, *step, l.topology.next(), e.finishStep)
		} else {
			e.skipStep()
		}
		l.file.save(l.topology.knowledge)
	}
}

// connect keeps one connection to each configured address and each member.
func (l *Link) connect(ctx context.Context, wg *sync.WaitGroup, status *api.RouterStatus) {
	wanted := l.topology.addresses()
	for addr, a := range l.agents {
		if !slices.Contains(wanted, addr) {
			a.stop()
			delete(l.topology.contacts, addr)
			l.learn(event{from: a, err: context.Canceled})
			delete(l.agents, addr)
		}
	}
	for _, addr := range wanted {
		if l.agents[addr] == nil {
			ctx, stop := context.WithCancel(ctx)
			a := newAgent(&l.cfg, addr, status, stop)
			l.agents[addr] = a
			wg.Go(func() { a.run(ctx, l.events) })
		}
	}
}

// learn passes a view, or the loss of a connection, to the topology.
func (l *Link) learn(e event) {
	if l.agents[e.from.addr] != e.from {
		return
	}
	defer l.catalogs.learn(l.topology, e, time.Now())
	switch {
	case e.err != nil:
		l.topology.disconnected(e.from.addr, e.err)
	case e.View != nil:
		l.learnView(e.from, e.View)
	default:
		l.topology.confirm(e.from.addr, time.Now())
		return
	}
	reached := map[string]*agent{}
	for addr, v := range l.topology.views {
		if m, ok := l.topology.member(v.Node); ok {
			reached[m.Name] = l.agents[addr]
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reached, l.obstacle = reached, l.topology.obstacle()
}

// learnView merges a view, and ends the connections that it shows to be wrong.
func (l *Link) learnView(from *agent, v *routing.View) {
	was, connected := l.topology.Cluster.ID, slices.Collect(maps.Keys(l.topology.views))
	if err := l.topology.update(from.addr, *v, time.Now()); err != nil {
		from.refuse(err)
	} else if l.topology.misdirected(from.addr) {
		from.refuse(wire.ErrOtherNode)
	} else {
		l.learnAddresses(v)
	}
	if now := l.topology.Cluster.ID; was != "" && now != was {
		l.cfg.Log.Warn("following a restored cluster that replaces the former one", "cluster", now, "former", was, "agent", from.addr)
		for _, addr := range connected {
			l.agents[addr].refuse(errReplaced)
		}
	}
}

// learnAddresses lets the router reach the members in a view even if it has never resolved their names.
func (l *Link) learnAddresses(v *routing.View) {
	l.members.Store(new(l.topology.Cluster.Members))
	for name, ip := range v.Addresses {
		l.cfg.Names.Suggest(name, ip)
	}
}

// hosts returns the addresses of all agents and servers.
func (l *Link) hosts() []string {
	all := slices.Clone(l.cfg.Agents)
	for _, m := range *l.members.Load() {
		all = append(all, m.Agent, m.MySQL)
	}
	return all
}

func (l *Link) setRoutes(p Proxy, now proxy.Routes) (changed bool) {
	was := l.routes
	samePrimary := was.Cluster == now.Cluster && was.Epoch == now.Epoch && was.Why == now.Why && reflect.DeepEqual(was.Primary, now.Primary)
	if samePrimary && slices.Equal(was.Replicas, now.Replicas) {
		return false
	}
	l.routes = now
	p.SetRoutes(now)
	switch {
	case samePrimary:
		l.cfg.Log.Info("the replicas for reads have changed", "replicas", names(now.Replicas))
	case now.Primary == nil:
		l.cfg.Log.Info("no primary", "why", now.Why)
	default:
		l.cfg.Log.Info("using the primary", "name", now.Primary.Name, "address", now.Primary.Address, "epoch", now.Epoch)
	}
	return true
}

// passExecuted gives the proxy the GTIDs in a message, if that comes from the primary of its routes.
func (l *Link) passExecuted(p Proxy, e event) {
	if e.Executed != "" && l.routes.Primary != nil && l.topology.views[e.from.addr].Writable == l.routes.Epoch {
		p.SetExecuted(l.routes.Epoch, e.Executed)
	}
}

// report sends the status, or a heartbeat, to all agents. It returns the time until the next report.
func (l *Link) report(status *api.RouterStatus) time.Duration {
	for _, a := range l.agents {
		a.report(status)
	}
	if status.LastChange.Pending > 0 {
		return movingInterval
	}
	return routing.Heartbeat
}

func (l *Link) status(p Proxy) *api.RouterStatus {
	stats := p.Stats()
	st := &api.RouterStatus{
		Name:            l.cfg.Name,
		Version:         l.cfg.Version,
		Listen:          l.cfg.Listen,
		Epoch:           l.routes.Epoch,
		Why:             l.routes.Why,
		Replicas:        names(l.routes.Replicas),
		Sessions:        stats.Sessions[proxy.Write],
		ReadSessions:    stats.Sessions[proxy.Read],
		WithoutPassword: stats.WithoutPassword,
		LockHolders:     stats.LockHolders[:min(len(stats.LockHolders), maxLockHolders)],
	}
	if l.routes.Primary != nil {
		st.Primary = l.routes.Primary.Name
	}
	if c := stats.LastChange; c.Epoch == st.Epoch {
		st.LastChange = api.SessionCounts{Moved: c.Moved, Closed: c.Closed, Pending: c.Pending}
	}
	return st
}

func names(servers []proxy.Server) []string {
	out := []string{}
	for _, s := range servers {
		out = append(out, s.Name)
	}
	return out
}
