package mysqlctl

import (
	"context"
	"database/sql"
	"fmt"
)

// ReplicationUserPrefix begins the name of each member's replication account.
const ReplicationUserPrefix = "ha_r_"

// isReplicationAccount selects those accounts in mysql.user.
const isReplicationAccount = "INSTR(User, '" + ReplicationUserPrefix + "') = 1 AND Host = '%'"

// LockedAccounts returns the accounts 'ha_r_...'@'%' that are locked here. A lock is
// made outside the binary log, on the primary of its day, and stays on that server
// when it is a replica. Sorted, never nil without an error.
func (s *Server) LockedAccounts(ctx context.Context) ([]string, error) {
	users := []string{}
	err := s.read(ctx, func(rows *sql.Rows) error {
		users = users[:0]
		for rows.Next() {
			var user string
			if err := rows.Scan(&user); err != nil {
				return err
			}
			users = append(users, user)
		}
		return nil
	}, `SELECT User FROM mysql.user WHERE `+isReplicationAccount+` AND account_locked = 'Y' ORDER BY User`)
	return users, err
}

// UnlockEverywhere unlocks 'user'@'%' on the writable primary and, through the binary
// log, on all that replicate from it: a read-only server has no other way. It waits for
// acknowledgements like any commit. ErrReadOnly where the server cannot write.
func (s *Server) UnlockEverywhere(ctx context.Context, user string) error {
	if err := s.commit(ctx, "ALTER USER "+quote(user)+"@'%' ACCOUNT UNLOCK"); err != nil {
		return fmt.Errorf("unlock account %s everywhere: %w", user, readOnly(err))
	}
	return nil
}
