package agent

import (
	"context"
	"net"
	"net/url"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"ha/agent/coordinator"
	"ha/agent/node"
	"ha/agent/web"
	"ha/api"
	"ha/coded"
	"ha/internal/wait"
	"ha/raftfsm"
	"ha/status"
)

// lookKept is for how long what balancers are told is not looked up again.
const lookKept = 5 * time.Millisecond

// serveOutsiders answers balancers and monitoring, if that is configured.
func (a *Agent) serveOutsiders(ctx context.Context) error {
	h := a.cfg.HTTP
	if h.Listen == "" && h.AgentCheck == "" {
		return nil
	}
	token, err := h.Token()
	if err != nil {
		a.log.Warn("monitoring gets no answer", "err", coded.Usage("http.token_file: %w", err))
	}
	withVerdict := func(ctx context.Context) (api.Status, error) { // the page needs one, also from an older coordinator
		st, err := a.Status(ctx)
		state := a.fsm.State()
		return status.Complete(&state, st), err
	}
	var handOvers handOverWatch
	s := web.New(web.Config{Token: token, TLS: h.TLS(), Look: a.looker(&handOvers), Status: withVerdict, Log: a.log, Metrics: a.metrics.Handler(a.log),
		Events: func() api.Events { e, _ := a.eventsOf(a.fsm.State(), "", url.Values{}); return e }})
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { handOvers.run(ctx, a.fsm.Watch); return nil })
	for _, serve := range []struct {
		key, addr string
		do        func(context.Context, net.Listener) error
	}{{"http.listen", h.Listen, s.Serve}, {"http.agent_check", h.AgentCheck, s.ServeChecks}} {
		if serve.addr == "" {
			continue
		}
		group.Go(func() error { a.serveAt(ctx, serve.key, serve.addr, serve.do); return nil })
	}
	return group.Wait()
}

// webAgain is how soon it is tried again to get an address that is taken, or not there yet.
const webAgain = 5 * time.Second

// serveAt serves an address until ctx ends. What goes wrong there is nothing to end an agent for.
func (a *Agent) serveAt(ctx context.Context, key, addr string, do func(context.Context, net.Listener) error) {
	for said := ""; ctx.Err() == nil; {
		l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", addr)
		if err == nil {
			a.webProblems.Delete(key)
			said, err = "", do(ctx, l)
			_ = l.Close() // do may have done so
		}
		if err != nil {
			a.webProblems.Store(key, key+": "+err.Error())
			if err.Error() != said {
				a.log.Warn("balancers and monitoring get no answer", "key", key, "err", err)
				said = err.Error()
			}
		}
		_ = wait.For(ctx, webAgain)
	}
}

// webProblem says why nobody is answered at an address that is configured.
func (a *Agent) webProblem() (out []raftfsm.Problem) {
	a.webProblems.Range(func(_, text any) bool {
		out = append(out, raftfsm.Problem{Code: coded.CodeHTTP, Text: "balancers and monitoring get no answer: " + text.(string)})
		return true
	})
	return out
}

// looker tells of this node. Thousands of questions a second cost as much as a few.
func (a *Agent) looker(handOvers *handOverWatch) func() web.Node {
	type kept struct {
		at  time.Time
		now web.Node
	}
	var last atomic.Pointer[kept]
	return func() web.Node {
		if k := last.Load(); k != nil && time.Since(k.at) < lookKept {
			return k.now
		}
		now := a.outward(handOvers.recent())
		last.Store(&kept{time.Now(), now})
		return now
	}
}

// outward is this node as balancers see it.
func (a *Agent) outward(repointing bool) web.Node {
	out := web.Node{Role: web.RoleNone}
	if n := a.node.Load(); a.cfg.Witness {
		out.Role = web.RoleWitness
	} else if n != nil {
		s, r := a.fsm.State(), (*n).Report()
		out = dataNode(&s, a.id, &r, a.open.Load(), repointing)
	}
	out.Name = a.cfg.Name
	return out
}

// dataNode describes a node with a mysqld. open says that its server has been opened for writes and
// not been closed since, which a report may show later. repointing says that a switchover has just ended.
//
// Balancers end the sessions of a server that they take out, so a switchover changes nothing here
// while it can still be given up.
func dataNode(s *raftfsm.State, id raftfsm.NodeID, r *raftfsm.Report, open, repointing bool) web.Node {
	out := web.Node{Role: web.RoleNone, Running: r.Mysqld == raftfsm.MysqldRunning, LagLimit: s.Policy.MaxAckerLag}
	m, member := s.Member(id)
	switch {
	case !member:
	case s.Primary != id:
		out.Role, out.Away = web.RoleReplica, m.Leaving || m.Maintained()
		out.Replicates = coordinator.Reads(s, id, r)
		if c := r.Replica; c != nil {
			// An acker may be pointed at the target of a switchover, and back.
			_, acker := s.Acker(id)
			out.Replicates = out.Replicates || acker && c.IOError == "" && c.SQLError == "" && (handsOver(s) || repointing)
			out.Lag = c.Lag
		}
	case !r.ReadOnly && !r.SuperReadOnly && (s.Phase != raftfsm.PhaseRevoke || open && handsOver(s)):
		out.Role = web.RolePrimary
	}
	return out
}

// handsOver reports whether a change of the primary is under way that the primary may decline.
func handsOver(s *raftfsm.State) bool {
	return s.Request != nil && (s.Request.Kind == raftfsm.RequestSwitchover || s.Request.Kind == raftfsm.RequestHandBack)
}

// repointTime is how long ackers have to connect to the primary after a switchover, whatever its outcome.
const repointTime = 3 * time.Second

// handOverWatch notes when a switchover ends, by this host's clock.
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

// recent reports whether one is under way, or has ended within repointTime.
func (w *handOverWatch) recent() bool {
	if w.underWay.Load() {
		return true
	}
	ended := w.ended.Load()
	return ended != nil && time.Since(*ended) < repointTime
}

// hookOpen keeps Agent.open up to date.
func hookOpen(c *node.Config, open *atomic.Bool) {
	opened, closed := c.Opened, c.Closed
	c.Opened = func(epoch uint64, until time.Duration) {
		open.Store(true)
		if opened != nil {
			opened(epoch, until)
		}
	}
	c.Closed = func(succession bool) {
		open.Store(false)
		if closed != nil {
			closed(succession)
		}
	}
}
