package mysqlctl

import (
	"context"
	"fmt"

	"ha/mysqlctl/flavor"
)

// LockedAccounts returns the locked replication accounts, sorted, and never nil without an error.
// Locks are set on the primary without being logged, so they stay when that server becomes a replica.
func (s *accountManager) LockedAccounts(ctx context.Context) ([]string, error) {
	return s.replicationAccounts(ctx, flavor.LockedAccounts)
}

// ReplicationAccounts returns, sorted, the replication accounts that can be used: unlocked, free of
// the server's limits, and with all privileges. Creating one takes several commits and may be
// interrupted between them.
func (s *accountManager) ReplicationAccounts(ctx context.Context) ([]string, error) {
	return s.replicationAccounts(ctx, flavor.UsableAccounts)
}

// replicationAccounts never returns nil without an error.
func (s *accountManager) replicationAccounts(ctx context.Context, filter flavor.AccountFilter) ([]string, error) {
	fl, err := s.conn.flavor()
	if err != nil {
		return nil, err
	}
	users, err := fl.ReplicationAccounts(ctx, s.conn.read, filter)
	return append([]string{}, users...), err
}

// UnlockEverywhere unlocks 'user'@'%' on the writable primary and, through the binary log, on its
// replicas, which is the only way to unlock on a read-only server. It waits for acknowledgements like
// any commit, and returns ErrReadOnly if this server is read-only.
func (s *accountManager) UnlockEverywhere(ctx context.Context, user string) error {
	fl, err := s.conn.flavor()
	if err != nil {
		return err
	}
	if err := s.conn.commit(ctx, fl.SetLocked(user, false)); err != nil {
		return fmt.Errorf("unlock account %s everywhere: %w", user, readOnly(err))
	}
	return nil
}

// LockedOut is a group of accounts whose authentication plugin is not active.
type LockedOut = flavor.LockedOut

// LockedOutAccounts groups the unlocked accounts that cannot log in by their inactive plugin.
func (s *accountManager) LockedOutAccounts(ctx context.Context) ([]LockedOut, error) {
	fl, err := s.conn.flavor()
	if err != nil {
		return nil, err
	}
	return fl.LockedOutAccounts(ctx, s.conn.read)
}
