// Package router runs `ha router`. It joins a proxy, which forwards and moves sessions, to a link, which learns the
// routes from the agents, and adds what a service needs: listeners, limits, metrics and a health check. Start at
// router.go. The work is done in the packages below this one:
//
//	proxy     forwards, holds and moves sessions
//	state     follows a session's state, and decides whether it can be moved
//	auth      logins and passwords
//	link      the connections to the agents, and the routes
//	sqlscan   what a statement may do to its session
//	protocol  MySQL's packets
//
// The agent's side is in agent/routers. Virtual IPs and other ways to reach the primary are in agent/endpoint.
package router

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"ha/internal/coded"
	"ha/internal/hostnames"
	"ha/internal/statefile"
	"ha/router/link"
	"ha/router/proxy"
)

var stateFile, clientsFile = statefile.Router.Name, statefile.RouterClients.Name

type router struct {
	options Options
	version string
	log     *slog.Logger
	link    *link.Link
	proxy   *proxy.Proxy
	health  *health
}

// Run serves clients until ctx ends, and then stops gracefully. It disables core dumps and sets the number of threads
// for the whole process.
func Run(ctx context.Context, o Options, log *slog.Logger, version string) error {
	r, err := newRouter(o, log, version)
	if err != nil {
		return err
	}
	if err := configureProcess(o.Threads); err != nil {
		return err
	}
	listeners, err := listenAll(o.endpoints())
	if err != nil {
		return err
	}
	return r.serve(ctx, listeners)
}

func newRouter(o Options, log *slog.Logger, version string) (*router, error) {
	if err := o.validate(); err != nil {
		return nil, err
	}
	host, _ := os.Hostname()
	o.Name = cmp.Or(o.Name, host)
	offered, err := clientTLS(o.TLSCert, o.TLSKey)
	if err != nil {
		return nil, err
	}
	var saved string
	if o.StateDir != "" {
		saved = filepath.Join(o.StateDir, hostnames.File)
	}
	names := hostnames.New(nil, saved, log)
	l, err := newLink(o, names, log, version)
	if err != nil {
		return nil, err
	}
	o.MaxConnections, err = connectionLimit(o.MaxConnections, openFileLimit(), log)
	if err != nil {
		return nil, err
	}
	config := proxy.Config{
		Wait: o.Wait, MaxConnections: o.MaxConnections, MaxPacket: int(o.MaxPacket), ReadFallback: o.ReadFallback,
		ClientTLS: offered, Survey: l.Survey, HideCrashes: o.HideCrashes, Names: names, Log: log,
	}
	if o.StateDir != "" {
		config.ClientsFile = filepath.Join(o.StateDir, clientsFile)
	}
	if o.ResolveCommits {
		config.Resolve = l.Resolve
	}
	p, err := proxy.New(config)
	if err != nil {
		return nil, err
	}
	return &router{options: o, version: version, log: log, link: l, proxy: p, health: &health{grace: o.Wait, obstacle: l.Obstacle}}, nil
}

func newLink(o Options, names *hostnames.Book, log *slog.Logger, version string) (*link.Link, error) {
	cfg := link.Config{
		Name: o.Name, Version: version, Agents: o.Agents, CredentialFile: o.CredentialFile,
		Listen: slices.Concat(o.Listen, o.ReadListen), MaxLag: o.MaxLag, ServerTLS: o.ServerTLS, Names: names, Log: log,
	}
	if o.StateDir != "" {
		if err := os.MkdirAll(o.StateDir, 0o700); err != nil {
			return nil, coded.Usage("--state-dir: %w", err).WithHint("Give a directory that this user can write to.")
		}
		cfg.StateFile = filepath.Join(o.StateDir, stateFile)
	}
	return link.New(cfg)
}

// serve runs until ctx ends or a part of the router fails. It closes the listeners.
func (r *router) serve(ctx context.Context, listeners []listener) error {
	// The link outlives ctx, because the last sessions may still be waiting for a switchover.
	linkCtx, stopLink := context.WithCancel(context.WithoutCancel(ctx))
	parts, ctx := errgroup.WithContext(ctx)
	parts.Go(func() error { return r.link.Run(linkCtx, watchedProxy{r.proxy, r.health}) })
	web := newHTTPServer(r.health, r.snapshot, r.log)
	var clients []listener
	for _, l := range listeners {
		if l.port == "" {
			parts.Go(func() error { return except(http.ErrServerClosed, web.Serve(l.Listener)) })
			parts.Go(func() error { r.health.watch(ctx, r.proxy.ProbePrimary); return nil })
			continue
		}
		clients = append(clients, l)
		parts.Go(func() error { return r.proxy.Serve(l.Listener, l.port) })
	}
	o := &r.options
	r.log.Info("router started", "name", o.Name, "version", r.version, "listen", strings.Join(o.Listen, ","),
		"read_listen", strings.Join(o.ReadListen, ","), "max_connections", o.MaxConnections, "threads", runtime.GOMAXPROCS(0))
	// Clients can connect and wait from now on, so a cluster that is down does not hold up this host's boot.
	notifyInit(r.log, "READY=1")

	<-ctx.Done()
	r.drain(linkCtx, clients)
	stopLink()
	_ = web.Close()
	return parts.Wait()
}

// drain refuses new clients, and gives open transactions until the stop timeout to finish.
func (r *router) drain(ctx context.Context, clients []listener) {
	r.health.stop()
	for _, l := range clients {
		_ = l.Close()
	}
	r.log.Info("stopping after the open transactions; a second signal stops at once", "timeout", r.options.StopTimeout)
	notifyInit(r.log, "STOPPING=1")
	ctx, cancel := context.WithTimeout(ctx, r.options.StopTimeout)
	defer cancel()
	r.proxy.Shutdown(ctx)
}

func (r *router) snapshot() snapshot {
	return snapshot{
		Stats: r.proxy.Stats(), routes: r.proxy.Routes(), agents: r.link.Agents(),
		name: r.options.Name, version: r.version, maxConnections: r.options.MaxConnections,
	}
}

// except returns err unless it is the expected one.
func except(expected, err error) error {
	if errors.Is(err, expected) {
		return nil
	}
	return err
}

// watchedProxy tells the health check about each change of the routes.
type watchedProxy struct {
	*proxy.Proxy
	health *health
}

func (p watchedProxy) SetRoutes(routes proxy.Routes) {
	p.Proxy.SetRoutes(routes)
	p.health.setPrimary(routes.Primary != nil)
}
