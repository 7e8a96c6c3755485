package mysqlctl

import (
	"log/slog"
	"sync"
	"sync/atomic"

	"ha/mysqlctl/applied"
	"ha/mysqlctl/conn"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/flavor/detect"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/memtable"
	"ha/mysqlctl/process"
)

// Server is one mysqld: a data directory, and the process on it if there is one.
// Its methods may be called from several goroutines.
//
// Each part owns its state and uses only the parts listed before it. Pass a function the part that it needs, not the
// whole Server. Operations that need several parts, such as Start and Stop, are methods of Server itself.
type Server struct {
	Process     *Process
	Files       *Files
	relay       *relayFiles
	refills     *refillState
	Connections *Connections
	Options     *StartOptions
	Primary     *Primary
	Monitor     *Monitor
	Accounts    *Accounts
	Replica     *Replica
	Binlogs     *Binlogs
	Events      *Events
	Cloner      *Cloner
	Tables      *Tables

	cfg      Config
	log      *slog.Logger
	starting sync.Mutex // ensures that only one Start, Adopt or TruncateBinlog runs at a time
}

// New returns a Server for cfg. It neither starts nor connects to mysqld: use Start or Adopt for that.
func New(cfg Config, log *slog.Logger) *Server {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	s := &Server{cfg: cfg, log: log}
	s.Process = &Process{cfg: cfg}
	s.Files = &Files{cfg: cfg, log: log, proc: s.Process}
	s.relay = &relayFiles{log: log, files: s.Files}
	s.refills = &refillState{cfg: cfg, proc: s.Process, files: s.Files}
	s.Connections = &Connections{cfg: cfg, log: log, proc: s.Process, info: flavor.Info{Flavor: detect.ForProduct("")}}
	s.Options = &StartOptions{cfg: cfg, log: log, proc: s.Process, files: s.Files, conn: s.Connections}
	s.Primary = &Primary{cfg: cfg, conn: s.Connections}
	s.Monitor = &Monitor{
		cfg: cfg, log: log, proc: s.Process, files: s.Files, relay: s.relay, refills: s.refills,
		conn: s.Connections, source: s.Primary, purged: &purgedSet{files: s.Files, conn: s.Connections},
		skips: &skipWatch{files: s.Files},
		cutoffs: &cutoffWatch{files: s.Files, relay: s.relay, refills: s.refills, conn: s.Connections,
			unseen: &unseenWatch{files: s.Files, conn: s.Connections}},
	}
	s.Accounts = &Accounts{cfg: cfg, conn: s.Connections}
	s.Replica = &Replica{
		cfg: cfg, log: log, relay: s.relay, refills: s.refills, conn: s.Connections, source: s.Primary, monitor: s.Monitor,
	}
	s.Replica.applied = applied.New(checkedServer{s.Replica}, cfg.DataDir)
	s.Binlogs = &Binlogs{
		cfg: cfg, log: log, proc: s.Process, files: s.Files, conn: s.Connections, monitor: s.Monitor, replica: s.Replica,
	}
	s.Events = &Events{cfg: cfg, log: log, files: s.Files, conn: s.Connections}
	s.Cloner = &Cloner{proc: s.Process, conn: s.Connections}
	s.Tables = &Tables{cfg: cfg, log: log, proc: s.Process, files: s.Files, refills: s.refills, conn: s.Connections}
	return s
}

// Config returns the configuration that was passed to New.
func (s *Server) Config() Config { return s.cfg }

// Process finds, spawns and watches the mysqld process.
type Process struct {
	cfg Config

	current atomic.Pointer[process.Process] // the process from the last Start or Adopt; nil before the first
}

// Files reads and writes the files of the data directory and the logs. It needs no connection.
type Files struct {
	cfg  Config
	log  *slog.Logger
	proc *Process

	activeSettings  atomic.Pointer[ownSettings]     // the settings of the running mysqld
	rollback        atomic.Pointer[plannedRollback] // the truncation that the next Start asks mysqld for
	killedCommits   atomic.Pointer[gtid.Set]        // the transactions that such a truncation found committed
	rewrites        atomic.Uint64                   // odd while the binary log of the running server is being cut
	removedSettings atomic.Pointer[ownSettings]     // the settings of a data directory that was removed to free space for a clone
}

// Connections holds the agent's sessions and runs statements on them.
type Connections struct {
	cfg  Config
	log  *slog.Logger
	proc *Process

	mu           sync.Mutex // guards the next three fields
	pool         *conn.Pool // nil while there is no process
	info         flavor.Info
	initProblems []Problem

	emergency   emergency
	pending     pendingStatements
	replenished atomic.Int64 // time of the last replenishSessions, in Unix nanoseconds
}

// StartOptions builds and checks mysqld's command line and init file.
type StartOptions struct {
	cfg   Config
	log   *slog.Logger
	proc  *Process
	files *Files
	conn  *Connections
}

// Primary controls writes, semi-sync and client sessions on a source.
type Primary struct {
	cfg  Config
	conn *Connections

	writeLock writeLock
	barriers  barriers
	scheduler pausedScheduler
	catalog   catalogCopy
}

// Monitor reads the server's status, and checks and corrects its variables.
type Monitor struct {
	cfg     Config
	log     *slog.Logger
	proc    *Process
	files   *Files
	relay   *relayFiles
	refills *refillState
	conn    *Connections
	source  *Primary
	purged  *purgedSet
	skips   *skipWatch
	cutoffs *cutoffWatch

	progress  progress
	attaching attaching
	lostAcks  lostAcks
	filters   filters
	disk      diskProbe
}

// Accounts creates, locks and unlocks MySQL accounts.
type Accounts struct {
	cfg  Config
	conn *Connections
}

// Replica controls the replication channel: its source, receiver and applier.
type Replica struct {
	cfg     Config
	log     *slog.Logger
	relay   *relayFiles
	refills *refillState
	conn    *Connections
	source  *Primary
	monitor *Monitor
	applied *applied.Checker

	handshake handshakeGuard
	// removedDelay is the replication delay of a channel that was discarded, until the next channel has it.
	removedDelay atomic.Int64
}

// Binlogs lists, purges, replays and truncates the server's binary logs.
type Binlogs struct {
	cfg     Config
	log     *slog.Logger
	proc    *Process
	files   *Files
	conn    *Connections
	monitor *Monitor
	replica *Replica

	orphanMu      sync.Mutex
	orphanSchemas []string // databases whose CREATE was truncated from the binary log before the next Start
}

// Events records and restores the state of scheduled events.
type Events struct {
	cfg   Config
	log   *slog.Logger
	files *Files
	conn  *Connections
}

// Cloner copies data with the clone plugin.
type Cloner struct {
	proc *Process
	conn *Connections
}

// Tables reads table contents, and maintains the ha schema and the MEMORY tables.
type Tables struct {
	cfg     Config
	log     *slog.Logger
	proc    *Process
	files   *Files
	refills *refillState
	conn    *Connections

	startedUntouched atomic.Bool                     // the server had no user data or accounts when it was started
	refill           atomic.Pointer[memtable.Refill] // the rows that the next Start loads into the MEMORY tables
}
