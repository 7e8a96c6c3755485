package flavor

import (
	"context"
	"time"

	"ha/mysqlctl/gtid"
)

// Applier observes and configures the threads that apply the relay log.
type Applier interface {
	// ApplierStatus returns the state of the appliers of all channels.
	ApplierStatus(ctx context.Context, q Querier) (ApplierStatus, error)
	// WorkerError returns the error of the worker that failed last. It returns the coordinator's error
	// if no worker has one, or if that cannot be read.
	WorkerError(ctx context.Context, q Querier, coordinator ReplicaError) ReplicaError
	// Applying reports whether a transaction is being applied.
	Applying(ctx context.Context, q Querier) (bool, error)
	// ApplyingLong reports whether a transaction has been in progress for more than a second.
	ApplyingLong(ctx context.Context, q Querier) (bool, error)
	// ApplierSessions returns the sessions to kill so that the applier stops at once: the coordinator,
	// and the workers whose transaction is not in the complete set.
	ApplierSessions(ctx context.Context, q Querier, complete gtid.Set) ([]uint64, error)
	// LoadFile returns the path of the file that a starting applier creates to test its directory.
	LoadFile(ctx context.Context, q Querier) (string, error)
	// SetDelay returns the statement that delays a stopped applier.
	SetDelay(time.Duration) string
	// IgnoreTables returns the statement that makes a stopped applier skip exactly these quoted tables.
	IgnoreTables(tables []string) string
	// StartApplierUntil returns the statement that runs the applier until it has executed the set.
	StartApplierUntil(gtid.Set) string
	// Replay returns the statements that apply, unfiltered, binary logs which were put in the place of
	// the relay logs. first is the name of the first file.
	Replay(first string) []string
}

// ApplierStatus is the state of the appliers of all channels.
type ApplierStatus struct {
	Received, Executed gtid.Set
	Channels, Running  int
	Error              ReplicaError
}

// Drained reports whether everything that was received is executed.
func (a ApplierStatus) Drained() bool { return a.Executed.Contains(a.Received) }
