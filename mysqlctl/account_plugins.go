package mysqlctl

import (
	"context"
	"database/sql"
	"fmt"
)

// LockedOut is a group of accounts that cannot log in because their authentication plugin is not
// active, like those with mysql_native_password on MySQL 8.4.
type LockedOut struct {
	Plugin   string
	Accounts int
	Example  string // user@host of the first one
}

func (l LockedOut) String() string {
	who := "account " + l.Example
	if l.Accounts > 1 {
		who = fmt.Sprintf("%d accounts (%s, ...)", l.Accounts, l.Example)
	}
	return fmt.Sprintf("%s cannot log in: the authentication plugin %s is not active", who, l.Plugin)
}

// LockedOutAccounts returns them by plugin. Accounts that are locked on purpose do not count.
func (s *Server) LockedOutAccounts(ctx context.Context) ([]LockedOut, error) {
	var found []LockedOut
	err := s.read(ctx, func(rows *sql.Rows) error {
		found = nil
		for rows.Next() {
			var l LockedOut
			if err := rows.Scan(&l.Plugin, &l.Accounts, &l.Example); err != nil {
				return err
			}
			found = append(found, l)
		}
		return nil
	}, `SELECT plugin, COUNT(*), MIN(CONCAT(User, '@', Host)) FROM mysql.user
WHERE account_locked = 'N' AND plugin <> '' AND CAST(LOWER(plugin) AS BINARY) NOT IN
(SELECT CAST(LOWER(PLUGIN_NAME) AS BINARY) FROM information_schema.PLUGINS WHERE PLUGIN_STATUS = 'ACTIVE')
GROUP BY plugin ORDER BY plugin`)
	return found, err
}
