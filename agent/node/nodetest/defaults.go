package nodetest

import (
	"context"
	"time"

	"ha/mysqlctl"
	"ha/mysqlctl/memtable"
)

// The methods in this file are not simulated. They answer as a healthy server does.

// Starting returns a context that gives a start of mysqld a fixed timeout of d.
func (*Server) Starting(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, d)
}

// DropLogs removes nothing and reports success.
func (*Server) DropLogs(string, func() bool) (bool, error) { return true, nil }

// WorkerError returns the applier error e unchanged.
func (*Server) WorkerError(_ context.Context, e mysqlctl.ReplicaError) mysqlctl.ReplicaError {
	return e
}

// FenceAll is Fence, because no account ignores read_only.
func (s *Server) FenceAll(ctx context.Context, within time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	return s.Fence(ctx)
}

// EnforceOrder does nothing, as on MySQL.
func (*Server) EnforceOrder(context.Context) error { return nil }

// CheckApplied finds nothing, as on MySQL.
func (*Server) CheckApplied(context.Context) (bool, error) { return false, nil }

// OrderDomains is not supported, as on MySQL.
func (*Server) OrderDomains(context.Context) error { return mysqlctl.ErrUnsupported }

// RelaxOrder does nothing, as on MySQL.
func (*Server) RelaxOrder(context.Context) error { return nil }

// HasAbandoned returns false: no timed-out statement of the agent is still running.
func (*Server) HasAbandoned() bool { return false }

// GlobalLockers names no session.
func (*Server) GlobalLockers(context.Context) (string, error) { return "", nil }

// StuckStatements returns no problems.
func (*Server) StuckStatements(context.Context) []mysqlctl.Problem { return nil }

// TryLogin always succeeds.
func (*Server) TryLogin(context.Context) error { return nil }

// RepairScript returns an empty SQL script.
func (*Server) RepairScript(context.Context) (string, error) { return "", nil }

// KeepErrorLog does nothing.
func (*Server) KeepErrorLog(context.Context) error { return nil }

// UnreadableTablespaces returns "", which means that all tablespaces are readable.
func (*Server) UnreadableTablespaces(context.Context) (string, error) { return "", nil }

// LockedOutAccounts returns no accounts.
func (*Server) LockedOutAccounts(context.Context) ([]mysqlctl.LockedOut, error) { return nil, nil }

// Uncloned returns no tables, which means that CLONE would copy every table.
func (*Server) Uncloned(context.Context) ([]string, error) { return nil, nil }

// KeyringKeys returns no keys.
func (*Server) KeyringKeys(context.Context) ([]string, error) { return nil, nil }

// PassLogLocations does nothing.
func (*Server) PassLogLocations(string) error { return nil }

// MemoryTables returns no tables.
func (*Server) MemoryTables() ([]memtable.Table, error) { return nil, nil }

// RefillNext does nothing.
func (*Server) RefillNext(*memtable.Refill) {}

// UnfilledReason returns "", which means that no MEMORY table is waiting for its rows.
func (*Server) UnfilledReason() string { return "" }

// LogEmptiedTables does nothing.
func (*Server) LogEmptiedTables(context.Context) error { return nil }

// Close does nothing.
func (*Server) Close() error { return nil }

// KillReadLocks finds no sessions to kill.
func (*Server) KillReadLocks(context.Context) ([]uint64, error) { return nil, nil }

// LogPassed does nothing.
func (*Server) LogPassed(context.Context) error { return nil }
