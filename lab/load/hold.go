package load

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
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
	rows, err := db.QueryContext(ctx, "SELECT ID FROM information_schema.processlist WHERE COMMAND LIKE 'Binlog Dump%'")
	if err != nil {
		return err
	}
	defer rows.Close()
	var ids []int64
	for rows.Next() {
		var id int64
		if err := rows.Scan(&id); err != nil {
			return err
		}
		ids = append(ids, id)
	}
	errs := []error{rows.Err()}
	for _, id := range ids {
		_, err := db.ExecContext(ctx, fmt.Sprint("KILL ", id))
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
