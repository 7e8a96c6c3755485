// Package received remembers what mysqld has acknowledged, so that a failover notices a discarded relay log. Start at
// [Tracker].
//
// After RESET REPLICA, CHANGE REPLICATION SOURCE or, on MariaDB, STOP SLAVE and START SLAVE, a server has no trace of the
// transactions that it had not applied. The agent knows them from its polls. For a time without polls, it can only
// tell from the relay log's files that some may be gone.
package received

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"ha/internal/platform"
	"ha/internal/statefile"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

const (
	// unwatchedAfter is the gap between two polls after which the relay log is checked.
	unwatchedAfter = 3 * time.Second
	// reportAge exceeds the age of the position in a working primary's report.
	reportAge = 3 * time.Second
	// timeout limits each wait for a disk or for the primary.
	timeout = 2 * time.Second
)

// Config configures a [Tracker].
type Config struct {
	DataDir string // the agent's
	Epoch   uint64 // of the last order
	Now     func() time.Duration
	// NewestRelayLog returns the path of that file, or "" if there is none.
	NewestRelayLog func() (string, error)
	// PrimaryReport, if set, fetches the primary's last report, or returns nil.
	PrimaryReport func(context.Context) *raftfsm.Report
	Log           *slog.Logger
}

// Tracker follows what one mysqld acknowledges. The parameter changes of its methods counts the agent's own changes to
// mysqld, which may start a new relay log without losing anything.
type Tracker struct {
	cfg   Config
	file  statefile.Path
	wake  chan struct{}
	saved record // belongs to Run

	mu        sync.Mutex
	record    record
	receives  bool // the node is an acker, and its receiver is started
	agentAcks bool
	behind    bool // the applier is more than one poll behind
	polledAt  time.Duration
	changes   uint64
	doubtedAt time.Duration
	unchecked relayLog // a log that could not be checked in time, and must be checked again
}

// Open reads what an earlier agent has saved. Call it before the agent changes anything on mysqld.
func Open(cfg Config) *Tracker {
	t := &Tracker{cfg: cfg, file: statefile.Received.In(cfg.DataDir), wake: make(chan struct{}, 1)}
	t.polledAt, t.doubtedAt = cfg.Now(), cfg.Now()
	saved, _, err := statefile.ReadJSON[record](t.file)
	t.saved = saved
	t.record = saved
	if err != nil {
		t.record.Epoch = cfg.Epoch
		t.doubt(err.Error())
	}
	t.checkRelayLog(saved.Relay)
	return t
}

// NoteHandOver saves what an agent saves when it exits, for one that has died. mysqld is about to acknowledge in its place.
func NoteHandOver(cfg Config, st mysqlctl.Status) {
	t := Open(cfg)
	st.ReplicaAckWanted = true
	t.Observe(cfg.Epoch, 0, st)
	t.save(true)
}

func (t *Tracker) doubt(why string) {
	t.cfg.Log.Warn("mysqld may lack transactions that it has acknowledged: no failover relies on it until the primary has answered",
		"why", why)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.record.Incomplete = true
	t.record.Relay = relayLog{}
	t.doubtedAt = t.cfg.Now()
	wait.Signal(t.wake)
}

