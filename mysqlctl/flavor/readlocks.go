package flavor

import (
	"context"
	"database/sql"
	"slices"
	"time"

	"ha/internal/wait"
)

const lockingStatements = "('statement/sql/lock_tables', 'statement/sql/flush')"

// selectTableLocks recognizes LOCK TABLES ... READ by a table lock that outlasts the statement that took it.
// OWNER_EVENT_ID is the ID of the first event after the table was opened. metadata_locks is not enough: it shows such
// a session as an ordinary reader on MariaDB, and on MySQL 8.0 if it uses READ LOCAL, as mysqldump does.
// Event IDs are unreliable if instruments or consumers were disabled, so the session must also have run a locking statement.
const selectTableLocks = `SELECT h.OWNER_THREAD_ID, h.OWNER_EVENT_ID, e.EVENT_ID IS NOT NULL FROM performance_schema.table_handles h
 LEFT JOIN performance_schema.events_statements_current e ON e.THREAD_ID = h.OWNER_THREAD_ID AND e.NESTING_EVENT_LEVEL = 0
 WHERE h.EXTERNAL_LOCK = 'READ EXTERNAL' AND (e.EVENT_ID IS NULL OR e.EVENT_NAME IN ` + lockingStatements + `
 OR e.EVENT_NAME <> 'statement/sql/ha_read' AND h.OWNER_EVENT_ID <= e.EVENT_ID AND 0 < (
 SELECT SUM(s.COUNT_STAR) FROM performance_schema.events_statements_summary_by_thread_by_event_name s
 WHERE s.THREAD_ID = h.OWNER_THREAD_ID AND s.EVENT_NAME IN ` + lockingStatements + `))`

// How often, and at what interval, a lock is checked again while its session's statement is unknown.
const (
	readLockChecks   = 20
	readLockInterval = 2 * time.Millisecond
)

// readLock is the oldest lock of a session that appears to block writes.
type readLock struct {
	session, event uint64
	// known is false if the server omitted the session's statement, as it does while one starts or ends.
	known bool
}

func (l readLock) same(other readLock) bool {
	return l.session == other.session && l.event == other.event
}

// FindReadLockHolders implements ReadLockHolders. metadataLocks is a condition that selects the blocking rows of
// metadata_locks. clients ends the query: it selects the rows t of performance_schema.threads that may be returned,
// and takes user as its argument.
//
// Each lock is confirmed by another query. The server reads locks and statements at different moments, so an
// ordinary lock can appear to outlast a statement that ended in between.
func FindReadLockHolders(ctx context.Context, q Querier, metadataLocks, clients, user string) ([]uint64, error) {
	query := `SELECT t.PROCESSLIST_ID, MIN(l.OWNER_EVENT_ID), MAX(l.known) FROM (
 SELECT OWNER_THREAD_ID, OWNER_EVENT_ID, TRUE AS known FROM performance_schema.metadata_locks WHERE ` + metadataLocks + `
 UNION ALL ` + selectTableLocks + `) l JOIN performance_schema.threads t ON t.THREAD_ID = l.OWNER_THREAD_ID ` + clients + `
 GROUP BY t.PROCESSLIST_ID`
	scan := func(rows *sql.Rows, l *readLock) error { return rows.Scan(&l.session, &l.event, &l.known) }
	unconfirmed, err := Collect(ctx, q, scan, query, user)
	if err != nil {
		return nil, err
	}
	var ids []uint64
	for check := 0; check < readLockChecks && len(unconfirmed) > 0; check++ {
		if !wait.Sleep(ctx, readLockInterval) {
			return nil, ctx.Err()
		}
		current, err := Collect(ctx, q, scan, query, user)
		if err != nil {
			return nil, err
		}
		var remaining []readLock
		for _, l := range current {
			switch i := slices.IndexFunc(unconfirmed, l.same); {
			case i < 0: // taken after the first query
			case unconfirmed[i].known:
				ids = append(ids, l.session)
			default:
				remaining = append(remaining, l)
			}
		}
		unconfirmed = remaining
	}
	return ids, nil
}
