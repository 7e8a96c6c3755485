// Package monitor serves health checks, metrics and the status page for this node. It opens the ports, gathers the
// values, and decides which role load balancers see, also during a switchover. Start at monitor.go.
//
// The HTTP handlers are in package web, and the metrics are defined in package metrics. The cluster's health is
// computed in health/status.
package monitor

import (
	"context"
	"net"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"ha/agent/cluster"
	"ha/agent/component"
	"ha/agent/coordinator"
	"ha/agent/monitor/metrics"
	"ha/agent/monitor/web"
	"ha/api"
	"ha/config"
	"ha/health/status"
	"ha/internal/coded"
	"ha/internal/contain"
	"ha/internal/wait"
	"ha/internal/wire"
	"ha/raftfsm"
)

// Measurer is a component that adds to the metrics.
type Measurer interface {
	Measure(in *metrics.Input)
}

// Service serves health checks to load balancers, metrics to Prometheus, and the status page to browsers.
type Service struct {
	*component.Env
	Metrics *metrics.Exporter

	conn          *cluster.Conn
	secrets       func() wire.Secrets
	clusterStatus func(context.Context) (api.Status, error)
	components    func() []component.Component
	webProblems   sync.Map    // maps a configuration key to the reason why its listen address cannot be served
	open          atomic.Bool // this agent has opened mysqld for writes
	handOvers     handOverWatch
	pages         *contain.Part
}

// New returns the monitoring service. components lists the agent's components; each [Measurer] among them adds metrics.
func New(
	env *component.Env, conn *cluster.Conn, secrets func() wire.Secrets, status func(context.Context) (api.Status, error), components func() []component.Component,
) *Service {
	svc := &Service{Env: env, conn: conn, secrets: secrets, clusterStatus: status, components: components}
	svc.pages = env.Expendable.Add("the status page and the metrics", env.Log)
	svc.Metrics = metrics.New(svc.metricsInput)
	return svc
}

// Promoted records that mysqld is open for writes.
func (svc *Service) Promoted(uint64, time.Duration) { svc.open.Store(true) }

// Demoted records that mysqld no longer accepts writes, so that health checks need not wait for the next report.
func (svc *Service) Demoted(bool) { svc.open.Store(false) }

// nodeCacheTTL is how long the node's state is cached for health checks.
const nodeCacheTTL = 5 * time.Millisecond

// Run serves health checks and monitoring on the configured addresses, if there are any.
func (svc *Service) Run(ctx context.Context) error {
	withVerdict := func(ctx context.Context) (api.Status, error) { // the status page needs the health verdict, which an older coordinator omits
		st, err := svc.clusterStatus(ctx)
		state := svc.Cluster.CachedState()
		return status.Complete(&state, st), err
	}
	s := web.New(web.Config{
		Pages:   svc.pages,
		Token:   svc.token(),
		TLS:     svc.tlsConfig(),
		Node:    svc.cachedNode(),
		Status:  withVerdict,
		Log:     svc.Log,
		Metrics: svc.Metrics.Handler(svc.Log),
		Events:  func() api.Events { e, _ := svc.conn.Events(svc.Cluster.CachedState(), "", url.Values{}); return e },
	})
	component.RunAll(ctx,
		func(ctx context.Context) { svc.handOvers.run(ctx, svc.Cluster.Watch) },
		svc.serving("http.listen", func(c *config.Config) string { return c.HTTP.Listen }, s.Serve),
		svc.serving("http.agent_check", func(c *config.Config) string { return c.HTTP.AgentCheck }, s.ServeChecks),
	)
	return nil
}

// serving returns a function that serves at a configured address, and moves when the address changes.
func (svc *Service) serving(key string, address func(*config.Config) string, do func(context.Context, net.Listener) error) func(context.Context) {
	return func(ctx context.Context) {
		component.RunWith(ctx, svc.Env, address, func(ctx context.Context, addr string) {
			svc.serveAt(ctx, key, addr, do)
			svc.webProblems.Delete(key)
		})
	}
}

// listenRetry is the retry interval for a listen address that is in use or not yet assigned.
const listenRetry = 5 * time.Second

// serveAt listens on addr and calls do until ctx ends, retrying after errors. It does nothing if addr is empty.
func (svc *Service) serveAt(ctx context.Context, key, addr string, do func(context.Context, net.Listener) error) {
	for lastErr := ""; addr != "" && ctx.Err() == nil; {
		l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", addr)
		if err == nil {
			svc.webProblems.Delete(key)
			lastErr, err = "", do(ctx, l)
			_ = l.Close() // the listener may already be closed
		}
		if err != nil {
			svc.webProblems.Store(key, key+": "+err.Error())
			if err.Error() != lastErr {
				svc.Log.Warn("cannot serve health checks and monitoring", "key", key, "err", err)
				lastErr = err.Error()
			}
		}
		_ = wait.For(ctx, listenRetry)
	}
}

