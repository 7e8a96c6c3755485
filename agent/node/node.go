// Package node does everything that one agent does to its own mysqld: it watches
// it and reports, carries out orders, holds the lease and fences, starts mysqld
// again, and copies its data anew.
//
// The state is split among the packages below this one: lease, supervisor, fence,
// observer and rebuild. Each owns its locks and imports only those named before it.
// This package wires them together and executes the orders.
//
// It acts on orders and grants only, never on the agent's copy of the replicated
// state. What must survive the agent lies in two small files: the token of the
// last order, and the deadline of the lease.
package node

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"ha/agent/node/fence"
	"ha/agent/node/internal/nodeutil"
	"ha/agent/node/lease"
	"ha/agent/node/observer"
	"ha/agent/node/rebuild"
	"ha/agent/node/supervisor"
	"ha/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
	"ha/xtra"
)

// Config is what a node is made from.
type Config struct {
	ID      raftfsm.NodeID
	Version string // of the agent
	// DataDir holds the token file, RuntimeDir the lease.
	DataDir, RuntimeDir string

	// Keeper is that of a witness which keeps the binary log; nil: it does not.
	Keeper LogKeeper
	// Mysqld is nil for a witness. MysqlDir is its data directory.
	Mysqld   Mysqld
	MysqlDir string
	// Scratch makes a throw-away server on an empty data directory, to copy
	// with when the node's own does not start; nil: that is not possible. The
	// server must not listen where the own one does.
	Scratch func(dataDir string) Mysqld
	// Engines tells of the tools that copies can be made with here. Stream makes the
	// copy that an order asks for with one in dir, which does not exist but whose
	// parent does, and has mysqld on it know which transactions are in it; a server that
	// it starts for that is as Scratch's. The stage of its progress is "verify" when
	// nothing more comes from the donor. nil: only CLONE makes copies.
	Engines func() []raftfsm.EngineReport
	Stream  func(ctx context.Context, o raftfsm.Order, dir string, progress func(mysqlctl.CloneProgress)) error
	// AwaitArchived, if set, waits until an archive of binary logs holds that set, or
	// will not: a copy has none of them.
	AwaitArchived func(ctx context.Context, set gtid.Set)
	// Refill, if set, reads the MEMORY tables of the primary, for a node that has those
	// tables and was last given that order. It fails where this is the primary.
	Refill func(ctx context.Context, order raftfsm.Token, tables []mysqlctl.MemoryTable) (*mysqlctl.Refill, error)
	// MayRestart, if set, says that the cluster can do without this replica for a moment.
	MayRestart func(ctx context.Context) bool
	// Giving, if set, says that the data are being copied for a backup.
	Giving func() bool
	// NoCopy, if set, says why no copy can be put in the place of the data, beyond what
	// the node sees by itself; "": it can.
	NoCopy func() string
	// HandsOff, if set, says that a person works on this node: its mysqld is neither started nor
	// ended.
	HandsOff func() bool
	// Alone, if set, says that no other member has a mysqld or acknowledges: nobody could take over.
	Alone func() bool
	// Record, if set, adds an event about this node to those of the cluster.
	Record func(ctx context.Context, text string) error
	// StartTimeout bounds a start of mysqld, crash recovery included. Default
	// 10 minutes.
	StartTimeout time.Duration

	// Cluster is the id of the cluster, LastIndex the node's last Raft index.
	Cluster   func() string
	LastIndex func() uint64
	// Problems, if set, are those of the agent itself: they go into each report.
	Problems func() []raftfsm.Problem
	// Archived, if set, is the report's.
	Archived func() time.Time
	// Integrity, if set, tells of changes that bypassed the binary log.
	Integrity func() *raftfsm.Integrity
	// Send gives a report to the coordinator and returns its grant. It is
	// called from several goroutines.
	Send func(context.Context, raftfsm.Report) (raftfsm.Grant, error)
	// Opened and Closed, if set, are called when the node begins and ceases to
	// serve as primary: for the VIP. Opened gets the epoch and the end of the lease
	// on the boottime clock, and is called again with each grant. They must return
	// at once. Where Closed is called with succession the server is read-only or
	// gone, and the group may be about to have another one: until that is there,
	// clients are better refused here than not answered at all.
	// Closed is called at the start as well, if the node does not serve then.
	Opened func(epoch uint64, until time.Duration)
	Closed func(succession bool)
	// HangUp, if set, ends the connections to a dead mysqld whose process lasts. It must return soon.
	HangUp func()
	// Lead and Leave, if set, have clients come here, and end that. Lead is called when there is
	// a lease for an epoch and the server is about to be opened: held says whether that lease
	// lasts, and the opening waits for what is returned. Both must return at once, and are called
	// again and again.
	Lead  func(epoch uint64, held func() bool) (await func(context.Context) error)
	Leave func()
	// Beside are run as long as the node is.
	Beside []func(context.Context) error
	// Reader, if set, is called with the time until which this node may hold the
	// address of the readers; 0: it may not. It must return at once.
	Reader func(until time.Duration)
	// VIPs, if set, are the virtual IPs for the reports.
	VIPs func() []raftfsm.VIPReport

	// Step, if set, is called when an order's token is stored ("stored OP") and
	// when it was carried out ("done OP"): tests die there.
	Step func(step string)

	Clock lease.Clock // default SystemClock
	Log   *slog.Logger
}

