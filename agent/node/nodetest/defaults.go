// Package nodetest helps to write fake servers for tests of the node.
package nodetest

import (
	"context"
	"errors"
	"time"

	"ha/mysqlctl"
)

// Defaults implements the methods of *mysqld.Server that most fakes do not simulate. It answers as a
// healthy server that the agent has started and that is never shut down.
type Defaults struct{}

// Starting returns a context that gives a start of mysqld a fixed timeout of d.
func (Defaults) Starting(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, d)
}

// Stop is not supported.
func (Defaults) Stop(context.Context) error { return errors.ErrUnsupported }

// Terminate is not supported.
func (Defaults) Terminate(context.Context) error { return errors.ErrUnsupported }

// StartedByAgent returns true.
func (Defaults) StartedByAgent() bool { return true }

// SyncTime returns the fsync latency of a fast disk.
func (Defaults) SyncTime() time.Duration { return time.Millisecond }

// DropLogs removes nothing and reports success.
func (Defaults) DropLogs(string, func() bool) (bool, error) { return true, nil }

// WorkerError returns the applier error e unchanged.
func (Defaults) WorkerError(_ context.Context, e mysqlctl.ReplicaError) mysqlctl.ReplicaError {
	return e
}

// CheckDead does nothing.
func (Defaults) CheckDead() {}

// AwaitStop returns "" at once, which means that mysqld got no shutdown request.
func (Defaults) AwaitStop(context.Context) string { return "" }

// WasStopped returns "", which means that the previous mysqld got no shutdown request.
func (Defaults) WasStopped() string { return "" }

// ReleasedUnacked returns false: no shutdown has completed unacknowledged commits.
func (Defaults) ReleasedUnacked() bool { return false }

// HasAbandoned returns false: no timed-out statement of the agent is still running.
func (Defaults) HasAbandoned() bool { return false }

// GlobalLockers names no session.
func (Defaults) GlobalLockers(context.Context) (string, error) { return "", nil }

// StuckStatements returns no problems.
func (Defaults) StuckStatements(context.Context) []mysqlctl.Problem { return nil }

// TryLogin always succeeds.
func (Defaults) TryLogin(context.Context) error { return nil }

// RepairScript returns an empty SQL script.
func (Defaults) RepairScript(context.Context) (string, error) { return "", nil }

// KeepErrorLog does nothing.
func (Defaults) KeepErrorLog(context.Context) error { return nil }

// UnreadableTablespaces returns "", which means that all tablespaces are readable.
func (Defaults) UnreadableTablespaces(context.Context) (string, error) { return "", nil }

// LockedOutAccounts returns no accounts.
func (Defaults) LockedOutAccounts(context.Context) ([]mysqlctl.LockedOut, error) { return nil, nil }

// Uncloned returns no tables, which means that CLONE would copy every table.
func (Defaults) Uncloned(context.Context) ([]string, error) { return nil, nil }

// KeyringKeys returns no keys.
func (Defaults) KeyringKeys(context.Context) ([]string, error) { return nil, nil }

// StopApplier is not supported.
func (Defaults) StopApplier(context.Context) error { return errors.ErrUnsupported }

// PassLogLocations does nothing.
func (Defaults) PassLogLocations(string) error { return nil }

// MemoryTables returns no tables.
func (Defaults) MemoryTables() ([]mysqlctl.MemoryTable, error) { return nil, nil }

// RefillNext does nothing.
func (Defaults) RefillNext(*mysqlctl.Refill) {}

// UnfilledReason returns "", which means that no MEMORY table is waiting for its rows.
func (Defaults) UnfilledReason() string { return "" }

// LogEmptiedTables does nothing.
func (Defaults) LogEmptiedTables(context.Context) error { return nil }
