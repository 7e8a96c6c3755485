// Package integrity watches a mysqld for changes that bypass its binary log, after which equal
// GTID sets no longer mean equal data. It only collects evidence: raftfsm.Fitness judges it.
//
// It detects GTID resets, imports and writes with sql_log_bin=0 (imports.go), and decides when a replica's data are
// compared with the primary's (suspects.go, unverified.go). Start at watcher.go. The comparison itself is in
// health/verify, and errant transactions are found in raftfsm.
package integrity

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

const (
	pollEvery   = time.Second
	pollTimeout = 10 * time.Second
)

// Server is the local mysqld.
type Server interface {
	ProcessID() string
	History(ctx context.Context) (executed, purged gtid.Set, err error)
	BinlogSpan() (oldest string, newest mysqlctl.BinlogMark, err error)
	FateOf(mysqlctl.BinlogMark) (mysqlctl.BinlogFate, error)
	Rewrites() uint64
	LastRewrite() int64
	DoubtsRecovery() bool
	CrashDoubt() string
	ForgetCrashDoubt() error
	UnloggedSessions(ctx context.Context) ([]string, error)
	DumpLoads(ctx context.Context) (int64, error)
}

// serverOf returns those parts of a real server.
func serverOf(s *mysqlctl.Server) Server {
	return struct {
		*mysqlctl.Process
		*mysqlctl.Binlogs
		*mysqlctl.Monitor
	}{s.Process, s.Binlogs, s.Monitor}
}

// Config configures a Watcher.
type Config struct {
	Self   raftfsm.NodeID
	File   string // the file that keeps the findings across restarts of the agent
	Server Server
	// DataDir is the server's data directory.
	DataDir string
	// State returns the replicated state, and a channel that is closed when it changes.
	State func() (raftfsm.State, <-chan struct{})
	// Report returns this node's last report, and Notify makes the node send a new one.
	Report func() raftfsm.Report
	Notify func()
	// CompareTables compares a member's table names with this server's. It describes the tables that the
	// member lacks, and the tables that only the member has.
	CompareTables func(ctx context.Context, m raftfsm.Member) (lacks, extra string, err error)
	// CompareRows compares all data of a member with this server's, and returns how they differ.
	CompareRows func(ctx context.Context, m raftfsm.Member) (string, error)
	// Distrust marks this replica's data as unverified, until they are compared with the primary's.
	Distrust func(why string) error
	Log      *slog.Logger
}

// Watcher watches one server for changes that bypass the binary log. Create it with New, and call Run once.
type Watcher struct {
	cfg    Config
	save   chan struct{}
	loaded ledger // what New read from the file

	polling     sync.Mutex // held during a poll; guards lastLoader and wasSkipping
	lastLoader  time.Time  // when a session with sql_log_bin=0 was last seen
	wasSkipping bool       // the last poll found a setting that makes replication skip changes

	mu       sync.Mutex
	ledger   ledger
	watching bool // the last poll succeeded
	crashed  bool // the data are unverified because of a crash
	loading  string
	tables   map[raftfsm.NodeID]tableDiff
	checked  uint64
	epoch    uint64           // the last epoch in which this node was the primary
	adopted  []raftfsm.NodeID // members whose differences were loaded from the replicated state in the current epoch
}

// New returns a Watcher, and loads what earlier runs of the agent saved in cfg.File.
func New(cfg Config) *Watcher {
	w := &Watcher{cfg: cfg, save: make(chan struct{}, 1), tables: map[raftfsm.NodeID]tableDiff{}}
	var err error
	w.ledger, err = readLedger(cfg.File)
	if err != nil {
		cfg.Log.Warn("cannot read the file that records changes that bypassed the binary log: the data will be compared", "err", err)
	}
	w.loaded = w.ledger
	if w.ledger.Break != nil {
		w.beginLoad()
	}
	return w
}

// Run watches the server until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { w.saveLoop(ctx) })
	wg.Go(func() { w.compareTablesLoop(ctx) })
	wg.Go(func() { w.compareRowsLoop(ctx) })
	for wait.Idle(ctx, pollEvery) == nil {
		w.poll(ctx, false)
	}
}

// Integrity returns what the Watcher has found about changes that bypassed the binary log, for the node's reports.
func (w *Watcher) Integrity() *raftfsm.Integrity {
	w.mu.Lock()
	defer w.mu.Unlock()
	out := &raftfsm.Integrity{Break: w.ledger.Break, Loading: w.loading, Checked: w.checked, Epoch: w.epoch}
	out.Crashed = w.crashed && w.cfg.Server.DoubtsRecovery() // a rebuild may have replaced the data since the last poll
	if w.watching {
		purged := w.ledger.Position.Purged
		out.Purged = &purged
	}
	for _, id := range slices.Sorted(maps.Keys(w.tables)) {
		if text := w.tables[id].lacks; text != "" {
			gap := raftfsm.Gap{Node: id, Text: text}
			if i := slices.IndexFunc(w.ledger.Suspects, func(x suspect) bool { return x.Node == id && !x.IsPrecaution() }); i >= 0 {
				gap.Kind, gap.Load = w.ledger.Suspects[i].Kind, w.ledger.Suspects[i].Load
			}
			out.Gaps = append(out.Gaps, gap)
		}
	}
	for _, s := range w.ledger.Suspects {
		if w.tables[s.Node].lacks == "" {
			out.Gaps = append(out.Gaps, s.Gap)
		}
	}
	return out
}

// Differences describes the changes that bypassed the binary log and exist on some members only.
func (w *Watcher) Differences() []string {
	var out []string
	for _, gap := range w.Integrity().Gaps {
		if gap.IsUnlogged() {
			out = append(out, gap.Text)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(w.tables)) {
		if text := w.tables[id].extra; text != "" {
			out = append(out, text)
		}
	}
	return out
}

// update calls change on the ledger under the lock, and schedules a write of the ledger to disk.
func (w *Watcher) update(change func(l *ledger)) {
	w.mu.Lock()
	change(&w.ledger)
	w.mu.Unlock()
	wait.Signal(w.save)
}

// findings returns a shallow copy of the ledger. That is safe because its slices and pointers are never modified in place.
func (w *Watcher) findings() ledger {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.ledger
}
