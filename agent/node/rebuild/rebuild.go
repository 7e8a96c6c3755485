// Package rebuild replaces a node's data by a copy from another member, and cleans up afterwards. It runs on the
// recipient. Start at rebuild.go, then copy.go and swap.go.
//
// raftfsm decides whether to rebuild and from which donor. The copy is made by mysqlctl (CLONE) or backup/engine, and
// xtra moves the directories.
package rebuild

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"syscall"
	"time"

	"ha/agent/node/fence"
	"ha/agent/node/lease"
	"ha/agent/node/mysqld"
	"ha/agent/node/supervisor"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
	"ha/xtra"
)

const (
	// progressEvery is the minimum interval between the extra reports that show a rebuild's progress.
	progressEvery = time.Second
	// copyStall is how long copying the donor's data may make no progress before it is cancelled. CLONE itself
	// would wait forever for a frozen donor. The limit is generous because DDL on the donor can pause CLONE.
	copyStall = 2 * time.Minute
	// DeniedFor is how long a donor may reject the recipient's account as unknown or locked: a new
	// member's account is created on the primary and has to replicate first.
	DeniedFor   = 10 * time.Second
	deniedPause = 300 * time.Millisecond
)

// Phases of a rebuild, in addition to those in raftfsm.
const (
	PhaseVerify = "verify"
	phaseSwap   = "swap"
	phaseStart  = "start"
)

// Recipient is a server that can receive a clone: the node's own, or a temporary one.
type Recipient struct {
	mysqld.Lifecycle
	Process     mysqld.Process
	Connections mysqld.Connections
	Cloner      mysqld.Cloner
}

// Server is the part of the node's own mysqld that a rebuild uses.
type Server struct {
	Recipient
	Files   mysqld.Files
	Replica mysqld.Replica
}

// Config configures a [Rebuilder].
type Config struct {
	Server       Server // nil on a witness
	Place        xtra.Place
	Tokens       *lease.Tokens
	Supervisor   *supervisor.Supervisor
	Fence        *fence.Fence
	Clock        lease.Clock
	Log          *slog.Logger
	StartTimeout time.Duration
	AgentDir     string // the agent's data directory

	// RunContext returns the context that a rebuild runs under, or nil if the node is not running.
	RunContext func() context.Context
	// LastReport returns the node's last report, and Trigger requests a new one.
	LastReport func() raftfsm.Report
	Trigger    func()
	// OnReplaced is called when the data have been replaced or removed.
	OnReplaced func()

	// The following callbacks are optional. They are documented in node.Config.
	Scratch       func(dataDir string) Recipient
	Stream        func(ctx context.Context, o raftfsm.Order, dir string, progress func(mysqlctl.CloneProgress)) error
	AwaitArchived func(ctx context.Context, set gtid.Set)
	NoCopy        func() string
	Primary       func() raftfsm.NodeID
	HasGap        func() bool
}

// Rebuilder replaces the node's data by a copy from a donor, one rebuild at a time.
type Rebuilder struct {
	cfg    Config
	md     Server
	place  xtra.Place
	tokens *lease.Tokens
	sup    *supervisor.Supervisor
	fence  *fence.Fence
	clock  lease.Clock
	log    *slog.Logger

	space diskSpace

	// dirs is held while a rebuild uses the directories next to the data directory.
	dirs sync.Mutex
	// recording is held while statefile.DoubtedData is read and then changed.
	recording sync.Mutex

	mu       sync.Mutex
	state    *raftfsm.RebuildReport // nil if this agent has run no rebuild
	running  bool
	floor    gtid.Set // transactions that the copied data must contain
	unlogged bool     // some nodes had tables that are in no binary log
	cancel   context.CancelCauseFunc
	done     chan struct{}
	swapped  chan struct{} // closed when the copied data have replaced the data directory

	fromPrimary bool // the donor is the primary
	doubted     bool // see noteDoubt
}

