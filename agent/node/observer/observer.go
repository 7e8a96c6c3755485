// Package observer polls mysqld and reports its state to the coordinator. It keeps what must be remembered or timed
// between polls: a hung server, a stalled disk, clients that wait for a global lock, and what a replica has received.
// Start at observer.go, then report.go.
//
// The queries are in mysqlctl. raftfsm decides what to do about a report, and health/status describes it to the
// operator.
package observer

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"ha/agent/node/fence"
	"ha/agent/node/lease"
	"ha/agent/node/mysqld"
	"ha/agent/node/received"
	"ha/agent/node/slowdown"
	"ha/agent/node/supervisor"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/conn"
	"ha/raftfsm"
)

const (
	// Heartbeat is how often a report is sent when nothing happens.
	Heartbeat = wait.Beat
	// PollWait is how long a report waits for a poll that has just begun. A poll usually takes 2 ms,
	// and a slow one must not delay the heartbeat.
	PollWait = 50 * time.Millisecond
	// pausedAfter is how late a report must be for the agent to conclude that its own process was paused or
	// short of CPU. The pause does not count as time during which mysqld failed to answer.
	pausedAfter = 2 * Heartbeat
	// maxSends is how many reports may await a reply at once, so that a dead coordinator does not block reporting.
	maxSends = 4
	// RefreshEvery is how often the observer rereads values that rarely change, such as accounts and the cluster ID.
	RefreshEvery = 10 * time.Second
)

// Server is the part of mysqld that the observer uses.
type Server struct {
	Process     mysqld.Process
	Connections mysqld.Connections
	Options     mysqld.Options
	Monitor     mysqld.Monitor
	Accounts    mysqld.Accounts
	Replica     mysqld.Replica
	Events      mysqld.Events
	Tables      mysqld.Tables
	Files       mysqld.Files
}

// Config configures an [Observer].
type Config struct {
	Server     Server // nil on a witness
	Tokens     *lease.Tokens
	Supervisor *supervisor.Supervisor
	Fence      *fence.Fence
	Received   *received.Tracker // nil on a witness
	Slowdown   *slowdown.Meter
	Clock      lease.Clock
	Log        *slog.Logger
	DataDir    string // the agent's data directory, not mysqld's

	// InMaintenance reports whether the node is under maintenance, which suspends the periodic checks.
	InMaintenance func() bool
	// NewReport returns a report with everything that does not come from polling mysqld.
	NewReport func() raftfsm.Report
	// FillWitness, if set, adds the state of a witness's binary log to a report. It runs under the observer's lock.
	FillWitness func(*raftfsm.Report)
	// Send delivers a report to the coordinator and returns the reply, which may renew this node's lease.
	Send func(context.Context, raftfsm.Report) (raftfsm.Grant, error)
	// OnReplicaLeftovers is called when a writable server still has the settings of a replica.
	OnReplicaLeftovers func()
	// OnStatus is called after each successful poll, before its report is sent.
	OnStatus func(*mysqlctl.Status)
}

