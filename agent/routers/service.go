// Package routers serves the routers that are connected to this agent. It sends them the routes, and drains them before
// a switchover. view.go builds what routers are told, including whether this node's mysqld is writable or fit for
// reads. Start at service.go.
//
// This is the agent's side: the router's side is in router/link, and the messages are in api/routing.
package routers

import (
	"cmp"
	"context"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"

	"ha/agent/cluster/rpc"
	"ha/agent/component"
	"ha/api"
	"ha/api/routing"
	"ha/internal/wait"
	"ha/mysqlctl/stored"
)

// maxRouters keeps routers from using up the agent's file descriptors.
const maxRouters = 2000

// Service accepts the connections of routers.
type Service struct {
	component.Defaults
	*Viewer
	env         *component.Env
	listener    net.Listener
	steps       atomic.Uint64 // the ID of the last step
	surveys     chan struct{} // signals that a router waits for a survey
	commits     *resolver
	readCatalog func(ctx context.Context, complete bool) (stored.Reading, error)

	mu      sync.Mutex
	routers map[*router]struct{}
}

// New returns the service for the authenticated connections from l.
func New(env *component.Env, l net.Listener, sources Sources) *Service {
	s := &Service{Viewer: newViewer(env, sources), env: env, listener: l, surveys: make(chan struct{}, 1), routers: map[*router]struct{}{},
		commits: newResolver(sources.Resolve)}
	s.readCatalog = s.readFromMysqld
	return s
}

// Routes serves the list of routers to commands.
func (s *Service) Routes(mux *http.ServeMux) {
	mux.HandleFunc("GET "+api.PathRouters, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("fresh") {
			s.refresh(r.Context(), routing.Heartbeat)
		}
		rpc.Reply(w, s.List(), nil)
	})
}

// Run serves routers until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	context.AfterFunc(ctx, func() { _ = s.listener.Close() }) // also closes the connections
	component.RunBounded(ctx, s.accept, s.publish, s.answerSurveys, s.watchCatalog)
	return nil
}

func (s *Service) accept(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	slots := make(chan struct{}, maxRouters)
	for {
		conn, err := s.listener.Accept()
		if err != nil {
			return
		}
		select {
		case slots <- struct{}{}:
			wg.Go(func() { s.serve(ctx, conn); <-slots })
		default:
			s.env.Log.Debug("too many routers", "remote", conn.RemoteAddr(), "limit", maxRouters)
			_ = conn.Close()
		}
	}
}

func (s *Service) serve(ctx context.Context, conn net.Conn) {
	defer conn.Close()
	r, err := greet(conn)
	if err != nil {
		s.env.Log.Debug("a router sent no valid first message", "remote", conn.RemoteAddr(), "err", err)
		return
	}
	s.mu.Lock()
	s.routers[r] = struct{}{}
	s.mu.Unlock()
	wait.Signal(s.changed)
	wait.Signal(s.catalogDue)
	log := s.env.Log.With("router", r.status.Load().Name, "host", r.host)
	log.Info("router connected")
	err = r.run(ctx, s.surveys, s.commits)
	s.mu.Lock()
	delete(s.routers, r)
	s.mu.Unlock()
	log.Info("router disconnected", "why", err)
}

// publish sends each change to the routers. Without routers it sleeps.
func (s *Service) publish(ctx context.Context) {
	for ctx.Err() == nil {
		s.awaitChange(ctx, s.push(s.all(), nil))
	}
}

func (s *Service) all() []*router {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.routers))
}

// current returns the routers that are not of release 0.3.0.
func (s *Service) current() []*router {
	return slices.DeleteFunc(s.all(), func(r *router) bool { return r.protocol == 0 })
}

// Connected reports whether any router is connected.
func (s *Service) Connected() bool { return len(s.all()) > 0 }

// List returns the connected routers, sorted by name.
func (s *Service) List() []api.RouterStatus {
	var out []api.RouterStatus
	for _, r := range s.all() {
		out = append(out, *r.status.Load())
	}
	slices.SortFunc(out, func(a, b api.RouterStatus) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Host, b.Host), slices.Compare(a.Listen, b.Listen))
	})
	return out
}
