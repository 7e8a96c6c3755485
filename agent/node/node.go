package node

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"ha/agent/node/conflict"
	"ha/agent/node/fence"
	"ha/agent/node/lease"
	"ha/agent/node/mysqld"
	"ha/agent/node/observer"
	"ha/agent/node/rebuild"
	"ha/agent/node/received"
	"ha/agent/node/slowdown"
	"ha/agent/node/supervisor"
	"ha/internal/coded"
	"ha/internal/platform"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/memtable"
	"ha/raftfsm"
	"ha/xtra"
)

// Config configures a [Node].
type Config struct {
	ID      raftfsm.NodeID
	Version string // of the agent
	// DataDir is the directory of the token file, and RuntimeDir is the directory of the lease file.
	DataDir, RuntimeDir string

	// WitnessLog is nil unless the node is a witness that stores the binary log.
	WitnessLog WitnessLog
	// Mysqld is the node's server, or nil for a witness. MysqlDir is the server's data directory.
	Mysqld   *mysqld.Server
	MysqlDir string
	ErrorLog string // the path of the server's error log, if it has one
	// Scratch, if set, creates a temporary server on an empty data directory, to run CLONE when the node's own
	// mysqld does not start. The temporary server must not listen on the same address as that mysqld.
	Scratch func(dataDir string) *mysqld.Server
	// Stream uses the tool that the order names to copy the donor's data into dir, which does not exist yet, and sets
	// gtid_executed there. It reports the stage "verify" once the transfer is complete. Any server that it starts must
	// not use mysqld's address. If Stream is nil, rebuilds can only use CLONE.
	Stream func(ctx context.Context, o raftfsm.Order, dir string, progress func(mysqlctl.CloneProgress)) error
	// AwaitArchived, if set, waits until the binary log archive has the transactions in set, or cannot get
	// them. A rebuild calls it first, because the new data comes without binary logs.
	AwaitArchived func(ctx context.Context, set gtid.Set)
	// Refill, if set, reads the rows of the given MEMORY tables from the primary, and fails if this node is the
	// primary. order is the token of this node's last order.
	Refill func(ctx context.Context, order raftfsm.Token, tables []memtable.Table) (*memtable.Refill, error)
	// MayRestart, if set, reports whether this replica's mysqld can be restarted now without harming the cluster.
	MayRestart func(ctx context.Context) bool
	// BeginShutdown, if set, prepares the cluster for such a restart. end is called when mysqld has stopped.
	BeginShutdown func(ctx context.Context) (end func())
	// BackingUp, if set, reports whether a backup is reading the data.
	BackingUp func() bool
	// NoCopy, if set, returns why the agent must refuse to rebuild this node, or "" if it has no objection.
	NoCopy func() string
	// InMaintenance, if set, reports whether the node is under maintenance: mysqld is neither started nor killed.
	InMaintenance func() bool
	// Alone, if set, reports whether this node is the only member that has a mysqld or acknowledges commits.
	Alone func() bool
	// OnlyMember, if set, reports whether the Raft group consists of this node, so that no other can have been promoted.
	OnlyMember func() bool
	// Primary, if set, returns the node with which the others' data are compared.
	Primary func() raftfsm.NodeID
	// HasGap, if set, reports whether the cluster's state says that this node may not have the primary's data.
	HasGap func() bool
	// AwaitsLease, if set, is fence.Config.AwaitsLease.
	AwaitsLease func() bool
	// MayRelaxOrder, if set, is raftfsm.MayRelaxOrder for this node.
	MayRelaxOrder func(order raftfsm.Token, sourceUUID string) bool
	// PrimaryReport, if set, fetches the primary's last report, or returns nil.
	PrimaryReport func(context.Context) *raftfsm.Report
	// Record, if set, records a cluster event about this node.
	Record func(ctx context.Context, text string) error
	// CheckInstalled, if set, returns an error if the installed mysqld must not be started.
	CheckInstalled func(context.Context) error
	// StartTimeout limits a start of mysqld, including crash recovery. The default is 10 minutes.
	StartTimeout time.Duration

	// Cluster returns the cluster's ID.
	Cluster func() string
	// FillReport, if set, adds what the rest of the agent knows to each report. It must not block.
	FillReport func(*raftfsm.Report)
	// Send delivers a report to the coordinator and returns its grant. It is called concurrently.
	Send func(context.Context, raftfsm.Report) (raftfsm.Grant, error)
	// Opened and Closed, if set, add and remove the virtual IP when the node starts and stops serving as primary.
	// Neither may block. Opened gets the epoch and the end of the lease as time since boot, and is called again
	// at each renewal. succession is true if the server is read-only or dead and a new primary is expected
	// soon. Until then it is better to refuse client connections than to leave them unanswered.
	// Closed is also called at startup if the node is not serving.
	Opened func(epoch uint64, until time.Duration)
	Closed func(succession bool)
	// HangUp, if set, closes the connections to a dead mysqld that is still exiting. It must return soon.
	HangUp func()
	// Lead and Leave, if set, route clients to this node and away from it. Both are called repeatedly and must not block.
	// Lead is called once the lease for epoch is granted, and held reports whether that lease is still valid. The
	// promotion calls await to wait for the routing before it makes the server writable.
	Lead  func(epoch uint64, held func() bool) (await func(context.Context) error)
	Leave func()
	// Background holds background tasks that run for as long as the node does.
	Background []func(context.Context) error
	// Reader, if set, is told until when this node may hold the virtual IP for readers; 0 means that the node must
	// release the address. Reader must not block.
	Reader func(until time.Duration)

	// Step, if set, is called when an order's token is stored ("stored OP") and
	// when the order has run ("done OP"). Tests inject crashes there.
	Step func(step string)

	Clock lease.Clock // default SystemClock
	Log   *slog.Logger
}