// Node is one agent's hold on its mysqld. It wires the parts together, and does what involves several.
type Node struct {
	cfg    Config
	id     string // of this run of the agent; random
	log    *slog.Logger
	md     Mysqld
	place  xtra.Place
	tokens *lease.Tokens
	lease  *lease.Lease

	sup     *supervisor.Supervisor
	fence   *fence.Fence
	obs     *observer.Observer
	rebuild *rebuild.Rebuilder
	exec    *executor
}

// New opens the token file and the lease. Nothing is done to mysqld before Run.
func New(cfg Config) (*Node, error) {
	if cfg.Clock == nil {
		cfg.Clock = lease.SystemClock{}
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.Step == nil {
		cfg.Step = func(string) {}
	}
	if cfg.Alone == nil {
		cfg.Alone = func() bool { return false }
	}
	if cfg.StartTimeout == 0 {
		cfg.StartTimeout = 10 * time.Minute
	}
	boot, err := lease.BootID()
	if err != nil {
		return nil, err
	}
	n := &Node{
		cfg: cfg, log: cfg.Log, md: cfg.Mysqld,
		place: xtra.Place{DataDir: cfg.MysqlDir, Aside: func(was, is string) {
			cfg.Log.Warn("something was in the way of the data, and is put aside", "was", was, "is", is)
		}},
		id: rand.Text(),
	}
	if n.tokens, err = lease.OpenTokens(cfg.DataDir); err != nil {
		return nil, err
	}
	if n.lease, err = lease.Open(cfg.RuntimeDir, cfg.ID, boot, cfg.Clock); err != nil {
		return nil, errors.Join(err, n.tokens.Close())
	}
	n.wire()
	return n, nil
}

// wire creates the parts. Each calls the earlier ones directly, and the later ones through callbacks.
func (n *Node) wire() {
	cfg := &n.cfg
	n.sup = supervisor.New(supervisor.Config{
		Server: n.md, Tokens: n.tokens, Clock: cfg.Clock, Log: n.log, DataDir: cfg.DataDir, StartTimeout: cfg.StartTimeout,
		InMaintenance: n.inMaintenance, Trigger: n.Trigger,
		Start:      func(ctx context.Context) error { return n.tryStart(ctx, n.rebuild.Active()) },
		AfterStart: n.invalidate,
		OnAdopt:    func() { n.rebuild.InspectData() },
		OnDead:     n.onDead, OnExit: n.onExit,
	})
	n.fence = fence.New(fence.Config{
		ID: cfg.ID, Server: n.md, Lease: n.lease, Tokens: n.tokens, Supervisor: n.sup, Clock: cfg.Clock, Log: n.log,
		InMaintenance: n.inMaintenance, Alone: cfg.Alone, Trigger: n.Trigger,
		Opened: cfg.Opened, Closed: cfg.Closed, Lead: cfg.Lead, Leave: cfg.Leave, Reader: cfg.Reader,
	})
	tidy := make(chan struct{}, 1)
	observing := observer.Config{
		Server: n.md, Tokens: n.tokens, Supervisor: n.sup, Fence: n.fence, Clock: cfg.Clock, Log: n.log, DataDir: cfg.DataDir,
		InMaintenance: n.inMaintenance, NewReport: n.newReport, Send: cfg.Send,
		OnReplicaLeftovers: func() { nodeutil.Signal(tidy) },
	}
	if cfg.Keeper != nil {
		observing.FillWitness = cfg.Keeper.Fill
	}
	n.obs = observer.New(observing)
	rebuilding := rebuild.Config{
		Server: n.md, Place: n.place, Tokens: n.tokens, Supervisor: n.sup, Fence: n.fence, Clock: cfg.Clock, Log: n.log,
		StartTimeout: cfg.StartTimeout, LastReport: n.Report, Trigger: n.Trigger, OnReplaced: n.invalidate,
		RunContext: func() context.Context { return n.exec.running() },
		Stream:     cfg.Stream, AwaitArchived: cfg.AwaitArchived, NoCopy: cfg.NoCopy,
	}
	if cfg.Scratch != nil {
		rebuilding.Scratch = func(dir string) rebuild.Cloner { return cfg.Scratch(dir) }
	}
	n.rebuild = rebuild.New(rebuilding)
	n.exec = &executor{
		cfg: cfg, md: n.md, clock: cfg.Clock, log: n.log, tokens: n.tokens, lease: n.lease,
		sup: n.sup, fence: n.fence, obs: n.obs, rebuild: n.rebuild, inMaintenance: n.inMaintenance,
		tidy: tidy, turn: make(chan struct{}, 1),
	}
	n.exec.ctx, n.exec.cancel = context.WithCancelCause(context.Background())
}

// Close closes the files. Run must have returned.
func (n *Node) Close() error {
	n.sup.Flush()
	return errors.Join(n.tokens.Close(), n.lease.Close())
}

// Stored is what the node keeps of the orders it was given.
func (n *Node) Stored() lease.Stored { return n.tokens.Now() }

// Run takes mysqld over, or starts it, and looks after it until ctx ends. mysqld
// goes on running then. The start-up fence comes before anything else.
func (n *Node) Run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	if n.md != nil {
		n.takeCharge(ctx)
		group.Go(func() error { return n.sup.Run(ctx) })
		group.Go(func() error { return n.fence.Run(ctx) })
		group.Go(func() error {
			// On the only server no commit waits for a replica, and nobody could take over.
			return n.sup.WatchShutdown(ctx, n.restartUnmanaged, func() bool { return n.obs.MayBePrimary() && !n.cfg.Alone() })
		})
		group.Go(func() error { return n.sup.WatchManualStart(ctx) })
		group.Go(func() error { return n.obs.RunPolls(ctx) })
		group.Go(func() error { return n.obs.RunDiskProbes(ctx) })
		group.Go(func() error { return n.exec.keepTidy(ctx) })
		group.Go(func() error { return n.rebuild.RunCleanup(ctx) })
		group.Go(func() error { return n.keepRefilled(ctx) })
		group.Go(func() error { return n.obs.RunChecks(ctx) })
	}
	if n.cfg.Record != nil {
		group.Go(func() error { return n.sup.RecordKills(ctx, n.cfg.Record) })
	}
	n.exec.start(ctx)
	if n.cfg.Keeper != nil {
		group.Go(func() error { return n.cfg.Keeper.Run(ctx) })
	}
	group.Go(func() error { return n.obs.RunReports(ctx) })
	for _, keep := range n.cfg.Beside {
		group.Go(func() error { return keep(ctx) })
	}
	err := group.Wait()
	n.exec.stop()
	n.obs.Wait()
	_ = n.rebuild.Stop(context.Background())
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// Trigger sends a report at once.
func (n *Node) Trigger() { n.obs.Trigger() }

// Alert makes the node poll and report at once, and at the full rate for a moment.
func (n *Node) Alert() { n.obs.Alert() }

// Report returns the last report.
func (n *Node) Report() raftfsm.Report { return n.obs.LastReport() }

// newReport returns a report with everything that does not come from polling mysqld.
func (n *Node) newReport() raftfsm.Report {
	r := raftfsm.Report{Node: n.cfg.ID, Run: n.id, AgentVersion: n.cfg.Version, Mysqld: raftfsm.MysqldNone,
		Token: n.tokens.Now().Token, LeaseEpoch: n.lease.Held(), Rebuild: n.rebuild.Report()}
	if n.cfg.LastIndex != nil {
		r.LastIndex = n.cfg.LastIndex()
	}
	if n.cfg.Problems != nil {
		r.Problems = n.cfg.Problems()
	}
	if n.md != nil {
		r.Problems = append(slices.Clip(r.Problems), n.sup.Problems(n.obs.Receiving)...)
	}
	if n.cfg.Archived != nil {
		r.Archived = n.cfg.Archived()
	}
	if n.cfg.Integrity != nil {
		r.Integrity = n.cfg.Integrity()
	}
	if n.cfg.VIPs != nil {
		r.VIPs = n.cfg.VIPs()
	}
	if n.cfg.Engines != nil {
		r.Engines = n.cfg.Engines()
	}
	r.Giving = n.cfg.Giving != nil && n.cfg.Giving()
	n.rebuild.FillSpace(&r)
	n.exec.examined.fill(&r)
	return r
}

// invalidate drops what is known about mysqld, because the process or its data have changed.
func (n *Node) invalidate() {
	n.exec.examined.forget()
	n.fence.Reset()
	n.obs.Invalidate()
}

// Execute carries out an order and answers it. Its token is stored before
// anything is done (R7); the same order again is carried out again, as each is
// idempotent. It returns soon after ctx ends.
func (n *Node) Execute(ctx context.Context, o raftfsm.Order) raftfsm.Answer {
	began := time.Now()
	a := raftfsm.Answer{Token: o.Token, Op: o.Op}
	err := n.exec.execute(ctx, o, &a)
	if err == nil {
		a.OK = true
		n.log.Info("order carried out", "op", o.Op, "token", o.Token, "took", time.Since(began).Round(time.Millisecond))
	} else {
		a.Code, a.Err = coded.CodeFailed, err.Error()
		if word := coded.Word(err); word != "" {
			a.Code = word
		}
		n.log.Debug("order failed", "op", o.Op, "token", o.Token, "code", a.Code, "err", err)
	}
	n.exec.lookAfter(o.Op, a.OK)
	return a
}
