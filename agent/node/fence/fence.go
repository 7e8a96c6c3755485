// Package fence keeps a server from accepting writes without a lease, and routes clients accordingly. When the lease
// ends, it removes the virtual IP, makes the server read-only and disconnects its clients, or has mysqld killed. Start
// at fence.go.
//
// The coordinator grants the lease, and package lease stores it. Stopping writes on the coordinator's order is in
// agent/node/seal.go.
package fence

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"ha/agent/node/lease"
	"ha/agent/node/mysqld"
	"ha/agent/node/supervisor"
	"ha/internal/wait"
	"ha/raftfsm"
)

const (
	// Timeout is how long the agent may take to set super_read_only, including killing the sessions that block it.
	Timeout = 500 * time.Millisecond
	// disconnectTimeout is how long the agent may take to kill the client sessions once the server is read-only.
	disconnectTimeout = time.Second
	// Tick is the longest time between two checks of the lease. One long timer would fire too late after a suspend,
	// because timers stop during a suspend and the lease does not.
	Tick = 250 * time.Millisecond
)

// Server is the part of mysqld that the fence uses.
type Server struct {
	Process     mysqld.Process
	Connections mysqld.Connections
	Primary     mysqld.Primary
	Monitor     mysqld.Monitor
}

// Config configures a [Fence].
type Config struct {
	ID         raftfsm.NodeID
	Server     Server // nil on a witness
	Lease      *lease.Lease
	Tokens     *lease.Tokens
	Supervisor *supervisor.Supervisor
	Clock      lease.Clock
	Log        *slog.Logger

	// InMaintenance reports whether the node is under maintenance, during which a writable server is not fenced.
	InMaintenance func() bool
	// Alone reports whether this node is the only member that could be the primary.
	Alone func() bool
	// AwaitsLease, if set, reports whether a primary that was found writable may stay so while the agent asks for a lease.
	// An agent that keeps crashing would otherwise close the server at each start, and never get as far as opening one.
	// That is as safe as the agent being down, because no promise about rows depends on a lease.
	AwaitsLease func() bool
	// Trigger makes the node send a report to the coordinator at once.
	Trigger func()

	// Opened, Closed, Lead, Leave and Reader are optional callbacks that route clients. See node.Config.
	Opened func(epoch uint64, until time.Duration)
	Closed func(succession bool)
	Lead   func(epoch uint64, held func() bool) (await func(context.Context) error)
	Leave  func()
	Reader func(until time.Duration)
}

// Fence makes the local server read-only when the node's lease ends.
type Fence struct {
	cfg    Config
	md     Server
	lease  *lease.Lease
	tokens *lease.Tokens
	sup    *supervisor.Supervisor
	clock  lease.Clock
	log    *slog.Logger

	readOnly readOnlyState
	read     reader

	epoch       atomic.Uint64 // the newest epoch that a coordinator has announced
	disconnects atomic.Uint64 // how often clients were disconnected
	// unfinished is true while fencing has begun, and the server is neither read-only nor killed.
	unfinished atomic.Bool
	// unleased is true while the server is left writable because of AwaitsLease.
	unleased atomic.Bool
	// served is true if this agent made the server writable as a primary, and has not fenced it since.
	served atomic.Bool

	mu      sync.Mutex
	gen     uint64 // the value of last when the fence was armed; 0 while it is disarmed
	last    uint64
	disarms uint64 // how often the fence was disarmed
	wake    chan struct{}
	open    bool // Opened was called, Closed not yet

	// notifyMu orders the calls of Opened and Closed: a concurrent grant must not put the VIP back on a
	// server that has just been fenced.
	notifyMu sync.Mutex
}

// New returns a Fence that assumes that the server is read-only until Arm is called.
func New(cfg Config) *Fence {
	return &Fence{cfg: cfg, md: cfg.Server, lease: cfg.Lease, tokens: cfg.Tokens, sup: cfg.Supervisor,
		clock: cfg.Clock, log: cfg.Log, wake: make(chan struct{}, 1)}
}