// Node manages one agent's mysqld. It connects the supervisor, fence, observer, rebuilder and executor.
type Node struct {
	parts
	conflicts *conflict.Watcher
	id        string // random ID of this run of the agent
	place     xtra.Place
	exec      *executor
	acked     *received.Tracker // nil on a witness
	// closedForExit is true once StopForExit has made a primary read-only with no commit waiting.
	closedForExit atomic.Bool
	final         atomic.Pointer[raftfsm.FinalPosition] // the position at which it did so
}

// parts holds what a Node shares with its executor.
type parts struct {
	cfg    Config
	log    *slog.Logger
	md     *mysqld.Server
	tokens *lease.Tokens
	lease  *lease.Lease
	slow   *slowdown.Meter

	sup     *supervisor.Supervisor
	fence   *fence.Fence
	obs     *observer.Observer
	rebuild *rebuild.Rebuilder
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
	cfg.StartTimeout = cmp.Or(cfg.StartTimeout, 10*time.Minute)
	boot, err := platform.BootID()
	if err != nil {
		return nil, err
	}
	n := &Node{
		parts: parts{cfg: cfg, log: cfg.Log, md: cfg.Mysqld, slow: slowdown.New(cfg.Clock)},
		place: xtra.Place{DataDir: cfg.MysqlDir, OnMovedAside: func(was, is string) {
			cfg.Log.Warn("renamed an existing file, because its name is needed to replace the data directory", "was", was, "is", is)
		}},
		id: rand.Text(),
	}
	n.tokens, err = lease.OpenTokens(cfg.DataDir)
	if err != nil {
		return nil, err
	}
	n.lease, err = lease.Open(cfg.RuntimeDir, cfg.ID, boot, cfg.Clock)
	if err != nil {
		return nil, errors.Join(err, n.tokens.Close())
	}
	n.wire()
	return n, nil
}

