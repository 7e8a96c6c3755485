package agent

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"ha/agent/cluster"
	"ha/agent/component"
	"ha/agent/container"
	"ha/agent/container/firststart"
	"ha/agent/endpoint"
	"ha/agent/localdb"
	"ha/agent/membership/recovery"
	"ha/agent/node/lease"
	"ha/agent/restart/shutdown"
	"ha/agent/unattended"
	"ha/config"
	"ha/config/host"
	"ha/internal/coded"
	"ha/internal/hostnames"
	"ha/internal/wire"
	"ha/mysqlctl"
	"ha/raftnode"
)

// Agent is one node's daemon. Build it with New, and run it once with Run.
type Agent struct {
	// Step is a hook that lets tests crash the agent at a chosen point. If set before Run, it is called with
	// "committed KIND", "sending OP" and "answered OP" on the coordinator, and with "stored OP" and "done OP"
	// on the node that executes an order.
	Step func(step string)
	// BeforeGossipDial, if set before Run, is called before gossip connects to a peer. Tests make it
	// return an error, so that gossip declares the peers dead.
	BeforeGossipDial func() error

	cfg   config.Config
	sys   environment
	env   *component.Env
	conn  *cluster.Conn
	ids   *localdb.ServerIDs
	fatal chan error
	// firstStart is empty outside a container.
	firstStart mysqlctl.FirstStart
	container  container.Mode

	// Run sets the following fields before it starts any component.
	notifyInit func(state string)
	identity   *wire.Identity
	run        *unattended.Run
	early      earlyComponents

	// serving holds the parts of the agent that exist only in a cluster member. It is nil until the node has joined.
	serving atomic.Pointer[serving]
}

// New checks the configuration and reads the secret. It starts nothing. Errors carry an exit code.
func New(cfg config.Config, log *slog.Logger, version string) (*Agent, error) {
	cfg.SetDefaults()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if err := cfg.ReadSecret(); err != nil {
		return nil, err
	}
	a := &Agent{cfg: cfg, sys: realHost(log), fatal: make(chan error, 1)}
	a.env = &component.Env{Config: &a.cfg, Version: version, Log: log}
	a.conn, a.ids = cluster.New(a.env), &localdb.ServerIDs{Env: a.env}
	return a, nil
}

// raftStopTimeout limits the shutdown of Raft.
const raftStopTimeout = 3 * time.Second

// Run runs the agent. It returns nil when its context ends, and an error with an exit code if the agent cannot
// continue. It leaves mysqld running.
func (a *Agent) Run(requested context.Context) error {
	ctx, cancel := context.WithCancel(requested)
	var undo []func()
	defer func() {
		cancel()
		for _, f := range slices.Backward(undo) {
			f()
		}
	}()
	log := a.env.Log
	a.notifyInit = initNotifier(ctx, log)
	host.UseMyCnfUser(ctx, &a.cfg, log)
	host.SavePaths(ctx, &a.cfg, log)
	vip, err := endpoint.OpenVIP(a.env, a.sys.clock, a.conn.Gossip)
	if err != nil {
		return err
	}
	undo = append(undo, vip.Close)
	fresh, err := a.openDataDir()
	if err != nil {
		return err
	}
	server, err := a.listen(ctx)
	if err != nil {
		return err
	}
	undo = append(undo, func() { _ = server.Close() }, a.beginRun(requested))
	a.buildEarly(vip, server)
	if err := a.early.members.CheckNotCopy(ctx); err != nil {
		return err
	}
	if err := a.conn.Open(cluster.Options{Wire: server,
		Identity: a.identity, Routers: a.early.routers, Fail: a.fail, Outage: a.early.monitor.Metrics.Outage, Step: a.Step}); err != nil {
		return err
	}
	undo = append(undo, a.stopRaft, a.serveLocal())
	if err := a.writeClientInfo(); err != nil {
		log.Warn("cannot save how to reach this agent, so `ha` commands on this host will need --config", "err", err)
	}

	group, gctx := errgroup.WithContext(ctx)
	group.Go(func() error { return server.Serve(a.routes()) })
	for _, c := range a.early.all {
		group.Go(func() error { return a.env.Expendable.Of(c).Run(gctx, c.Run) })
	}
	group.Go(func() error {
		if err := a.early.members.Join(gctx, fresh, group.Go); err != nil {
			return err
		}
		return a.serve(gctx)
	})
	group.Go(func() error {
		select {
		case err := <-a.fatal:
			return err
		case <-gctx.Done():
			return nil
		}
	})
	group.Go(func() error { // close the port first, so that no caller waits for a reply that cannot come
		<-gctx.Done()
		a.conn.Raft.Halt() // components may take seconds to stop, and a leader renews no lease meanwhile
		return server.Close()
	})
	if err := group.Wait(); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

// beginRun finds out whether the agent keeps crashing. The result records a clean stop, if ctx has asked for one.
func (a *Agent) beginRun(ctx context.Context) (end func()) {
	var err error
	a.run, err = unattended.Begin(a.cfg.RuntimeDir, a.env.ID, cmp.Or[lease.Clock](a.sys.clock, lease.SystemClock{}))
	if err != nil {
		a.env.Log.Warn("cannot record the agent's start, so repeated crashes would go unnoticed", "err", err)
	}
	a.env.KeepsCrashing = a.run.KeepsCrashing
	if a.run.KeepsCrashing() {
		a.env.Log.Warn("the agent has crashed repeatedly, so mysqld acknowledges commits until it stays up")
	}
	return func() {
		if ctx.Err() != nil {
			_ = a.run.End() // otherwise the next run counts one crash too many
		}
	}
}

// listen opens the agent's port, and creates the HTTP clients that call other agents.
func (a *Agent) listen(ctx context.Context) (server *wire.Server, err error) {
	a.identity, err = wire.NewIdentity(wire.DeriveKeys(a.cfg.Secret), string(a.env.ID))
	if err != nil {
		return nil, coded.Failed("certificate: %w", err)
	}
	a.conn.Resolver = net.DefaultResolver
	if simulated, ok := a.sys.network.(hostnames.Resolver); ok {
		a.conn.Resolver = simulated
	}
	a.env.Names = hostnames.New(a.conn.Resolver, filepath.Join(a.cfg.DataDir, hostnames.File), a.env.Log)
	a.env.Network, a.env.CheckEngines = a.sys.network, a.sys.engines
	a.identity.Network, a.identity.Names = a.sys.network, a.env.Names
	a.env.HTTP, a.env.Streams = wire.HTTPClient(a.identity), wire.StreamClient(a.identity)
	server, err = wire.Listen(ctx, a.cfg.Listen, a.identity, a.env.Log)
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, coded.Failed("%w", err).WithHint("another agent or program uses this port: stop it, or choose another address with --listen")
	}
	if err != nil {
		return nil, coded.Failed("listen: %w", err)
	}
	return server, nil
}