// Observer polls mysqld and sends the reports. Polling and reporting run separately, so a hung
// mysqld delays no heartbeat.
type Observer struct {
	cfg    Config
	md     Server
	tokens *lease.Tokens
	sup    *supervisor.Supervisor
	fence  *fence.Fence
	clock  lease.Clock
	log    *slog.Logger

	checks  checks
	trigger chan struct{} // send a report now
	// probeNow asks for a probe of the disk.
	probeNow chan struct{}
	// writable is the time until which the agent itself kept a replica writable. Earlier polls do not fence it.
	writable atomic.Int64

	mu             sync.Mutex
	seen           bool // a poll of this mysqld has succeeded
	status         mysqlctl.Status
	at             time.Duration // time of the last answer
	asked          time.Duration // when the first poll since the last answer was requested
	awaited        bool          // a poll has been requested since the last answer
	err            error         // error of the last poll
	refused        error         // the error with which mysqld rejected the last poll; such a server is not hung
	timedOut       bool          // a poll has timed out since the last successful one
	dumping        bool          // mysqld is writing a core file
	accounts       []string
	locked         []string          // locked accounts
	logins         []raftfsm.Problem // accounts that cannot log in
	cluster        string
	disabledEvents int   // disabled scheduled events
	acked          int64 // commits acknowledged so far
	unwritable     unwritableTimer
	speed          diskSpeed
	ackedAt        time.Duration // when acked last grew, or no commit was waiting
	noTx           int64         // unacknowledged commits when semi-sync was last configured; -1 until read
	async          *asyncMark
	recount        time.Duration // polls that began before this time do not set noTx
	slowAt         time.Duration // when the accounts and the cluster ID were last read; 0 if never
	slowUntil      time.Duration // when that reading ended, or will at the latest; no poll is sent meanwhile
	stale          bool          // an order may have changed the accounts or the cluster ID
	slowPostponed  time.Duration // the accounts and the cluster ID are not reread before this time
	applierErr     applierError  // the last one
	disk           *raftfsm.Problem
	diskAt         time.Duration // when the disk problem was first seen
	probedAt       time.Duration // when the last finished probe of the disk began
	stalledAt      time.Duration // when waiting commits last caused a probe of the disk
	acks           ackMeter
	progress       receiving
	run            uint64 // incremented whenever the mysqld process or its data changes
	changes        uint64 // counts the calls of Refresh
	changesSeen    uint64 // changes when the last successful poll began
	seq            uint64
	last           raftfsm.Report
	due            time.Duration // when the next report is due
	compareDisks   bool          // see raftfsm.Grant
	idleInterval   time.Duration // report interval while idle; 0 for the default
	alert          time.Duration // the idle interval does not apply before this time
	changed        bool          // the last report contained a change, or came before busyUntil
	busyUntil      time.Duration // shortly after the last change
	resumed        time.Duration // when the agent itself resumed after a pause
	unwatchedFor   time.Duration // the length of that pause, if the server was writable and has not been polled since

	next  chan struct{} // closed when the next poll is done
	ask   chan struct{}
	slots chan struct{}
	sends sync.WaitGroup
}

// New returns an observer that has not polled yet.
func New(cfg Config) *Observer {
	return &Observer{cfg: cfg, md: cfg.Server, tokens: cfg.Tokens, sup: cfg.Supervisor, fence: cfg.Fence, clock: cfg.Clock, log: cfg.Log,
		probeNow: make(chan struct{}, 1), async: openAsyncMark(cfg.DataDir, cfg.Log),
		trigger: make(chan struct{}, 1), next: make(chan struct{}), ask: make(chan struct{}, 1), slots: make(chan struct{}, maxSends)}
}

// Invalidate drops the results of earlier polls. Call it when the mysqld process or its data have changed.
func (o *Observer) Invalidate() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.noticePause(o.clock.Boottime())
	o.endUnwatched()
	o.run++
	o.seen = false
	o.err = nil
	o.dumping = false
	o.slowAt = 0
	o.refused = nil
	o.timedOut = false
	o.accounts = nil
	o.locked = nil
	o.logins = nil
	o.cluster = ""
	o.ackedAt = 0
	o.noTx = -1
	o.acks = ackMeter{}
	o.applierErr = applierError{}
	if o.disk != nil && o.disk.Code == coded.CodeDiskWait { // the problem belonged to the previous process
		o.disk = nil
	}
}

// ResetUnacked restarts the count of unacknowledged commits with the next poll.
//
// mysqld counts from its start, and includes a commit that was in progress when it was set to wait. A barrier's
// acknowledgement covers all such commits.
func (o *Observer) ResetUnacked(now time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.noTx = -1
	o.recount = now
	o.async.set(false)
	o.accounts = nil
	o.cluster = ""
}

// Refresh is called after the agent has changed mysqld. Reports count as stale until the next poll, which also rereads
// the values that rarely change, such as accounts and the cluster ID.
func (o *Observer) Refresh() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.stale = true
	o.changes++
}

// PostponeRefresh keeps polls from rereading the accounts and the cluster ID before the given time.
func (o *Observer) PostponeRefresh(until time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.slowPostponed = until
}

