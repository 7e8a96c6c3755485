// Package agent runs one node: it observes its mysqld, leads when its Raft node
// is elected, executes orders, fences itself and serves the API.
package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"ha/agent/address"
	"ha/agent/coordinator"
	"ha/agent/engine"
	"ha/agent/hook"
	"ha/agent/integrity"
	"ha/agent/metrics"
	"ha/agent/node/lease"
	"ha/agent/node/supervisor"
	"ha/agent/notify"
	"ha/agent/purge"
	"ha/agent/sysvar"
	"ha/agent/witness"
	"ha/api"
	"ha/backup"
	"ha/backup/archive"
	"ha/backup/scheduler"
	"ha/coded"
	"ha/config"
	"ha/gossip"
	"ha/internal/wait"
	"ha/raftfsm"
	"ha/raftnode"
	"ha/raftnode/state"
	"ha/vip"
	"ha/wire"
)

// nodeSide is what an agent does to its own mysqld, or, for a witness, does not.
type nodeSide interface {
	Run(ctx context.Context) error
	Execute(ctx context.Context, o raftfsm.Order) raftfsm.Answer
	Report() raftfsm.Report
	Reigns() bool
	Trigger()
	Alert()
	EndForGood(ctx context.Context, reason supervisor.KillReason, cause error) error
	Close() error
}

// Agent is one node's daemon. Build it with New, run it once with Run.
type Agent struct {
	cfg     config.Config
	log     *slog.Logger
	version string
	id      raftfsm.NodeID
	env     environment

	secrets *secrets
	wire    *wire.Server
	client  *http.Client
	streams *http.Client // for copies
	raft    *raftnode.Node
	fsm     *state.FSM
	gossip  atomic.Pointer[gossip.Gossip]
	witness atomic.Pointer[witness.Log]
	coord   *coordinator.Coordinator
	node    atomic.Pointer[nodeSide]
	donor   atomic.Pointer[backup.Donor] // nil: no mysqld, or not yet
	copier  atomic.Pointer[engine.Donor] // likewise
	// engines are the tools of this host; nil: not known yet.
	engines atomic.Pointer[[]raftfsm.EngineReport]
	// outside is the source that a new cluster is to follow; nil: none.
	outside     *raftfsm.Outside
	looked      bool     // at data that are to be taken over, in this run
	webProblems sync.Map // by the key of the configuration; why nobody is answered there
	// open is true while mysqld is open for writes, as far as this agent has opened it.
	open atomic.Bool
	// candidate is set while this host waits for the other initial hosts.
	candidate atomic.Pointer[api.Candidate]
	// sourceClosed: the outside source takes no writes.
	sourceClosed atomic.Bool
	// outsideData is the option by which data lie outside of their directory.
	outsideData atomic.Pointer[string]
	// usedID is the server_id of mysqld, wantsID one that is not taken yet: others ask for them.
	usedID, wantsID atomic.Uint32
	// archive is nil where no binary logs are archived, or not yet.
	archive atomic.Pointer[archive.Archive]
	purger  atomic.Pointer[purge.Purger] // nil: no mysqld, or not yet
	vip     *vip.Manager                 // nil: no virtual IPs
	// integrity is nil where there is no mysqld, or not yet.
	integrity atomic.Pointer[integrity.Watcher]
	// keeper is nil where no backups are scheduled, or not yet.
	keeper atomic.Pointer[scheduler.Keeper]
	// noStore says why its store of objects cannot be used; nil: it can, or there is none.
	noStore atomic.Pointer[raftfsm.Problem]
	// unserved are the virtual IPs that mysqld does not listen on.
	unserved atomic.Pointer[[]raftfsm.Problem]
	trust    atomic.Pointer[trust] // nil: no mysqld, or not yet
	hooks    *hook.Runner          // nil: there are none
	// addresses and variables are nil where none are configured, or not yet.
	addresses atomic.Pointer[address.Mover]
	variables atomic.Pointer[sysvar.Keeper]
	people    atomic.Pointer[notify.Teller] // nil: nobody is told
	metrics   *metrics.Exporter
	notes     chan string
	fatal     chan error
	tellInit  func(state string) // how far this agent is
	// removed: the cluster has forgotten this node.
	removed atomic.Bool

	// Step, if set before Run, is called between the steps of what an agent does:
	// "committed KIND" and "sending OP", "answered OP" where it coordinates,
	// "stored OP" and "done OP" where it carries out. Tests die there.
	Step func(step string)
	// Whisper, if set before Run, is asked before gossip opens a stream to a peer: an
	// error is that of the stream. Tests have peers called dead so.
	Whisper func() error
}

