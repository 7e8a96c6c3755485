package mysqlctl

import (
	"context"
	"fmt"

	"ha/mysqlctl/flavor"
)

// LockedAccounts returns the sorted names of the locked replication accounts. On success the slice is
// not nil. A primary locks accounts without writing to the binary log, so the locks exist on that
// server only, and remain when it becomes a replica.
func (s *Accounts) LockedAccounts(ctx context.Context) ([]string, error) {
	return s.replicationAccounts(ctx, flavor.LockedAccounts)
}

// ReplicationAccounts returns the sorted names of the usable replication accounts: unlocked, without resource
// limits, and with all required privileges. An account can be incomplete if its creation was interrupted.
func (s *Accounts) ReplicationAccounts(ctx context.Context) ([]string, error) {
	return s.replicationAccounts(ctx, flavor.UsableAccounts)
}

// replicationAccounts returns the replication accounts that match filter. On success the slice is not nil.
func (s *Accounts) replicationAccounts(ctx context.Context, filter flavor.AccountFilter) ([]string, error) {
	users, err := s.conn.flavor().ReplicationAccounts(ctx, s.conn.read, filter)
	return append([]string{}, users...), err
}

// UnlockEverywhere unlocks 'user'@'%' on the writable primary and, through the binary log, on its replicas.
// A read-only replica can unlock an account in no other way. The statement waits for acknowledgements like
// any commit. It returns ErrReadOnly if this server is read-only.
func (s *Accounts) UnlockEverywhere(ctx context.Context, user string) error {
	if err := s.conn.commit(ctx, s.conn.flavor().SetLocked(user, false)); err != nil {
		return fmt.Errorf("unlock account %s everywhere: %w", user, readOnly(err))
	}
	return nil
}

// LockedOut is a group of accounts whose authentication plugin is not active.
type LockedOut = flavor.LockedOut

// LockedOutAccounts returns the unlocked accounts whose authentication plugin is not active, grouped by plugin.
func (s *Accounts) LockedOutAccounts(ctx context.Context) ([]LockedOut, error) {
	return s.conn.flavor().LockedOutAccounts(ctx, s.conn.read)
}
