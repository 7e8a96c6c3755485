package flavor

import (
	"context"

	"ha/mysqlctl/gtid"
)

// LockWrites blocks every write to a table or to the binary log, by any account, until its session ends.
const LockWrites = "FLUSH TABLES WITH READ LOCK"

// Privileged is implemented by a [Flavor] that lacks the feature SuperReadOnly. It deals with the accounts that can
// write to a read-only server, and with what they leave in its binary log.
type Privileged interface {
	// HasPrivileged reports whether such an account is connected, or exists and is not just a local administrator's.
	HasPrivileged(ctx context.Context, q Querier) (bool, error)
	// PrivilegedWrites returns how many rows each such user that connects over TCP has changed since the server started.
	PrivilegedWrites(ctx context.Context, q Querier) (map[string]int64, error)
	// LockedOutWriters returns the sessions that wait for [LockWrites], except those of the given user.
	LockedOutWriters(ctx context.Context, q Querier, user string) ([]uint64, error)

	// LogState returns the GTIDs of the binary log, and the position of the applier.
	LogState(ctx context.Context, q Querier) (logged, applied gtid.Set, err error)
	// LogReaders returns the sessions that stream the binary log.
	LogReaders(ctx context.Context, q Querier) ([]uint64, error)
	// RestartLog returns one statement that deletes the binary logs in the index, and begins a log that continues set.
	RestartLog(set gtid.Set) string
	// AwaitRestartLog waits until no session runs that statement.
	AwaitRestartLog(ctx context.Context, q Querier) error
	// EnforceOrder returns the statement that decides whether the applier refuses a GTID that is out of order.
	EnforceOrder(on bool) string
	// OrderDomains returns the statement after which a parallel applier keeps the order between GTID domains.
	OrderDomains() string
	// SetApplied returns the statement that moves the stopped applier's position to the end of set.
	SetApplied(set gtid.Set) string
	// RefusedAtStart reports whether the applier has stopped because a transaction's GTID was out of order, before it
	// had executed any of that transaction.
	RefusedAtStart(e ReplicaError) bool
}