// New checks the configuration and reads the secret; it starts nothing. Errors
// carry an exit code.
func New(cfg config.Config, log *slog.Logger, version string) (*Agent, error) {
	cfg.SetDefaults()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if err := cfg.ReadSecret(); err != nil {
		return nil, err
	}
	a := &Agent{cfg: cfg, log: log, version: version, env: host(log), fsm: state.New(), fatal: make(chan error, 1), notes: make(chan string, maxNotes)}
	a.metrics = metrics.New(a.measured)
	return a, nil
}

// stopBound is how long each part may take to stop.
const stopBound = 3 * time.Second

// Run starts the agent and returns when ctx ends (nil) or it cannot go on (an
// error with an exit code). mysqld is left running: it outlives its agent.
func (a *Agent) Run(ctx context.Context) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var undo []func()
	defer func() {
		cancel()
		for i := len(undo) - 1; i >= 0; i-- {
			undo[i]()
		}
	}()

	a.tellInit = heedInit(ctx, a.log)
	obeyMyCnf(ctx, &a.cfg, a.log)
	keepPlaces(ctx, &a.cfg, a.log)
	if err := a.openVIP(); err != nil {
		return err
	}
	if a.vip != nil {
		undo = append(undo, a.vip.Close)
	}
	for _, dir := range []string{a.cfg.DataDir, a.cfg.RuntimeDir} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return coded.Failed("make directory: %w", err)
		}
	}
	if err := makePrivate(&a.cfg); err != nil {
		a.log.Warn("others on this host may read the agent's files, which hold passwords", "dir", a.cfg.DataDir, "err", err)
	}
	id, fresh, err := raftnode.LoadOrCreateID(a.cfg.DataDir)
	if err != nil {
		return ownDirError("node id", err)
	}
	a.id = raftfsm.NodeID(id)
	if err := openStored(a.cfg.DataDir, fresh); err != nil {
		return err
	}
	identity, err := wire.NewIdentity(wire.DeriveKeys(a.cfg.Secret), id)
	if err != nil {
		return coded.Failed("certificate: %w", err)
	}
	a.secrets = a.newSecrets(identity)
	identity.Network = a.env.network
	a.client, a.streams = wire.HTTPClient(identity), wire.StreamClient(identity)
	a.wire, err = wire.Listen(ctx, a.cfg.Listen, identity, a.log)
	if errors.Is(err, syscall.EADDRINUSE) {
		return coded.Failed("%w", err).WithHint("another agent, or another program, has this port: stop it, or give this agent another --listen")
	}
	if err != nil {
		return coded.Failed("listen: %w", err)
	}
	undo = append(undo, func() { _ = a.wire.Close() })

	a.fsm.TooNew = a.fail
	a.raft, err = raftnode.Open(raftnode.Config{Dir: a.cfg.DataDir, ID: id, Addr: a.cfg.Advertise, FSM: a.fsm,
		Listener: a.wire.Raft(), Logger: a.log, Resolve: a.addressOf, Fatal: a.fail, Marks: a.raftMarks(id),
		Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			return wire.Dial(ctx, addr, wire.ProtoRaft, identity)
		}})
	if ended := a.fsm.Ended(); ended != nil {
		return raftError(ended)
	}
	if err != nil {
		return raftError(err)
	}
	undo = append(undo, func() { a.bounded(a.raft.Shutdown) })
	a.coord = a.newCoordinator()
	a.raft.OnAnswer(func(id string) { a.coord.Alive(raftfsm.NodeID(id)) })
	a.openHooks()

	undo = append(undo, a.serveLocal())
	if err := a.noteForClients(); err != nil {
		a.log.Warn("commands on this host have to be told of this agent with --config", "err", err)
	}
	group, gctx := errgroup.WithContext(ctx)
	group.Go(func() error { return a.wire.Serve(a.routes()) })
	group.Go(func() error { a.coordinate(gctx); return nil })
	group.Go(func() error { a.leaveFullDisk(gctx); return nil })
	group.Go(func() error { a.watchRemoval(gctx); return nil })
	group.Go(func() error { a.keepNoting(gctx); return nil })
	group.Go(func() error { return a.runVIP(gctx) })
	group.Go(func() error { return a.runHooks(gctx) })
	group.Go(func() error { a.watchServed(gctx); return nil })
	group.Go(func() error { a.shareConnected(gctx); return nil })
	group.Go(func() error { return a.serveOutsiders(gctx) })
	group.Go(func() error { a.tellPeople(gctx); return nil })
	group.Go(func() error { a.keepBackups(gctx); return nil })
	group.Go(func() error { a.keepLineage(gctx); return nil })
	group.Go(func() error { return a.watchFatal(gctx) })
	group.Go(func() error { return a.beMember(gctx, identity, fresh) })
	group.Go(func() error { // the port closes first: nobody waits for answers that cannot come
		<-gctx.Done()
		return a.wire.Close()
	})
	if err = group.Wait(); errors.Is(err, context.Canceled) {
		err = nil
	}
	return err
}