// wire creates the node's components. A component reaches those that are created after it through callbacks.
func (n *Node) wire() {
	cfg := &n.cfg
	var md mysqld.Server // a witness has none of the parts
	if n.md != nil {
		md = *n.md
	}
	n.sup = supervisor.New(supervisor.Config{
		Server: supervisor.Server{Lifecycle: md.Lifecycle, Process: md.Process, Primary: md.Primary},
		Tokens: n.tokens, Clock: cfg.Clock, Log: n.log, DataDir: cfg.DataDir, StartTimeout: cfg.StartTimeout,
		InMaintenance: n.inMaintenance, Trigger: n.Trigger,
		Start:        func(ctx context.Context) error { return n.tryStart(ctx, n.rebuild.Active()) },
		AfterStart:   n.invalidate,
		SafeShutdown: func() bool { return n.Report().Flavor.SafeShutdown },
		OnAdopt:      func() { n.rebuild.InspectData() },
		OnDead:       n.onDead, OnExit: n.onExit,
	})
	n.fence = fence.New(fence.Config{
		Server: fence.Server{Process: md.Process, Connections: md.Connections, Primary: md.Primary, Monitor: md.Monitor},
		ID:     cfg.ID, Lease: n.lease, Tokens: n.tokens, Supervisor: n.sup, Clock: cfg.Clock, Log: n.log,
		InMaintenance: n.inMaintenance, Alone: cfg.Alone, AwaitsLease: cfg.AwaitsLease, Trigger: n.Trigger,
		Opened: cfg.Opened, Closed: cfg.Closed, Lead: cfg.Lead, Leave: cfg.Leave, Reader: cfg.Reader,
	})
	n.conflicts = conflict.New(conflict.Config{DataDir: cfg.MysqlDir, ErrorLog: cfg.ErrorLog, Log: n.log})
	housekeeping := make(chan struct{}, 1)
	observing := observer.Config{
		Server: observer.Server{Process: md.Process, Connections: md.Connections, Options: md.Options, Monitor: md.Monitor, Files: md.Files,
			Accounts: md.Accounts, Replica: md.Replica, Events: md.Events, Tables: md.Tables},
		Tokens: n.tokens, Supervisor: n.sup, Fence: n.fence, Clock: cfg.Clock, Log: n.log, DataDir: cfg.DataDir,
		InMaintenance: n.inMaintenance, Slowdown: n.slow, NewReport: n.newReport, Send: cfg.Send,
		OnReplicaLeftovers: func() { wait.Signal(housekeeping) },
		OnStatus:           n.onStatus,
	}
	if cfg.WitnessLog != nil {
		observing.FillWitness = cfg.WitnessLog.Fill
	}
	if n.md != nil {
		n.acked = received.Open(received.Config{DataDir: cfg.DataDir, Epoch: n.tokens.Now().Token.Epoch, Now: cfg.Clock.Boottime,
			NewestRelayLog: md.Files.NewestRelayLog, PrimaryReport: cfg.PrimaryReport, Log: n.log})
		observing.Received = n.acked
	}
	n.obs = observer.New(observing)
	rebuilding := rebuild.Config{
		Server: rebuild.Server{Recipient: recipient(&md), Files: md.Files, Replica: md.Replica},
		Place:  n.place, Tokens: n.tokens, Supervisor: n.sup, Fence: n.fence, Clock: cfg.Clock, Log: n.log,
		StartTimeout: cfg.StartTimeout, LastReport: n.Report, Trigger: n.Trigger, OnReplaced: n.invalidate, Primary: cfg.Primary, HasGap: cfg.HasGap,
		RunContext: func() context.Context { return n.exec.running() },
		Stream:     cfg.Stream, AwaitArchived: cfg.AwaitArchived, NoCopy: cfg.NoCopy, AgentDir: cfg.DataDir,
	}
	if cfg.Scratch != nil {
		rebuilding.Scratch = func(dir string) rebuild.Recipient { return recipient(cfg.Scratch(dir)) }
	}
	n.rebuild = rebuild.New(rebuilding)
	n.exec = &executor{parts: &n.parts, housekeeping: housekeeping, orderLock: make(chan struct{}, 1)}
	n.exec.ctx, n.exec.cancel = context.WithCancelCause(context.Background())
}

// onStatus records what a poll shows about the server's data.
func (n *Node) onStatus(st *mysqlctl.Status) {
	n.conflicts.Observe(st)
	n.rebuild.ObserveMarks(st.ServerUUID)
}

// NoteVerified is called when the server's data were found right, and their marks are removed.
func (n *Node) NoteVerified() { n.rebuild.NoteVerified() }

// recipient returns the parts of a server that receive a clone.
func recipient(md *mysqld.Server) rebuild.Recipient {
	return rebuild.Recipient{Lifecycle: md.Lifecycle, Process: md.Process, Connections: md.Connections, Cloner: md.Cloner}
}

