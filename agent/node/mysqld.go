package node

import (
	"context"

	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
)

// Mysqld is what a node needs of its mysqld, grouped by what it has an effect on.
// *mysqlctl.Server is one, and says what each method promises. What not every server can
// do is found with [As].
type Mysqld interface {
	process
	looks
	offlineData
	primary
	replicaSide
	fenced
	sessions
	accounts
}

// process starts and ends the server.
type process interface {
	Initialized() (bool, error)
	Initialize(ctx context.Context) error // makes an empty server
	Start(ctx context.Context) error      // read-only, acknowledging nothing
	Adopt(ctx context.Context) (bool, error)
	PID() int
	Alive() bool
	Exited() <-chan struct{}
	CoreDumping() bool
	Kill(ctx context.Context) error     // acknowledges nothing
	StopFast(ctx context.Context) error // of a server whose data are to be replaced
	Close() error                       // the connections; the server goes on
}

// looks change nothing.
type looks interface {
	Status(ctx context.Context) (mysqlctl.Status, error)
	Position(ctx context.Context) (mysqlctl.Position, error)
	WorkerError(ctx context.Context, e mysqlctl.ReplicaError) mysqlctl.ReplicaError
	ClusterID(ctx context.Context) (string, error)
	ReplicationAccounts(ctx context.Context) ([]string, error)
	LockedAccounts(ctx context.Context) ([]string, error)
	Blockers(ctx context.Context) ([]mysqlctl.Blocker, error) // of a switchover
	DisabledEvents(ctx context.Context) (int, error)
	BinlogSize() (int64, error)
	ProbeDisk(ctx context.Context) error // writes and syncs one block
}

// offlineData are read, or cut, where the server need not run.
type offlineData interface {
	ServerUUIDOnDisk() (string, error)
	OfflinePosition() (gtid.Set, error)
	OfflineReceived() (gtid.Set, error)
	Void(ctx context.Context, set gtid.Set) (gtid.Set, error)                       // what of it changes no row
	TruncateBinlog(ctx context.Context, keep gtid.Set) (mysqlctl.Truncation, error) // what was never acknowledged
	Clone(ctx context.Context, donor mysqlctl.Source, dir string, limit int64, progress func(mysqlctl.CloneProgress)) error
}

// primary makes the server one, and writes to the binary log. Its commits wait for
// acknowledgements like any.
type primary interface {
	ConfigureSource(ctx context.Context, k int) error
	OpenWrites(ctx context.Context) error
	EnsureSchema(ctx context.Context, clusterID string) error
	Barrier(ctx context.Context, epoch, index uint64) error
	FillGaps(ctx context.Context, set gtid.Set) error
	EnableEvents(ctx context.Context) error
	NoteEvents(ctx context.Context) error
}

// replicaSide is about what the server receives and applies.
type replicaSide interface {
	Follow(ctx context.Context, src mysqlctl.Source, ack bool) error
	SetReplicaAck(ctx context.Context, ack bool) error
	SealReplica(ctx context.Context) (mysqlctl.Position, error) // stops receiving, for a final position
	Drain(ctx context.Context) (gtid.Set, error)
	WaitReceived(ctx context.Context, set gtid.Set) error // by mysqld itself
	WaitExecuted(ctx context.Context, set gtid.Set) (gtid.Set, error)
	StopApplier(ctx context.Context) error
	FlushBinlog(ctx context.Context) error
	ResetReplica(ctx context.Context) error    // of a new primary
	DiscardReceived(ctx context.Context) error // what was never acknowledged
}

// fenced keeps the server from serving.
type fenced interface {
	Fence(ctx context.Context) error               // read-only, and no commit waits
	FenceQueued(ctx context.Context) (bool, error) // a Fence waits, and new writes behind it
	Poison(ctx context.Context) error              // it can acknowledge nothing any more
}

// sessions ends them.
type sessions interface {
	KillOwnSessions(ctx context.Context) error
	KillClients(ctx context.Context) error
	KillReadLocks(ctx context.Context) ([]uint64, error)
	KillDump(ctx context.Context, replicaUUID, account string) error
}

// accounts are those of replicas.
type accounts interface {
	EnsureReplicationAccount(ctx context.Context, user, password string) error
	LogReplicationAccount(ctx context.Context, user, password string) error // for replicas that lack it
	EnsureAccountHere(ctx context.Context, user, password string) error     // the same of a replica's, on this server alone
	LockAccount(ctx context.Context, user string, locked bool) error        // on this server alone
	UnlockEverywhere(ctx context.Context, user string) error
}