// Served reports whether this agent made the server writable as a primary and has not fenced it since.
func (f *Fence) Served() bool { return f.served.Load() }

// Unfinished reports whether fencing has begun, and the server is neither read-only nor killed.
func (f *Fence) Unfinished() bool { return f.unfinished.Load() }

// Disconnects returns how often the clients' sessions were killed.
func (f *Fence) Disconnects() uint64 { return f.disconnects.Load() }

// NewestEpoch returns the highest epoch that this node has seen in a reply from a coordinator.
func (f *Fence) NewestEpoch() uint64 { return f.epoch.Load() }

// Arm records that the server may be writable from now on.
func (f *Fence) Arm() {
	f.mu.Lock()
	f.last++
	f.gen = f.last
	f.mu.Unlock()
	wait.Signal(f.wake)
}

// FoundWritable arms the fence after a poll has found the server writable. The caller passes the DisarmCount from
// before the poll, so that the call is ignored if the server was made read-only in the meantime.
func (f *Fence) FoundWritable(disarms uint64) {
	f.mu.Lock()
	unknown := f.gen == 0 && f.disarms == disarms
	f.mu.Unlock()
	if unknown {
		f.Arm()
	}
}

// DisarmCount returns how many times Disarm has recorded that the server is no longer writable.
func (f *Fence) DisarmCount() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.disarms
}

// Armed returns 0 if the server is known to be read-only. Otherwise it returns a generation number for Disarm.
func (f *Fence) Armed() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.gen
}

// Disarm records that the server is not writable. It does nothing if Arm was called after Armed returned gen.
func (f *Fence) Disarm(gen uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.gen == gen {
		f.gen = 0
		f.disarms++
		f.unfinished.Store(false)
		f.unleased.Store(false)
		f.served.Store(false)
	}
}