// openStored makes a new node's token file, and refuses to go on without an old
// one's: an agent that forgot the orders it obeyed would obey old ones again.
func openStored(dir string, fresh bool) error {
	if _, err := os.Stat(filepath.Join(dir, lease.TokenFile)); !fresh && errors.Is(err, fs.ErrNotExist) {
		return coded.Refused(coded.CodeTorn, "%s has a node id but no token file: part of it was lost", dir).
			WithHint("move all but mysqld's data out of it and start the agent with --join: it comes back as a new node under its old name")
	}
	t, err := lease.OpenTokens(dir)
	if err != nil {
		return ownDirError("token file", err)
	}
	return t.Close()
}

// watchFatal ends the agent for a reason that came up elsewhere.
func (a *Agent) watchFatal(ctx context.Context) error {
	select {
	case err := <-a.fatal:
		return err
	case <-ctx.Done():
		return nil
	}
}

// beMember forms or joins the cluster and then runs the node side.
func (a *Agent) beMember(ctx context.Context, identity *wire.Identity, fresh bool) error {
	if err := a.form(ctx, fresh); err != nil {
		return err
	}
	a.tellInit("READY=1\nSTATUS=" + a.cfg.Name + " is a member of a cluster: ha status")
	stop, err := a.startGossip(identity)
	if err != nil {
		return err
	}
	defer stop()
	return a.serveNode(ctx)
}

func (a *Agent) bounded(stop func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.Background(), stopBound)
	defer cancel()
	if err := stop(ctx); err != nil {
		a.log.Debug("stop", "err", err)
	}
}

// fail ends the agent: its node would block the group.
func (a *Agent) fail(reason error) {
	a.endGivenUp(reason)
	select {
	case a.fatal <- raftError(reason):
	default:
	}
}

// form makes this node a member of a cluster: the one its data dir names, the seeds',
// or a new one, if it may found and knows of no other.
func (a *Agent) form(ctx context.Context, fresh bool) error {
	servers := a.raftServers()
	begun := a.cluster() == "" && len(servers) == 1 && servers[0].ID == a.id // it stopped while it was founding
	switch {
	case a.cfg.BootstrapExpect > 0 && begun:
		return a.found(ctx)
	case a.cfg.BootstrapExpect > 0 && !a.raft.HasState():
		return a.bootstrap(ctx)
	case a.raft.HasState() && (len(a.cfg.Join) > 0 || a.cluster() != ""):
		if len(a.cfg.Join) > 0 { // it may have ended before it had stored its first entry
			a.raft.Expect()
		}
		go func() { // the group goes on meanwhile
			if err := a.resume(ctx); err != nil {
				select {
				case a.fatal <- err:
				default:
				}
			}
		}()
		return nil
	case len(a.cfg.Join) == 0:
		return a.foundUnlessKnown(ctx)
	}
	if fresh {
		a.log.Info("joining", "seeds", a.cfg.Join)
	}
	return a.join(ctx)
}

// startGossip begins to say who we are; the members and seeds are asked for the
// others.
func (a *Agent) startGossip(identity *wire.Identity) (stop func(), err error) {
	addr, err := net.ResolveUDPAddr("udp", a.cfg.Advertise)
	if err != nil {
		return nil, coded.Failed("advertise address %s: %w", a.cfg.Advertise, err)
	}
	a.secrets.steps.Lock() // it is not changed meanwhile
	defer a.secrets.steps.Unlock()
	g, err := gossip.Start(gossip.Config{Meta: a.meta(), Advertise: unmapped(addr.AddrPort()), Packets: a.wire.Packets(), Streams: a.wire.Gossip(),
		Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			if a.Whisper != nil {
				if err := a.Whisper(); err != nil {
					return nil, err
				}
			}
			return wire.Dial(ctx, addr, wire.ProtoGossip, identity)
		},
		Key: wire.DeriveKeys(a.secrets.now.String()).GossipKey(), Seeds: a.peers, Logger: a.log})
	if err != nil {
		return nil, coded.Failed("gossip: %w", err)
	}
	a.gossip.Store(g)
	return func() {
		if err := g.Stop(); err != nil {
			a.log.Debug("stop gossip", "err", err)
		}
	}, nil
}