// New returns an idle rebuilder.
func New(cfg Config) *Rebuilder {
	return &Rebuilder{cfg: cfg, md: cfg.Server, place: cfg.Place, tokens: cfg.Tokens, sup: cfg.Supervisor,
		fence: cfg.Fence, clock: cfg.Clock, log: cfg.Log}
}

// Report returns a copy of the state of the current or last rebuild, or nil if there was none.
func (rb *Rebuilder) Report() *raftfsm.RebuildReport {
	rb.mu.Lock()
	defer rb.mu.Unlock()
	if rb.state == nil {
		return nil
	}
	state := *rb.state
	return &state
}

func (rb *Rebuilder) change(f func(*raftfsm.RebuildReport)) {
	rb.mu.Lock()
	defer rb.mu.Unlock()
	f(rb.state)
}

func (rb *Rebuilder) phase(name string) {
	rb.change(func(r *raftfsm.RebuildReport) { r.Phase = name })
	rb.cfg.Trigger()
}

// Active reports whether a rebuild is running.
func (rb *Rebuilder) Active() bool {
	rb.mu.Lock()
	defer rb.mu.Unlock()
	return rb.running
}

var errEnded = errors.New("the rebuild was cancelled")

// Stop cancels the rebuild and waits until it has ended, or until ctx ends.
func (rb *Rebuilder) Stop(ctx context.Context) error {
	rb.mu.Lock()
	cancel, done := rb.cancel, rb.done
	rb.mu.Unlock()
	if cancel == nil {
		return nil
	}
	cancel(errEnded)
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Begin starts the rebuild that o.Lease identifies, unless it has already begun. It cancels any other rebuild.
func (rb *Rebuilder) Begin(o raftfsm.Order) error {
	switch {
	case o.Source == nil || o.Lease == 0:
		return coded.Refused(coded.CodeFailed, "the rebuild order lacks the donor's address or the rebuild's lease number")
	case o.Engine.Streams() && rb.cfg.Stream == nil:
		return coded.Refused(coded.CodeFailed, "engine %q is not known to this agent", o.Engine)
	}
	if now := rb.Report(); now != nil && now.Index == o.Lease {
		return nil // a repeated order: the node's reports already show this rebuild's progress or result
	}
	_ = rb.Stop(context.Background())
	if err := rb.mayReplace(o.Token.Epoch); err != nil {
		return err
	}
	run := rb.cfg.RunContext()
	if run == nil {
		return coded.Refused(coded.CodeBusy, "the agent is stopping")
	}
	copying, cancel := context.WithCancelCause(run)
	done := make(chan struct{})
	fromPrimary := rb.cfg.Primary != nil && rb.cfg.Primary() == o.Source.Node
	rb.mu.Lock()
	rb.fromPrimary = fromPrimary
	rb.state = &raftfsm.RebuildReport{Index: o.Lease, Phase: raftfsm.CopyPreparing}
	rb.floor = o.Keep
	rb.unlogged = o.Unlogged
	rb.running = true
	rb.cancel = cancel
	rb.done = done
	rb.swapped = make(chan struct{})
	rb.mu.Unlock()
	go func() {
		defer close(done)
		defer cancel(nil)
		rb.dirs.Lock()
		defer rb.dirs.Unlock()
		rb.run(copying, o)
	}()
	return nil
}

// Cancel stops the rebuild that o.Lease identifies, if it is still running.
func (rb *Rebuilder) Cancel(ctx context.Context, o raftfsm.Order) error {
	if now := rb.Report(); now == nil || now.Index != o.Lease {
		return nil
	}
	return rb.Stop(ctx)
}

// mayReplace returns an error if the data must not be replaced: the node is the primary of the order's
// epoch or a later one, or its server is writable.
func (rb *Rebuilder) mayReplace(epoch uint64) error {
	if s := rb.tokens.Now(); s.Role == lease.RolePrimary && s.PrimaryEpoch >= epoch {
		return coded.Refused(coded.CodeFailed, "cannot rebuild the primary of epoch %d", s.PrimaryEpoch)
	}
	if rb.fence.Armed() != 0 {
		return coded.Refused(coded.CodeFailed, "cannot rebuild a writable server")
	}
	return nil
}

// run performs a rebuild and records its result.
func (rb *Rebuilder) run(ctx context.Context, o raftfsm.Order) {
	rb.log.Info("rebuild started", "lease", o.Lease, "donor", o.Source.Host, "port", o.Source.Port)
	began := time.Now()
	err := rb.tryRebuild(ctx, o)
	if cause := context.Cause(ctx); cause != nil && err != nil && !errors.Is(err, cause) {
		err = fmt.Errorf("%w: %w", cause, err)
	}
	if err != nil {
		rb.log.Warn("rebuild failed", "lease", o.Lease, "err", err)
		if rb.cfg.RunContext() != nil { // remove the partial copy, which may fill the disk, unless the agent is stopping
			if err := rb.discard(); err != nil {
				rb.log.Warn("cannot remove the partial copy that the failed rebuild left", "err", err)
			}
		}
	} else {
		rb.log.Info("rebuild done", "lease", o.Lease, "took", time.Since(began).Round(time.Millisecond))
	}
	rb.space.forget()
	if err != nil {
		rb.measure() // so that the next report shows the free space after the partial copy was removed
	}
	rb.mu.Lock()
	rb.running = false
	rb.state.Rate = 0
	if err != nil {
		rb.state.Err, rb.state.Code = err.Error(), transientCode(err)
	} else {
		rb.state.Done = true
	}
	rb.mu.Unlock()
	rb.cfg.Trigger()
}

// transientCode returns the error code if a copy failed for a temporary reason, or "".
func transientCode(err error) string {
	switch {
	case errors.Is(err, mysqlctl.ErrDenied):
		return coded.CodeDenied
	case errors.Is(err, mysqlctl.ErrLocked):
		return coded.CodeLocked
	case errors.Is(err, mysqlctl.ErrExpired):
		return coded.CodeExpired
	case errors.Is(err, mysqlctl.ErrCloneBusy):
		return coded.CodeDonorBusy
	case errors.Is(err, mysqlctl.ErrDiskFull), errors.Is(err, syscall.ENOSPC):
		return coded.CodeNoSpace
	}
	return ""
}

// discard removes partly copied data, or completes an interrupted swap of the data directory. It keeps mysqld
// from starting meanwhile.
func (rb *Rebuilder) discard() error {
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	if err := rb.sup.Hold(ctx); err != nil {
		return err
	}
	defer rb.sup.Release()
	_, err := rb.place.Recover()
	return err
}

// tryRebuild copies the donor's data, waits for the order to swap the data directory, and starts mysqld.
func (rb *Rebuilder) tryRebuild(ctx context.Context, o raftfsm.Order) error {
	if rb.place.Lease() == o.Lease { // the data directory was already replaced before the agent restarted
		old, _ := rb.place.Replaced()
		floor, err := gtid.Parse(old.Floor)
		if err != nil {
			return err
		}
		return rb.startCopy(ctx, o, floor)
	}
	if rb.cfg.NoCopy != nil { // the order may rest on a report from before the first check
		if why := rb.cfg.NoCopy(); why != "" {
			return errors.New(why)
		}
	}
	if err := rb.place.Prepare(); err != nil {
		return err
	}
	copier := rb.cloner
	if o.Engine.Streams() {
		copier = rb.streamer
	}
	clone, cleanUp, err := copier(ctx, o)
	if err != nil {
		return err
	}
	err = rb.place.Take(ctx, clone)
	cleanUp()
	if err != nil {
		return err
	}
	rb.phase(raftfsm.CopyReady)
	select {
	case <-rb.swapped:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	return rb.startCopy(ctx, o, o.Keep)
}