// requestPoll asks for a poll that begins now, and returns a channel that is closed when it is done.
func (o *Observer) requestPoll(now time.Duration) <-chan struct{} {
	o.mu.Lock()
	if !o.awaited {
		o.asked = now
		o.awaited = true
	}
	done := o.next
	o.mu.Unlock()
	wait.Signal(o.ask)
	return done
}

// RunPolls polls mysqld on request until ctx ends.
func (o *Observer) RunPolls(ctx context.Context) error {
	for {
		select {
		case <-o.ask:
		case <-ctx.Done():
			return ctx.Err()
		}
		o.mu.Lock()
		done := o.next
		o.next = make(chan struct{})
		o.mu.Unlock()
		o.poll(ctx)
		close(done)
	}
}

// poll reads the status of mysqld once.
func (o *Observer) poll(ctx context.Context) {
	if !o.sup.IsUp() || o.sup.IsDead() {
		return
	}
	o.mu.Lock()
	o.noticePause(o.clock.Boottime())
	run, changes, unwatched := o.run, o.changes, o.unwatchedFor > 0
	o.mu.Unlock()
	began, disarms, epoch := o.clock.Boottime(), o.fence.DisarmCount(), o.tokens.Now().Token.Epoch
	st, err := o.readStatus(ctx)
	if c := st.Replica; err == nil && c != nil && c.SQLError.Number != 0 {
		limited, cancel := context.WithTimeout(ctx, o.queryTimeout())
		c.SQLError = o.md.Replica.WorkerError(limited, c.SQLError)
		cancel()
	}
	dumping, stopping := err != nil && o.md.Process.CoreDumping(), err != nil && o.sup.ShuttingDown()

	o.mu.Lock()
	if o.run != run {
		o.mu.Unlock()
		return
	}
	o.err = err
	o.dumping = dumping
	now := o.clock.Boottime()
	o.recordRefusal(err, stopping, now)
	if err == nil {
		o.noticeStall(&st, now)
		o.seen = true
		o.status = st
		o.at = now
		o.awaited = false
		o.changesSeen = changes
		o.acks.observe(&st, now)
		if st.Waiting == 0 || st.Source.YesTx != o.acked || o.ackedAt == 0 {
			o.acked = st.Source.YesTx
			o.ackedAt = now
		}
		if o.noTx < 0 && began >= o.recount {
			o.noTx = st.Source.NoTx
		}
		if began > o.recount && (commitsWithoutAcks(&st) || unwatched && !st.Source.On) {
			o.async.set(true)
		}
		if unwatched {
			o.unwatchedFor = 0
		}
	}
	every := RefreshEvery
	if len(o.locked) > 0 && st.SuperReadOnly { // until the primary's unlock has been replicated
		every = lockedEvery
	}
	outdated := o.stale || now-o.slowAt > every
	due := o.slowAt == 0 || (outdated && now >= o.slowPostponed)
	slow := err == nil && due
	if slow {
		o.slowAt = now
		o.stale = false
	}
	o.mu.Unlock()

	if err == nil && !st.SuperReadOnly && int64(began) >= o.writable.Load() {
		o.fence.FoundWritable(disarms) // a writable server without a lease is fenced, whoever made it writable
		if st.Replica != nil || st.ReplicaAckWanted {
			o.cfg.OnReplicaLeftovers()
		}
	}
	if err == nil {
		o.cfg.Received.Observe(epoch, run+changes, st)
		o.cfg.OnStatus(&st)
	}
	if slow {
		o.pollSlowFacts(ctx, run, st)
	}
}

// recordRefusal records whether mysqld refused a poll's connection, which shows that it is not hung. Once a poll has
// timed out, only a rejected login shows that, because a hung server can also refuse with "too many connections".
func (o *Observer) recordRefusal(err error, stopping bool, now time.Duration) {
	o.refused = nil
	switch {
	case err == nil:
		o.timedOut = false
	case stopping: // mysqld has removed its socket
	case conn.AccountRefused(err), conn.Refused(err) && !o.timedOut:
		o.refused = err
		o.at = now
		o.awaited = false
		o.timedOut = false
	case errors.Is(err, context.DeadlineExceeded):
		o.timedOut = true
	}
}