func (a *Agent) stopRaft() {
	ctx, cancel := context.WithTimeout(context.Background(), raftStopTimeout)
	defer cancel()
	if err := a.conn.Raft.Shutdown(ctx); err != nil {
		a.env.Log.Debug("stop", "err", err)
	}
}

// fail stops the agent because Raft cannot continue.
func (a *Agent) fail(reason error) {
	a.early.recovery.KillIfGivenUp(reason)
	a.stopWith(cluster.RaftError(reason))
}

// stopWith makes Run return err, unless the agent is already stopping.
func (a *Agent) stopWith(err error) {
	select {
	case a.fatal <- err:
	default:
	}
}

// Run runs an agent until ctx ends or the agent fails. After `ha recover` it starts a new agent, which
// forms a new Raft group.
func Run(ctx context.Context, cfg config.Config, log *slog.Logger, version string) error {
	mode, err := container.Detect()
	if err != nil {
		return err
	}
	var first mysqlctl.FirstStart
	if mode.Enabled {
		if first, err = firststart.FromEnvironment(log); err != nil {
			return err
		}
		if err := mode.Prepare(&cfg, log); err != nil {
			return err
		}
		signal.Notify(make(chan os.Signal, 1), syscall.SIGTERM) // a second SIGTERM must not interrupt the stop
	}
	for {
		a, err := New(cfg, log, version)
		if err != nil {
			return err
		}
		a.firstStart, a.container = first, mode
		if err = a.runIn(ctx, mode); !errors.Is(err, recovery.ErrRestart) {
			return a.afterGivenUp(err)
		}
		log.Warn("restarting the agent to form a new Raft group, as `ha recover` requested")
	}
}

// runIn is like [Agent.Run]. In a container, the agent goes on after ctx ends until it has stopped mysqld.
func (a *Agent) runIn(ctx context.Context, mode container.Mode) error {
	if !mode.Enabled {
		return a.Run(ctx)
	}
	running, exit := context.WithCancelCause(context.WithoutCancel(ctx))
	defer exit(nil)
	defer context.AfterFunc(ctx, func() {
		var err error
		if a.env.Node() != nil { // mysqld starts only after the node has joined
			err = a.early.restart.StopForExit(running, mode.Grace)
		}
		exit(err)
	})()
	err := a.Run(running)
	if cause := context.Cause(running); errors.Is(cause, shutdown.ErrNotStopped) {
		return cause
	}
	return err
}

// afterGivenUp kills a primary's mysqld if `ha recover` has excluded this node from the cluster. The previous
// agent process may have died before it could kill mysqld.
func (a *Agent) afterGivenUp(err error) error {
	if !errors.Is(err, raftnode.ErrGivenUp) {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), shutdown.KillTimeout)
	defer cancel()
	if _, kill := shutdown.KillPrimary(ctx, a.cfg); kill != nil {
		a.env.Log.Error("this node was excluded by `ha recover`, but its mysqld could not be killed and may still be writable: stop it", "err", kill)
	}
	return err
}
