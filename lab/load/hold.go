package load

import (
	"context"
	"database/sql"

	"ha/mysqlctl/mysqltest"
)

// Lock blocks a server's applier from writing to table until end is called. db needs the LOCK
// TABLES privilege, and table must be qualified unless the schema is selected.
func Lock(ctx context.Context, db *sql.DB, table string) (end func(), err error) {
	db.SetMaxIdleConns(-1) // so that Close really closes the session
	c, err := db.Conn(ctx)
	if err != nil {
		return nil, err
	}
	if _, err := c.ExecContext(ctx, "LOCK TABLES "+table+" READ"); err != nil {
		c.Close()
		return nil, err
	}
	return func() { _ = c.Close() }, nil
}

// EndDumps kills a server's binlog dump threads.
func EndDumps(ctx context.Context, db *sql.DB) error {
	return mysqltest.KillSessions(ctx, db, "SELECT ID FROM information_schema.processlist WHERE COMMAND LIKE 'Binlog Dump%'")
}
