package mysqlctl

import (
	"context"

	"ha/mysqlctl/flavor"
)

// LockedOut is a group of accounts whose authentication plugin is not active.
type LockedOut = flavor.LockedOut

// LockedOutAccounts returns them by plugin. Accounts that are locked on purpose do not count.
func (s *accountManager) LockedOutAccounts(ctx context.Context) ([]LockedOut, error) {
	fl, err := s.conn.flavor()
	if err != nil {
		return nil, err
	}
	return fl.LockedOutAccounts(ctx, s.conn.read)
}