// silence returns how long mysqld has failed to answer a poll, or 0 if that is too short to count as a hang.
// Time during which no poll was waiting for an answer is not counted.
func (o *Observer) silence(now, upSince time.Duration) time.Duration {
	silent := now - max(o.at, o.asked-Heartbeat, upSince, o.resumed, o.slowUntil)
	if o.awaited && silent > o.answerTimeout() {
		return silent
	}
	return 0
}

// Hangs reports whether the mysqld process is running but does not answer queries.
func (o *Observer) Hangs() bool {
	if state, _ := o.sup.State(); state == raftfsm.MysqldHung {
		return o.sup.RefusedFromStart() == nil && o.cfg.Slowdown.Own() == 0 // an overloaded host may just need longer to connect
	}
	return o.silentFor() > 0
}

// silentFor returns how long a mysqld that was up has not answered, or 0 if it answers.
func (o *Observer) silentFor() time.Duration {
	upSince := o.sup.UpSince()
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.silence(o.clock.Boottime(), upSince)
}

// lockedEvery is how often a replica with locked replication accounts checks whether they have been unlocked.
const lockedEvery = time.Second

// pollSlowFacts reads the values that rarely change: the cluster ID, the accounts and the disabled events.
// These queries may wait for a lock, so their duration counts neither as silence nor as overload.
func (o *Observer) pollSlowFacts(ctx context.Context, run uint64, st mysqlctl.Status) {
	timeout := o.queryTimeout()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	o.mu.Lock()
	o.slowUntil = o.clock.Boottime() + timeout
	o.mu.Unlock()

	cluster, clusterErr := o.md.Tables.ClusterID(ctx)
	locked, lockedErr := o.md.Accounts.LockedAccounts(ctx)
	accounts, accountsErr := o.md.Accounts.ReplicationAccounts(ctx)
	if accountsErr == nil && accounts == nil {
		accounts = []string{}
	}
	logins, loginsErr := loginProblems(ctx, o.md)
	var disabledErr error
	disabled := 0
	if !st.SuperReadOnly {
		disabled, disabledErr = o.md.Events.DisabledEvents(ctx)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.slowUntil = o.clock.Boottime()
	if o.run != run {
		return
	}
	o.slowAt = o.slowUntil // polls must not be held up again at once
	if clusterErr == nil {
		o.cluster = cluster
	}
	if accountsErr == nil {
		o.accounts = accounts
	}
	if lockedErr == nil {
		o.locked = locked
	}
	if loginsErr == nil {
		o.logins = logins
	}
	if disabledErr == nil {
		o.disabledEvents = disabled
	}
}

// Receiving reports whether mysqld is connected to its source.
func (o *Observer) Receiving() bool {
	if !o.sup.IsUp() {
		return false
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.seen && o.status.Replica != nil && o.status.Replica.IOState == "Yes"
}

// MayBePrimary reports whether the server was promoted, may be writable, or has the semi-sync source side enabled.
func (o *Observer) MayBePrimary() bool {
	if o.tokens.Now().Role == lease.RolePrimary || o.fence.Armed() != 0 {
		return true
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.seen && (!o.status.SuperReadOnly || o.status.Source.Enabled)
}

// LastStatus returns the result of the last successful poll. If the current mysqld process has not answered
// a poll yet, it returns the zero status and false.
func (o *Observer) LastStatus() (st mysqlctl.Status, seen bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.seen {
		return mysqlctl.Status{}, false
	}
	return o.status, true
}

// SetCoreDumping records whether a dead mysqld is writing its core file.
func (o *Observer) SetCoreDumping(dumping bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.dumping = dumping
}

// WhileWritable runs f, which makes a replica writable for a moment. The replica is not fenced meanwhile.
func (o *Observer) WhileWritable(f func() error) error {
	o.writable.Store(math.MaxInt64)
	err := f()
	o.writable.Store(int64(o.clock.Boottime()))
	return err
}
