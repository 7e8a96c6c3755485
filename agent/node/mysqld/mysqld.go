// Package mysqld declares what a node needs from its server, as one interface for each part of [mysqlctl.Server], which
// documents the methods. A feature that changes how the node uses mysqld wraps only the part concerned, and tests
// put a fake in the place of all parts. Start at [Server].
package mysqld

import (
	"context"
	"time"

	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/memtable"
	"ha/raftfsm"
)

// Server is a node's mysqld. To wrap a part, copy the struct and replace that field.
type Server struct {
	Lifecycle

	Process     Process
	Files       Files
	Connections Connections
	Options     Options
	Primary     Primary
	Monitor     Monitor
	Accounts    Accounts
	Replica     Replica
	Binlogs     Binlogs
	Events      Events
	Cloner      Cloner
	Tables      Tables
	AgentLog    AgentLog // nil if the agent can keep no log for this server
}

// SourceInspector logs in to a source with this node's replication account.
type SourceInspector interface {
	// InspectSource asks a source what it has committed, and whether it accepts writes and waits for acknowledgements.
	// Its host must accept the connection within connectWithin. If the server runs, any error has the code HA-CANNOT-CLOSE.
	InspectSource(ctx context.Context, src raftfsm.Source, connectWithin time.Duration) (*raftfsm.SourceState, error)
}

// AgentLog is the log in which an agent acknowledges for its server. [Server.Replica] treats it as a part of the relay log.
type AgentLog interface {
	WithoutLog() Replica
	Feed(ctx context.Context) error // has the server receive what only the log has
	// Skip has the server apply what the log has apart from set, and moves the log's files aside.
	Skip(ctx context.Context, set gtid.Set) error
	// SealDamaged is like SealReplica, but also seals a node whose log is damaged.
	SealDamaged(ctx context.Context) (mysqlctl.Position, error)
	SourceInspector
	ProbeDue() bool
	// Probe tests that the server can fetch from the log. It interrupts replication, so no order may run meanwhile.
	Probe(ctx context.Context) error
}

// Of returns the parts of a real server.
func Of(s *mysqlctl.Server) *Server {
	return &Server{
		Lifecycle: s, Process: s.Process, Files: s.Files, Connections: s.Connections, Options: s.Options, Primary: s.Primary,
		Monitor: s.Monitor, Accounts: s.Accounts, Replica: s.Replica, Binlogs: s.Binlogs, Events: s.Events, Cloner: s.Cloner,
		Tables: s.Tables,
	}
}

// Lifecycle creates, starts and stops the server.
type Lifecycle interface {
	Adopt(ctx context.Context) (found bool, err error) // connects to a server that already runs
	Initialize(ctx context.Context) error              // creates an empty server
	Initialized() (bool, error)
	Kill(ctx context.Context) error
	Start(ctx context.Context) error    // starts the server read-only and without replication
	Stop(ctx context.Context) error     // clean shutdown
	StopFast(ctx context.Context) error // shutdown of a server whose data will be replaced
	Terminate(ctx context.Context) error
	TruncateBinlog(ctx context.Context, keep gtid.Set) (mysqlctl.Truncation, error) // removes unacknowledged transactions
}

// Process watches the mysqld process.
type Process interface {
	Alive() bool
	// AwaitStop returns who asked mysqld to shut down, or "" if it exited without such a request.
	AwaitStop(ctx context.Context) (by string)
	CheckDead()
	CoreDumping() bool
	Crashing() bool        // whether mysqld is in its handler of a fatal signal
	Dead() <-chan struct{} // closed when the server has stopped working, which may be before Exited
	Exited() <-chan struct{}
	PID() int
	ReleasedUnacked() bool // whether the last shutdown returned OK for commits that no replica had acknowledged
	StartedByAgent() bool  // whether this agent or an earlier agent process started mysqld
	// Starting returns a context for starting mysqld. Its timeout d is extended while the server makes progress.
	Starting(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc)
	Starved(ctx context.Context, d time.Duration) bool // whether mysqld is short of CPU time or memory during the next d
	WasStopped() (by string)                           // who shut down the previous process
}

// Files reads and changes the data directory, even while mysqld is down.
type Files interface {
	// DropLogs removes the log files that belong to the data directory dir but are stored outside it.
	DropLogs(dir string, pause func() bool) (done bool, err error)
	// CommittedAfterProbe reports whether the server may have committed a transaction more than d after the last disk probe.
	CommittedAfterProbe(d time.Duration) bool
	MemoryTables() ([]memtable.Table, error)
	NewestRelayLog() (string, error)
	OfflinePosition() (gtid.Set, error)
	OfflineReceived() (gtid.Set, error)
	// PassLogLocations makes the copied data in the directory "to" use the same log locations as the current data.
	PassLogLocations(to string) error
	ServerUUIDOnDisk() (string, error)
	Uncloned(ctx context.Context) (tables []string, err error) // tables whose rows CLONE omits
}

