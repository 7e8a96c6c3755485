// Package nodetest helps to write fake servers for tests of the node.
package nodetest

import (
	"context"
	"errors"
	"time"

	"ha/mysqlctl"
)

// Defaults implements the methods of node.Mysqld that most fakes do not simulate. It answers as a
// healthy server that the agent has started and that is never shut down.
type Defaults struct{}

// Starting allows a start exactly d.
func (Defaults) Starting(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, d)
}

// Stop is not supported.
func (Defaults) Stop(context.Context) error { return errors.ErrUnsupported }

// Terminate is not supported.
func (Defaults) Terminate(context.Context) error { return errors.ErrUnsupported }

// StartedByAgent returns true.
func (Defaults) StartedByAgent() bool { return true }

// SyncTime returns the time of a fast disk.
func (Defaults) SyncTime() time.Duration { return time.Millisecond }

// DropLogs has nothing to remove.
func (Defaults) DropLogs(string, func() bool) (bool, error) { return true, nil }

// WorkerError returns e.
func (Defaults) WorkerError(_ context.Context, e mysqlctl.ReplicaError) mysqlctl.ReplicaError {
	return e
}

// CheckDead does nothing.
func (Defaults) CheckDead() {}

// AwaitStop reports nothing.
func (Defaults) AwaitStop(context.Context) string { return "" }

// WasStopped reports nothing.
func (Defaults) WasStopped() string { return "" }

// ReleasedUnacked reports nothing.
func (Defaults) ReleasedUnacked() bool { return false }

// HasAbandoned reports nothing.
func (Defaults) HasAbandoned() bool { return false }

// StuckStatements reports nothing.
func (Defaults) StuckStatements(context.Context) []mysqlctl.Problem { return nil }

// TryLogin does nothing.
func (Defaults) TryLogin(context.Context) error { return nil }

// RepairScript reports nothing.
func (Defaults) RepairScript(context.Context) (string, error) { return "", nil }

// KeepErrorLog does nothing.
func (Defaults) KeepErrorLog(context.Context) error { return nil }

// UnreadableTablespaces reports nothing.
func (Defaults) UnreadableTablespaces(context.Context) (string, error) { return "", nil }

// LockedOutAccounts reports nothing.
func (Defaults) LockedOutAccounts(context.Context) ([]mysqlctl.LockedOut, error) { return nil, nil }

// Uncloned reports nothing.
func (Defaults) Uncloned(context.Context) ([]string, error) { return nil, nil }

// PassLogLocations does nothing.
func (Defaults) PassLogLocations(string) error { return nil }

// MemoryTables reports nothing.
func (Defaults) MemoryTables() ([]mysqlctl.MemoryTable, error) { return nil, nil }

// RefillNext does nothing.
func (Defaults) RefillNext(*mysqlctl.Refill) {}

// UnfilledReason reports nothing.
func (Defaults) UnfilledReason() string { return "" }

// LogEmptiedTables does nothing.
func (Defaults) LogEmptiedTables(context.Context) error { return nil }
