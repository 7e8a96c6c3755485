package node

import (
	"context"

	"ha/agent/node/fence"
	"ha/agent/node/observer"
	"ha/agent/node/rebuild"
	"ha/agent/node/supervisor"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
)

// Mysqld is everything that a node needs from its server. *mysqlctl.Server implements it and documents the methods.
type Mysqld interface {
	supervisor.Server
	fence.Server
	observer.Server
	rebuild.Server

	// AwaitStop returns who asked mysqld to shut down, or "" if it exited without such a request.
	AwaitStop(ctx context.Context) (by string)

	unmanaged
	memoryTables
	binlogs
	primary
	replicaSide
	sessions
	accounts
}

// unmanaged handles a server that the agent did not start.
type unmanaged interface {
	StartedByAgent() bool // whether this agent or an earlier agent process started mysqld
	Terminate(ctx context.Context) error
}

// memoryTables refills MEMORY tables while the server starts.
type memoryTables interface {
	MemoryTables() ([]mysqlctl.MemoryTable, error)
	RefillNext(r *mysqlctl.Refill)              // sets the rows for the next start
	UnfilledReason() (why string)               // why the tables are still empty, or ""
	LogEmptiedTables(ctx context.Context) error // writes to the primary's binary log that the tables are empty
}

// binlogs has the methods that read the server's UUID and read or truncate its binary logs, even while mysqld is down.
type binlogs interface {
	ServerUUIDOnDisk() (string, error)
	BinlogSize() (int64, error)
	NoOps(ctx context.Context, set gtid.Set) (gtid.Set, error)                      // the transactions that change no row
	TruncateBinlog(ctx context.Context, keep gtid.Set) (mysqlctl.Truncation, error) // removes unacknowledged transactions
}

// primary has the methods that promote the server and commit the agent's own transactions. Those commits
// wait for semi-sync acknowledgements like a client's.
type primary interface {
	ConfigureSource(ctx context.Context, k int) error
	OpenWrites(ctx context.Context) error
	EnsureSchema(ctx context.Context, clusterID string) error
	Barrier(ctx context.Context, epoch, index uint64) error
	FillGaps(ctx context.Context, set gtid.Set) error
	EnableEvents(ctx context.Context) error
	RecordEvents(ctx context.Context) error
}

// replicaSide has the methods that control the replication I/O and SQL threads.
type replicaSide interface {
	Follow(ctx context.Context, src mysqlctl.Source, ack bool) error
	SetReplicaAck(ctx context.Context, ack bool) error
	Drain(ctx context.Context) (gtid.Set, error)
	LogPassed(ctx context.Context) error
	WaitReceived(ctx context.Context, set gtid.Set) error // waits until the replica has received set
	WaitExecuted(ctx context.Context, set gtid.Set) (gtid.Set, error)
	FlushBinlog(ctx context.Context) error
	ResetReplica(ctx context.Context) error    // removes the replication channel of a new primary
	DiscardReceived(ctx context.Context) error // drops transactions that were never acknowledged
}

// sessions finds and kills client and replica sessions.
type sessions interface {
	Blockers(ctx context.Context) ([]mysqlctl.Blocker, error) // sessions that block a switchover
	KillReadLocks(ctx context.Context) ([]uint64, error)
	KillDump(ctx context.Context, replicaUUID, account string) error
}

// accounts manages the replication accounts.
type accounts interface {
	EnsureReplicationAccount(ctx context.Context, user, password string) error
	LogReplicationAccount(ctx context.Context, user, password string) error // writes the account to the binary log for replicas that lack it
	EnsureLocalAccount(ctx context.Context, user, password string) error    // creates the account on this replica only
	LockAccount(ctx context.Context, user string, locked bool) error        // locks or unlocks the account on this server only
	UnlockEverywhere(ctx context.Context, user string) error
}