// Close closes the token file and the lease file. Call it only after Run has returned.
func (n *Node) Close() error {
	n.sup.Flush()
	return errors.Join(n.tokens.Close(), n.lease.Close())
}

// Run connects to mysqld or starts it, and manages it until ctx ends. mysqld keeps running afterwards.
// Before anything else, Run fences a server that is writable without a lease.
func (n *Node) Run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	if n.md != nil {
		n.takeOverMysqld(ctx)
		n.conflicts.CatchUp()
		group.Go(func() error { return n.sup.Run(ctx) })
		group.Go(func() error { return n.fence.Run(ctx) })
		group.Go(func() error {
			// Kill a primary that begins to shut down, unless no commit can wait for a replica.
			commitsMayWait := func() bool { return n.obs.MayBePrimary() && !n.cfg.Alone() && !n.closedForExit.Load() }
			return n.sup.WatchShutdown(ctx, n.awaitStop, commitsMayWait)
		})
		group.Go(func() error { return n.sup.WatchManualStart(ctx) })
		group.Go(func() error { return n.obs.RunPolls(ctx) })
		group.Go(func() error { return n.acked.Run(ctx) })
		group.Go(func() error { return n.obs.RunDiskProbes(ctx) })
		group.Go(func() error { return n.exec.runHousekeeping(ctx) })
		group.Go(func() error { return n.rebuild.RunCleanup(ctx) })
		group.Go(func() error { return n.runRefill(ctx) })
		group.Go(func() error { return n.obs.RunChecks(ctx) })
	}
	if n.cfg.Record != nil {
		group.Go(func() error { return n.sup.RecordKills(ctx, n.cfg.Record) })
	}
	n.exec.start(ctx)
	if n.cfg.WitnessLog != nil {
		group.Go(func() error { return n.cfg.WitnessLog.Run(ctx) })
	}
	group.Go(func() error { return n.obs.RunReports(ctx) })
	for _, run := range n.cfg.Background {
		group.Go(func() error { return run(ctx) })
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

// Alert makes the node poll mysqld and send a report at once, and then report at the faster rate for a short time.
func (n *Node) Alert() { n.obs.Alert() }

// Report returns the last report.
func (n *Node) Report() raftfsm.Report { return n.obs.LastReport() }

// newReport returns a report with everything that does not come from polling mysqld.
func (n *Node) newReport() raftfsm.Report {
	r := raftfsm.Report{Node: n.cfg.ID, Run: n.id, AgentVersion: n.cfg.Version, Mysqld: raftfsm.MysqldNone,
		Token: n.tokens.Now().Token, LeaseEpoch: n.lease.Held(), Rebuild: n.rebuild.Report(), Slowdown: n.slow.Own(), Final: n.final.Load()}
	if n.cfg.FillReport != nil {
		n.cfg.FillReport(&r)
	}
	if n.md != nil {
		r.Problems = append(slices.Clip(r.Problems), n.sup.Problems(n.obs.Receiving)...)
	}
	r.BackupRunning = n.cfg.BackingUp != nil && n.cfg.BackingUp()
	n.rebuild.FillSpace(&r)
	n.exec.examined.fill(&r)
	return r
}

// invalidate clears the cached state of mysqld after the process has restarted or its data were replaced.
func (n *Node) invalidate() {
	n.closedForExit.Store(false)
	n.final.Store(nil)
	n.exec.examined.forget()
	n.fence.Reset()
	n.obs.Invalidate()
}

// Execute stores an order's token, runs the order and returns its answer. A repeated order runs
// again, because every order is idempotent. Execute returns soon after ctx ends.
func (n *Node) Execute(ctx context.Context, o raftfsm.Order) raftfsm.Answer {
	began := time.Now()
	a := raftfsm.Answer{Token: o.Token, Op: o.Op}
	err := n.exec.execute(ctx, o, &a)
	if err == nil {
		a.OK = true
		n.log.Info("order executed", "op", o.Op, "token", o.Token, "took", time.Since(began).Round(time.Millisecond))
	} else {
		a.Code, a.Err = cmp.Or(coded.CodeOf(err), coded.CodeFailed), err.Error()
		n.log.Debug("order failed", "op", o.Op, "token", o.Token, "code", a.Code, "err", err)
	}
	n.exec.pollAfter(o.Op, a.OK)
	return a
}