// meta is what gossip says of this agent.
func (a *Agent) meta() gossip.Meta {
	return gossip.Meta{ID: string(a.id), Name: a.cfg.Name, Addr: a.cfg.Advertise, Cluster: a.cluster(), Version: a.version, Witness: a.cfg.Witness, Lineage: a.raft.Lineage().String(), MACs: a.macs()}
}

// keepMeta tells the others when a link has another MAC, as a bond may have, and a person when another agent
// lives with the id of this one.
func (a *Agent) keepMeta(ctx context.Context) {
	g := a.gossip.Load()
	if g == nil {
		return
	}
	tick := time.NewTicker(metaEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case why := <-g.Conflict():
			a.log.Error("another host has a copy of this agent's data_dir", "why", why)
		case <-tick.C:
			if err := g.SetMeta(a.meta()); err != nil {
				a.log.Warn("gossip does not tell of this agent's new links", "err", err)
			}
		}
	}
}

// metaEvery is how often it is looked whether links have changed.
const metaEvery = 10 * time.Second

func unmapped(ap netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(ap.Addr().Unmap(), ap.Port())
}

// peers are the addresses of the other agents: members first, then seeds.
func (a *Agent) peers() []string {
	var out []string
	seen := map[string]bool{a.cfg.Advertise: true}
	s := a.fsm.State()
	for _, m := range s.Members {
		if !seen[m.Address] {
			seen[m.Address] = true
			out = append(out, m.Address)
		}
	}
	for _, addr := range a.seeds() {
		if !seen[addr] {
			out = append(out, addr)
		}
	}
	return out
}

// newCoordinator wires a coordinator to Raft and to the orders' way out.
func (a *Agent) newCoordinator() *coordinator.Coordinator {
	return coordinator.New(coordinator.Config{Self: a.id, FSM: a.fsm, Raft: a.raft, Servers: a.raftServers, Change: a.changeVoters,
		Order: a.sendOrder, Answers: a.answers, News: a.askNews, Twin: a.twin, Log: a.log, Now: time.Now, Step: a.Step, Changed: a.changed})
}

// coordinate coordinates whenever this node leads.
func (a *Agent) coordinate(ctx context.Context) {
	var wg sync.WaitGroup
	stop := func() {}
	defer func() { stop(); wg.Wait() }()
	for {
		select {
		case <-ctx.Done():
			return
		case leading := <-a.raft.Leadership():
			stop()
			wg.Wait() // one coordinator at a time
			if !leading {
				continue
			}
			lctx, cancel := context.WithCancel(ctx)
			stop = cancel
			wg.Add(1)
			go func() {
				defer wg.Done()
				for lctx.Err() == nil && a.raft.IsLeader() {
					a.coord.Lead(lctx)
					_ = wait.For(lctx, 100*time.Millisecond) // the barrier failed; still the leader
				}
			}()
		}
	}
}

func (a *Agent) raftServers() []raftfsm.RaftServer {
	var out []raftfsm.RaftServer
	for _, s := range a.raft.Servers() {
		out = append(out, raftfsm.RaftServer{ID: raftfsm.NodeID(s.ID), Voter: s.Voter})
	}
	return out
}

// changeVoters carries out one change of the Raft configuration.
func (a *Agent) changeVoters(ctx context.Context, ch raftfsm.VoterChange, s raftfsm.State) error {
	m, _ := s.Member(ch.Node)
	switch ch.Kind {
	case raftfsm.VoterAdd:
		return a.raft.AddNonvoter(ctx, string(ch.Node), m.Address)
	case raftfsm.VoterPromote:
		return a.raft.Promote(ctx, string(ch.Node), m.Address)
	case raftfsm.VoterDemote:
		return a.raft.Demote(ctx, string(ch.Node))
	case raftfsm.VoterRemove:
		return a.raft.Remove(ctx, string(ch.Node))
	}
	return fmt.Errorf("unknown change %q", ch.Kind)
}

// serveLocal serves the unix socket for the command line on this host.
func (a *Agent) serveLocal() (stop func()) {
	path := localSocket(a.cfg.RuntimeDir, string(a.id))
	_ = os.Remove(path) // of an earlier run; the port is ours, so that one is gone
	l, err := a.env.local(path)
	if err != nil {
		a.log.Warn("no local socket", "path", path, "err", err)
		return func() {}
	}
	srv := &http.Server{Handler: a.local(), ReadHeaderTimeout: 5 * time.Second}
	go func() { _ = srv.Serve(l) }()
	return func() { _ = srv.Close() }
}