func (t *Tracker) checkRelayLog(last relayLog) {
	if last.Path == "" {
		return
	}
	continues := make(chan bool, 1)
	go func() { continues <- last.continues() }()
	var unchecked relayLog
	select {
	case ok := <-continues:
		if !ok {
			t.doubt(last.Path + " was discarded while the agent was not watching")
		}
	case <-time.After(timeout):
		unchecked = last
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unchecked = unchecked
}

// checkAfterGap checks the relay log if polls were missed, as when the agent was frozen.
func (t *Tracker) checkAfterGap(changes uint64) {
	t.mu.Lock()
	unwatched := t.cfg.Now()-t.polledAt > unwatchedAfter && changes == t.changes
	last := t.record.Relay
	if t.unchecked.Path != "" {
		last, unwatched = t.unchecked, true
	}
	t.mu.Unlock()
	if unwatched {
		t.checkRelayLog(last)
	}
}

// Observe records the result of a poll. It does not wait for the record to be saved.
func (t *Tracker) Observe(epoch, changes uint64, st mysqlctl.Status) {
	t.checkAfterGap(changes)
	t.mu.Lock()
	defer t.mu.Unlock()
	if epoch < t.record.Epoch && t.record.sealed { // the poll began before the seal
		return
	}
	t.polledAt = t.cfg.Now()
	t.changes = changes
	t.behind = !st.Executed.Contains(t.record.Set)
	t.record.add(epoch, st)
	t.receives = st.ReplicaAckWanted && st.Replica != nil && st.Replica.IOState != "No"
	t.agentAcks = st.OnlyAgentAcks
	if !t.receives || t.agentAcks {
		t.record.Relay = relayLog{}
	}
	wait.Signal(t.wake)
}

// Lost is called when an epoch is sealed. It returns what mysqld has received while it was acknowledging, if pos lacks
// any of that. incomplete means that it may have acknowledged and lost more.
func (t *Tracker) Lost(epoch, changes uint64, pos mysqlctl.Position) (set gtid.Set, incomplete bool) {
	t.checkAfterGap(changes)
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.record.describes(epoch, pos.ServerUUID) {
		return gtid.Set{}, false
	}
	t.record.Epoch = epoch
	t.record.sealed = true
	if !pos.All().Contains(t.record.Set) {
		set = t.record.Set
	}
	return set, t.record.Incomplete || t.unchecked.Path != ""
}

// Run keeps the record saved until ctx ends.
func (t *Tracker) Run(ctx context.Context) error {
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			select {
			case <-t.wake:
				t.save(false)
				t.complete(ctx)
			case <-ctx.Done():
				t.save(true)
				return
			}
		}
	}()
	<-ctx.Done()
	select {
	case <-done:
	case <-time.After(timeout): // a hung disk must not keep the agent from exiting
	}
	return ctx.Err()
}

// save writes the record if a later agent would need the change. An exiting agent leaves the acknowledging to mysqld.
func (t *Tracker) save(exiting bool) {
	t.mu.Lock()
	mysqldAcks := t.receives && (!t.agentAcks || exiting)
	t.mu.Unlock()
	var newest relayLog
	if mysqldAcks {
		newest = t.newestRelayLog()
	}

	t.mu.Lock()
	if newest.Path != "" {
		t.record.Relay = newest
	}
	r := t.record
	r.Incomplete = r.Incomplete || t.unchecked.Path != ""
	grown := (t.behind || exiting) && !r.Set.Equal(t.saved.Set)
	t.mu.Unlock()
	if !grown && !r.supersedes(t.saved) {
		return
	}
	if err := t.file.WriteJSON(r); err != nil { // the next poll tries again
		t.cfg.Log.Debug("cannot save which transactions mysqld has received", "err", err)
		return
	}
	t.saved = r
}

// newestRelayLog returns the zero value after an error, which can be due to a rotation.
func (t *Tracker) newestRelayLog() relayLog {
	path, err := t.cfg.NewestRelayLog()
	if err != nil {
		return relayLog{}
	}
	id, err := platform.FileID(path)
	if err != nil {
		return relayLog{}
	}
	return relayLog{Path: path, ID: id}
}

// complete ends a doubt: whatever mysqld has lost is among the transactions that the primary has committed by now.
func (t *Tracker) complete(ctx context.Context) {
	t.mu.Lock()
	doubtedAt := t.doubtedAt
	due := t.record.Incomplete && t.cfg.Now()-doubtedAt > reportAge
	t.mu.Unlock()
	if !due || t.cfg.PrimaryReport == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	primary := t.cfg.PrimaryReport(ctx)
	if primary == nil || primary.Mysqld != raftfsm.MysqldRunning {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if primary.LeaseEpoch >= max(t.record.Epoch, 1) && t.doubtedAt == doubtedAt {
		t.record.Set = t.record.Set.Union(primary.Executed.Only(primary.ServerUUID))
		t.record.Incomplete = false
	}
}