// Problems reports the HTTP and health check addresses on which the agent cannot listen. It returns nil on a witness.
func (svc *Service) Problems() (out []raftfsm.Problem) {
	if svc.Config.Witness {
		return nil
	}
	svc.webProblems.Range(func(_, text any) bool {
		out = append(out, raftfsm.Problem{Code: coded.CodeHTTP, Text: "cannot serve health checks and monitoring: " + text.(string)})
		return true
	})
	return out
}

// cachedNode returns a cached view of this node, so that frequent health checks are cheap.
func (svc *Service) cachedNode() func() web.Node {
	type cached struct {
		at  time.Time
		now web.Node
	}
	var last atomic.Pointer[cached]
	return func() web.Node {
		if k := last.Load(); k != nil && time.Since(k.at) < nodeCacheTTL {
			return k.now
		}
		now := svc.PublicNode()
		last.Store(&cached{time.Now(), now})
		return now
	}
}

// PublicNode returns this node as load balancers and routers see it.
func (svc *Service) PublicNode() web.Node { return svc.publicNode(svc.handOvers.recent()) }

func (svc *Service) publicNode(repointing bool) web.Node {
	out := web.Node{Role: web.RoleNone}
	if n := svc.Node(); svc.Config.Witness {
		out.Role = web.RoleWitness
	} else if n != nil {
		s, r := svc.Cluster.CachedState(), n.Report()
		out = dataNode(&s, svc.ID, &r, svc.open.Load(), repointing)
		if delay := svc.Config.Delay; delay > 0 && out.Lag == 0 && !r.Executed.Contains(s.Floor.Union(s.Checkpoint(s.Primary))) {
			out.Lag = delay // after it has connected, mysqld shows no lag until it reads its next transaction
		}
	}
	out.Name = svc.Config.Name
	return out
}

// dataNode returns the state that load balancers see for a node with a mysqld. open is true if the agent has
// opened the server for writes, which its report may not show yet. repointing is true if a switchover has just ended.
//
// The result does not change while a switchover can still be canceled, because load balancers close the
// sessions of a server that they take out of service.
func dataNode(s *raftfsm.State, id raftfsm.NodeID, r *raftfsm.Report, open, repointing bool) web.Node {
	out := web.Node{Role: web.RoleNone, Running: r.Mysqld == raftfsm.MysqldRunning, LagLimit: s.Policy.MaxAckerLag}
	m, member := s.Member(id)
	switch {
	case !member:
	case s.Primary != id:
		out.Role = web.RoleReplica
		out.Away = m.Leaving || m.Maintained() || api.RollingOf(s).Restarts(id) || s.MisleadsReaders(id, r)
		out.Replicates = coordinator.Reads(s, id, r)
		if c := r.Replica; c != nil {
			// Keep an acker or a spare in service during a switchover, although its source changes temporarily.
			kept := !m.Follower && (s.IsAcker(id) || s.NoPlaceFor(id) && !s.Rebuilding(id) && !s.Outdated(id))
			out.Replicates = out.Replicates || kept && c.IOError == "" && c.SQLError == "" && (handsOver(s) || repointing)
			out.Lag = c.Lag
		}
	case !r.ReadOnly && !r.SuperReadOnly && (s.Phase != raftfsm.PhaseRevoke || open && handsOver(s)):
		out.Role = web.RolePrimary
	}
	return out
}

// handsOver reports whether a planned change of primary is in progress. Unlike a failover, it can still be canceled.
func handsOver(s *raftfsm.State) bool {
	return s.Request != nil && (s.Request.Kind == raftfsm.RequestSwitchover || s.Request.Kind == raftfsm.RequestHandBack)
}

// repointTime is how long replicas may take to reconnect to the primary after a switchover has succeeded or failed.
const repointTime = 3 * time.Second

// handOverWatch records when a switchover ends, by this host's clock.
type handOverWatch struct {
	underWay atomic.Bool
	ended    atomic.Pointer[time.Time]
}

func (w *handOverWatch) run(ctx context.Context, watch func() (raftfsm.State, <-chan struct{})) {
	for ctx.Err() == nil {
		s, changed := watch()
		if now := time.Now(); w.underWay.Load() && !handsOver(&s) {
			w.ended.Store(&now)
		}
		w.underWay.Store(handsOver(&s))
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// recent reports whether a switchover is in progress, or ended within repointTime.
func (w *handOverWatch) recent() bool {
	if w.underWay.Load() {
		return true
	}
	ended := w.ended.Load()
	return ended != nil && time.Since(*ended) < repointTime
}
