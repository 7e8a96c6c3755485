package mysqltest

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"ha/mysqlctl/flavor"
)

// KillSessions kills the sessions whose IDs the query returns. It is no error if one has ended in the meantime.
func KillSessions(ctx context.Context, db *sql.DB, query string) error {
	rows, err := db.QueryContext(ctx, query)
	if err != nil {
		return err
	}
	defer rows.Close()
	var ids []int64
	for rows.Next() {
		var id sql.NullInt64 // NULL for a session that is just ending
		if err := rows.Scan(&id); err != nil {
			return err
		}
		if id.Valid {
			ids = append(ids, id.Int64)
		}
	}
	errs := []error{rows.Err()}
	for _, id := range ids {
		if _, err := db.ExecContext(ctx, fmt.Sprint("KILL ", id)); !flavor.Is(err, flavor.NoSuchSession) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