// Run fences the server when the lease ends, regardless of any order in progress.
func (f *Fence) Run(ctx context.Context) error {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for ctx.Err() == nil {
		renewed := f.lease.Renewed()
		var due <-chan time.Time
		if f.Armed() != 0 {
			epoch, left := f.lease.Remaining()
			switch {
			case f.cfg.InMaintenance():
				left = Tick
			case left == 0 && f.LeaveWritable():
				left = Tick
			case left == 0:
				if !f.unfinished.Load() {
					f.log.Warn("mysqld may be writable without a valid lease: fencing", "epoch", epoch)
				}
				if !f.Enforce(ctx, true) {
					wait.Sleep(ctx, Tick)
				}
				continue
			case f.resumes() && f.tokens.Now().PrimaryEpoch == epoch: // the lease was renewed before the server became read-only
				f.NotifyOpened(f.lease.Deadline())
				f.Lead(epoch)
			}
			timer.Reset(min(left, wait.Next()))
			due = timer.C
		}
		select {
		case <-due:
		case <-renewed:
		case <-f.wake:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// LeaveWritable reports whether a primary without a lease is not fenced yet. It gets no virtual IP meanwhile.
func (f *Fence) LeaveWritable() bool {
	stored := f.tokens.Now()
	stillPrimary := stored.Role == lease.RolePrimary && f.NewestEpoch() <= stored.PrimaryEpoch
	if f.cfg.AwaitsLease == nil || !stillPrimary || !f.cfg.AwaitsLease() {
		return false
	}
	f.NotifyClosed(false)
	f.unleased.Store(true)
	return true
}

// resumes reports, once, that the server has remained writable after its clients were routed away.
func (f *Fence) resumes() bool {
	unfinished, unleased := f.unfinished.Swap(false), f.unleased.Swap(false)
	return unfinished || unleased
}

// Enforce removes the virtual IP and makes the server read-only. If that fails and MustKill returns true, it
// kills mysqld. If waitRollback is set, it first waits for killed statements to roll back. Enforce
// returns false if the server is neither read-only nor dead.
func (f *Fence) Enforce(ctx context.Context, waitRollback bool) bool {
	gen := f.Armed()
	if gen == 0 {
		return true
	}
	f.NotifyClosed(false) // clients that reach this server from now on could read stale data
	attempt := f.beginReadOnly(ctx)
	attempt.wait(ctx, Timeout)
	if waitRollback && attempt.rollingBack() {
		f.log.Warn("fenced: no client can write, and mysqld becomes read-only once a rollback finishes")
		f.unfinished.Store(true)
		attempt.waitForRollback(ctx)
	}
	switch err := attempt.end(); {
	case err == nil:
		f.DisconnectClients(ctx)
		f.log.Warn("fenced: mysqld is read-only")
	case ctx.Err() != nil:
		return false
	case f.md.Process.Alive() && !f.MustKill(err):
		if !f.unfinished.Swap(true) {
			f.log.Warn("cannot make mysqld read-only yet: trying again", "err", err)
		}
		return false
	default:
		if killed := f.sup.KillFor(ctx, supervisor.KillNotFenced, fmt.Errorf("the node holds no lease: %w", err)); killed != nil {
			f.log.Error("fencing failed: mysqld could be neither made read-only nor killed", "err", err, "kill", killed)
			return false
		}
		f.log.Warn("fenced: mysqld was killed", "why", err)
	}
	f.Disarm(gen)
	f.cfg.Trigger()
	return true
}

// DisconnectClients kills the clients' sessions, so that they look for the new primary.
func (f *Fence) DisconnectClients(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, disconnectTimeout)
	defer cancel()
	if err := f.md.Primary.KillClients(ctx); err != nil {
		f.log.Warn("cannot kill client sessions", "err", err)
		return
	}
	f.disconnects.Add(1)
}

// NotifyOpened tells the agent's components that the server accepts writes, so that the virtual IP is assigned.
func (f *Fence) NotifyOpened(epoch uint64, until time.Duration) {
	f.notifyMu.Lock()
	defer f.notifyMu.Unlock()
	f.mu.Lock()
	f.open = true
	f.served.Store(f.gen != 0)
	f.mu.Unlock()
	if f.cfg.Opened != nil {
		f.cfg.Opened(epoch, until)
	}
}

// NotifyClosed tells the agent's components that the server no longer accepts writes, and routes clients away.
func (f *Fence) NotifyClosed(succession bool) {
	f.notifyMu.Lock()
	defer f.notifyMu.Unlock()
	f.mu.Lock()
	was := f.open
	f.open = false
	f.mu.Unlock()
	if was && f.cfg.Closed != nil {
		f.cfg.Closed(succession)
	}
	f.Leave() // Lead may have routed clients here before the server became writable
}

func (f *Fence) renewed(epoch uint64, until time.Duration) {
	f.notifyMu.Lock()
	defer f.notifyMu.Unlock()
	if f.IsOpen() && until > 0 && f.cfg.Opened != nil {
		f.cfg.Opened(epoch, until)
	}
}

// IsOpen reports whether the node is serving clients as the primary: from NotifyOpened until NotifyClosed.
func (f *Fence) IsOpen() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.open
}

// ApplyGrant renews or ends this node's leases according to g, the coordinator's reply to a report sent at sentAt.
func (f *Fence) ApplyGrant(g raftfsm.Grant, sentAt time.Duration) {
	for known := f.epoch.Load(); known < g.Epoch && !f.epoch.CompareAndSwap(known, g.Epoch); {
		known = f.epoch.Load()
	}
	switch {
	case g.Epoch < f.tokens.Now().Token.Epoch: // a grant for a past epoch
	case g.Primary != f.cfg.ID:
		// Another node is the primary of a later epoch, so do not wait for the lease to expire.
		if epoch, _ := f.lease.Deadline(); g.Epoch > epoch {
			f.EndLease()
		}
	case g.Lease > 0:
		f.lease.Grant(g.Epoch, sentAt, g.Lease)
		f.renewed(f.lease.Deadline())
	}
	f.GrantReader(g.Reader, sentAt)
}

// EndLease gives up the lease, so that a writable server is fenced at once.
func (f *Fence) EndLease() {
	if f.lease.End() {
		wait.Signal(f.wake)
	}
}
