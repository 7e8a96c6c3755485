package mysqlctl

import (
	"log/slog"
	"sync"
	"sync/atomic"

	"ha/mysqlctl/conn"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/flavor/detect"
	"ha/mysqlctl/process"
)

// Server is one mysqld: a data directory, and the process on it if there is one.
// Its methods may be called from several goroutines.
//
// Server is composed of embedded parts. Each part owns its state and uses only the parts listed before
// it. Operations that need several parts, such as Start and Stop, are methods of Server itself.
type Server struct {
	*serverProcess
	*identity
	*dataFiles
	*relayFiles
	*refillState
	*connections
	*startOptions
	*sourceRole
	*statusMonitor
	*accountManager
	*replicaRole
	*binaryLogs
	*eventScheduler
	*cloner
	*tableData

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
	s.serverProcess = &serverProcess{cfg: cfg}
	s.identity = &identity{cfg: cfg}
	s.dataFiles = &dataFiles{cfg: cfg, log: log, proc: s.serverProcess, id: s.identity}
	s.relayFiles = &relayFiles{log: log, files: s.dataFiles}
	s.refillState = &refillState{cfg: cfg, proc: s.serverProcess}
	s.connections = &connections{cfg: cfg, log: log, proc: s.serverProcess, info: flavor.Info{Flavor: detect.ForProduct("")}}
	s.startOptions = &startOptions{cfg: cfg, log: log, proc: s.serverProcess, files: s.dataFiles, conn: s.connections}
	s.sourceRole = &sourceRole{cfg: cfg, conn: s.connections}
	s.statusMonitor = &statusMonitor{
		cfg: cfg, log: log, proc: s.serverProcess, files: s.dataFiles, relay: s.relayFiles, refills: s.refillState,
		conn: s.connections, source: s.sourceRole, purged: &purgedSet{files: s.dataFiles, conn: s.connections},
		skips: &skipWatch{files: s.dataFiles},
	}
	s.accountManager = &accountManager{cfg: cfg, conn: s.connections}
	s.replicaRole = &replicaRole{
		cfg: cfg, log: log, relay: s.relayFiles, refills: s.refillState, conn: s.connections, source: s.sourceRole, monitor: s.statusMonitor,
	}
	s.binaryLogs = &binaryLogs{
		cfg: cfg, log: log, proc: s.serverProcess, files: s.dataFiles, conn: s.connections, monitor: s.statusMonitor, replica: s.replicaRole,
	}
	s.eventScheduler = &eventScheduler{cfg: cfg, log: log, files: s.dataFiles, conn: s.connections}
	s.cloner = &cloner{proc: s.serverProcess, conn: s.connections}
	s.tableData = &tableData{cfg: cfg, log: log, proc: s.serverProcess, files: s.dataFiles, refills: s.refillState, conn: s.connections}
	return s
}

// Config returns the configuration that was passed to New.
func (s *Server) Config() Config { return s.cfg }

// serverProcess finds, spawns and watches the mysqld process.
type serverProcess struct {
	cfg Config

	current atomic.Pointer[process.Process] // the process from the last Start or Adopt; nil before the first
}

// dataFiles reads and writes the files of the data directory and the logs. It needs no connection.
type dataFiles struct {
	cfg  Config
	log  *slog.Logger
	proc *serverProcess
	id   *identity

	activeSettings  atomic.Pointer[ownSettings]     // the settings of the running mysqld
	rollback        atomic.Pointer[plannedRollback] // the truncation that the next Start asks mysqld for
	removedSettings atomic.Pointer[ownSettings]     // the settings of a data directory that was removed to free space for a clone
}

// connections holds the agent's sessions and runs statements on them.
type connections struct {
	cfg  Config
	log  *slog.Logger
	proc *serverProcess

	mu   sync.Mutex // guards pool and info
	pool *conn.Pool // nil while there is no process
	info flavor.Info

	emergency   emergency
	pending     pendingStatements
	replenished atomic.Int64 // time of the last replenishSessions, in Unix nanoseconds
}

// startOptions builds and checks mysqld's command line and init file.
type startOptions struct {
	cfg   Config
	log   *slog.Logger
	proc  *serverProcess
	files *dataFiles
	conn  *connections
}

// sourceRole controls writes, semi-sync and client sessions on a source.
type sourceRole struct {
	cfg  Config
	conn *connections

	barriers  barriers
	scheduler pausedScheduler
}

// statusMonitor reads the server's status, and checks and corrects its variables.
type statusMonitor struct {
	cfg     Config
	log     *slog.Logger
	proc    *serverProcess
	files   *dataFiles
	relay   *relayFiles
	refills *refillState
	conn    *connections
	source  *sourceRole
	purged  *purgedSet
	skips   *skipWatch

	progress  progress
	attaching attaching
	lostAcks  lostAcks
	filters   filters
	disk      diskProbe
}

// accountManager creates, locks and unlocks MySQL accounts.
type accountManager struct {
	cfg  Config
	conn *connections
}

// replicaRole controls the replication channel: its source, receiver and applier.
type replicaRole struct {
	cfg     Config
	log     *slog.Logger
	relay   *relayFiles
	refills *refillState
	conn    *connections
	source  *sourceRole
	monitor *statusMonitor

	handshake handshakeGuard
}

// binaryLogs lists, purges, replays and truncates the server's binary logs.
type binaryLogs struct {
	cfg     Config
	log     *slog.Logger
	proc    *serverProcess
	files   *dataFiles
	conn    *connections
	monitor *statusMonitor
	replica *replicaRole

	orphanMu      sync.Mutex
	orphanSchemas []string // databases whose CREATE was truncated from the binary log before the next Start
}

// eventScheduler records and restores the state of scheduled events.
type eventScheduler struct {
	cfg   Config
	log   *slog.Logger
	files *dataFiles
	conn  *connections
}

// cloner copies data with the clone plugin.
type cloner struct {
	proc *serverProcess
	conn *connections
}

// tableData reads table contents, and maintains the ha schema and the MEMORY tables.
type tableData struct {
	cfg     Config
	log     *slog.Logger
	proc    *serverProcess
	files   *dataFiles
	refills *refillState
	conn    *connections

	startedUntouched atomic.Bool            // the server had no user data or accounts when it was started
	refill           atomic.Pointer[Refill] // the rows that the next Start loads into the MEMORY tables
}
