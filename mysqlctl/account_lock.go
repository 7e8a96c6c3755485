package mysqlctl

import (
	"context"
	"fmt"

	"ha/mysqlctl/flavor"
)

// LockedAccounts returns the sorted names of the locked replication accounts. On success the slice is
// not nil. A primary locks accounts without writing to the binary log, so the locks exist on that
// server only, and remain when it becomes a replica.
func (s *accountManager) LockedAccounts(ctx context.Context) ([]string, error) {
	return s.replicationAccounts(ctx, flavor.LockedAccounts)
}

// ReplicationAccounts returns, sorted, the replication accounts that can be used: unlocked, free of
// the server's limits, and with all privileges. Creating one takes several commits and may be
// interrupted between them.
func (s *accountManager) ReplicationAccounts(ctx context.Context) ([]string, error) {
	return s.replicationAccounts(ctx, flavor.UsableAccounts)
}

// replicationAccounts returns the replication accounts that match filter. On success the slice is not nil.
func (s *accountManager) replicationAccounts(ctx context.Context, filter flavor.AccountFilter) ([]string, error) {
	users, err := s.conn.flavor().ReplicationAccounts(ctx, s.conn.read, filter)
	return append([]string{}, users...), err
}

// UnlockEverywhere unlocks 'user'@'%' on the writable primary and, through the binary log, on its
// replicas, which is the only way to unlock on a read-only server. It waits for acknowledgements like
// any commit, and returns ErrReadOnly if this server is read-only.
func (s *accountManager) UnlockEverywhere(ctx context.Context, user string) error {
	if err := s.conn.commit(ctx, s.conn.flavor().SetLocked(user, false)); err != nil {
		return fmt.Errorf("unlock account %s everywhere: %w", user, readOnly(err))
	}
	return nil
}

// LockedOut is a group of accounts whose authentication plugin is not active.
type LockedOut = flavor.LockedOut

// LockedOutAccounts groups the unlocked accounts that cannot log in by their inactive plugin.
func (s *accountManager) LockedOutAccounts(ctx context.Context) ([]LockedOut, error) {
	return s.conn.flavor().LockedOutAccounts(ctx, s.conn.read)
}