// Connections holds the agent's own sessions.
type Connections interface {
	Close() error       // closes the connections; the server keeps running
	HasAbandoned() bool // whether a statement that the agent gave up on still runs
	StuckStatements(ctx context.Context) []mysqlctl.Problem
	TryLogin(ctx context.Context) error
}

// Options knows how mysqld is started.
type Options interface {
	RepairScript(ctx context.Context) (string, error)
}

// Primary opens and closes writes, and kills sessions. The agent's own commits wait for acknowledgements like a client's.
type Primary interface {
	Barrier(ctx context.Context, epoch, index uint64) error
	Blockers(ctx context.Context) ([]mysqlctl.Blocker, error) // sessions that block a switchover
	ConfigureSource(ctx context.Context, k int) error
	Fence(ctx context.Context) error                          // sets super_read_only, and returns when no commit waits
	FenceAll(ctx context.Context, within time.Duration) error // also stops the accounts that ignore read_only
	FenceQueued(ctx context.Context) (bool, error)            // whether the SET of Fence is waiting for its lock and blocks new writes
	KillClients(ctx context.Context) error
	KillDump(ctx context.Context, replicaUUID, account string) error
	KillOwnSessions(ctx context.Context) error
	KillReadLocks(ctx context.Context) ([]uint64, error)
	OpenWrites(ctx context.Context) error
	Poison(ctx context.Context) error // keeps mysqld from returning OK for waiting commits
}

// Monitor reads the server's status and probes its disk.
type Monitor interface {
	GlobalLockers(ctx context.Context) (string, error)
	KeepErrorLog(ctx context.Context) error
	ProbeDisk(ctx context.Context) error // writes and syncs one block
	Status(ctx context.Context) (mysqlctl.Status, error)
	SyncTime() time.Duration // the disk's fsync latency; 0 until enough probes have run
	UnreadableTablespaces(ctx context.Context) (string, error)
}

// Accounts manages the replication accounts.
type Accounts interface {
	EnsureLocalAccount(ctx context.Context, user, password string) error // creates the account on this replica only
	EnsureReplicationAccount(ctx context.Context, user, password string) error
	LockAccount(ctx context.Context, user string, locked bool) error // locks or unlocks the account on this server only
	LockedAccounts(ctx context.Context) ([]string, error)
	LockedOutAccounts(ctx context.Context) ([]mysqlctl.LockedOut, error)    // accounts whose authentication plugin is missing
	LogReplicationAccount(ctx context.Context, user, password string) error // writes the account to the binary log for replicas that lack it
	ReplicationAccounts(ctx context.Context) ([]string, error)
	UnlockEverywhere(ctx context.Context, user string) error
}

// Replica controls the replication receiver and applier threads.
type Replica interface {
	CheckApplied(ctx context.Context) (unverified bool, err error)
	DiscardReceived(ctx context.Context) error // drops transactions that were never acknowledged
	Drain(ctx context.Context) (gtid.Set, error)
	Follow(ctx context.Context, src mysqlctl.Source, ack bool) error
	LogPassed(ctx context.Context) error
	Position(ctx context.Context) (mysqlctl.Position, error)
	EnforceOrder(ctx context.Context) error
	OrderDomains(ctx context.Context) error
	RelaxOrder(ctx context.Context) error
	RemoveCopiedChannel(ctx context.Context) error
	RemoveNoOps(ctx context.Context, errant gtid.Set) error
	ResetReplica(ctx context.Context) error // removes the replication channel of a new primary
	SealReplica(ctx context.Context) (mysqlctl.Position, error)
	SetReplicaAck(ctx context.Context, ack bool) error
	StopApplier(ctx context.Context) error
	WaitExecuted(ctx context.Context, set gtid.Set) (gtid.Set, error)
	WaitReceived(ctx context.Context, set gtid.Set) error // waits until the replica has received set
	WorkerError(ctx context.Context, e mysqlctl.ReplicaError) mysqlctl.ReplicaError
}

// Binlogs reads and rotates the binary log.
type Binlogs interface {
	BinlogSize() (int64, error)
	FillGaps(ctx context.Context, set gtid.Set) error
	FlushBinlog(ctx context.Context) error
	NoOps(ctx context.Context, set gtid.Set) (gtid.Set, error) // the transactions that change no row
}

// Events records and restores the state of scheduled events.
type Events interface {
	DisabledEvents(ctx context.Context) (int, error)
	EnableEvents(ctx context.Context) error
	RecordEvents(ctx context.Context) error
}

// Cloner copies data with the clone plugin.
type Cloner interface {
	Clone(ctx context.Context, donor mysqlctl.Source, dir string, limit int64, progress func(mysqlctl.CloneProgress)) error
	KeyringKeys(ctx context.Context) ([]string, error)
}

// Tables maintains the ha schema and the MEMORY tables.
type Tables interface {
	ClusterID(ctx context.Context) (string, error)
	EnsureSchema(ctx context.Context, clusterID string) error
	LogEmptiedTables(ctx context.Context) error // writes to the primary's binary log that the tables are empty
	RefillNext(r *memtable.Refill)              // sets the rows for the next start
	UnfilledReason() (why string)               // why the tables are still empty, or ""
}
