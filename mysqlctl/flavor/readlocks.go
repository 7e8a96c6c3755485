package flavor

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"slices"
	"time"

	"ha/internal/wait"
)

const lockingStatements = "('statement/sql/lock_tables', 'statement/sql/flush')"

// selectTableLocks recognizes LOCK TABLES ... READ by a table lock that outlasts the statement that took it.
// OWNER_EVENT_ID is the ID of the first event after the table was opened. metadata_locks is not enough: it shows such
// a session as an ordinary reader on MariaDB, and on MySQL 8.0 if it uses READ LOCAL, as mysqldump does.
const selectTableLocks = `SELECT h.OWNER_THREAD_ID, h.OWNER_EVENT_ID, e.EVENT_NAME IN ` + lockingStatements + `
 FROM performance_schema.table_handles h
 LEFT JOIN performance_schema.events_statements_current e ON e.THREAD_ID = h.OWNER_THREAD_ID AND e.NESTING_EVENT_LEVEL = 0
 WHERE h.EXTERNAL_LOCK = 'READ EXTERNAL' AND (e.EVENT_ID IS NULL OR e.EVENT_NAME IN ` + lockingStatements + `
 OR e.EVENT_NAME <> 'statement/sql/ha_read' AND h.OWNER_EVENT_ID <= e.EVENT_ID)`

// selectPastLockers returns the threads that have run a locking statement. It reads 200 rows for each thread.
const selectPastLockers = `SELECT THREAD_ID FROM performance_schema.events_statements_summary_by_thread_by_event_name
 WHERE EVENT_NAME IN ` + lockingStatements + ` AND COUNT_STAR > 0`

// selectLocksVisible is true if performance_schema records all that is needed to find read locks, as it does by default.
const selectLocksVisible = `SELECT @@global.performance_schema_max_metadata_locks <> 0 AND @@global.performance_schema_max_table_handles <> 0
 AND 6 = (SELECT COUNT(*) FROM performance_schema.setup_instruments WHERE ENABLED = 'YES' AND NAME IN ('wait/lock/metadata/sql/mdl',
 'wait/lock/table/sql/handler', 'statement/abstract/new_packet', 'statement/abstract/Query', 'statement/sql/lock_tables', 'statement/sql/flush'))
 AND 3 = (SELECT COUNT(*) FROM performance_schema.setup_consumers WHERE ENABLED = 'YES'
 AND NAME IN ('global_instrumentation', 'thread_instrumentation', 'events_statements_current'))
 AND (SELECT MIN(ENABLED = 'YES') AND MAX(OBJECT_SCHEMA = '%') FROM performance_schema.setup_objects
 WHERE OBJECT_TYPE = 'TABLE' AND OBJECT_SCHEMA NOT IN ` + SystemSchemas + `) IS TRUE
 AND (SELECT MIN(ENABLED = 'YES') AND MAX(HOST = '%' AND USER = '%') FROM performance_schema.setup_actors) IS TRUE`

// ErrLocksHidden means that a session may hold a lock that performance_schema does not show.
var ErrLocksHidden = errors.New("performance_schema does not record all locks: restore the defaults of its setup tables")

// checkLocksVisible returns ErrLocksHidden if the instrumentation of locks is turned off.
func checkLocksVisible(ctx context.Context, q Querier) error {
	var visible bool
	if err := q.One(ctx, []any{&visible}, selectLocksVisible); err != nil || visible {
		return err
	}
	return ErrLocksHidden
}

// How often, and at what interval, a lock is checked again while its session's statement is unknown.
const (
	readLockChecks   = 20
	readLockInterval = 2 * time.Millisecond
)

// readLock is the oldest lock of a session that appears to block writes.
type readLock struct {
	session, thread, event uint64
	// explicit is true if the metadata lock or the current statement identifies the lock, and false if only its age
	// does. It is NULL if the server omitted the session's statement, as it does while one starts or ends.
	explicit sql.NullBool
}

func scanReadLock(rows *sql.Rows, l *readLock) error {
	return rows.Scan(&l.session, &l.thread, &l.event, &l.explicit)
}

func (l readLock) same(other readLock) bool {
	return l.thread == other.thread && l.event == other.event
}

// FindReadLockHolders implements ReadLockHolders. metadataLocks is a condition that selects the blocking rows of
// metadata_locks. clients follows the FROM clause: it selects the rows t of performance_schema.threads that may be
// returned, and takes user as its argument. If a query fails, it returns the sessions found so far with the error.
// The error is ErrLocksHidden if there may be others. q must allow concurrent queries.
func FindReadLockHolders(ctx context.Context, q Querier, metadataLocks, clients, user string) ([]uint64, error) {
	query := `SELECT STRAIGHT_JOIN t.PROCESSLIST_ID, t.THREAD_ID, MIN(l.OWNER_EVENT_ID), MAX(l.explicit) FROM (
 SELECT OWNER_THREAD_ID, OWNER_EVENT_ID, TRUE AS explicit FROM performance_schema.metadata_locks WHERE ` + metadataLocks + `
 UNION ALL ` + selectTableLocks + `) l JOIN performance_schema.threads t ON t.THREAD_ID = l.OWNER_THREAD_ID ` + clients + `
 GROUP BY t.PROCESSLIST_ID, t.THREAD_ID`
	visible := make(chan error, 1) // checked meanwhile, because clients wait for the result during a change of primary
	go func() { visible <- checkLocksVisible(ctx, q) }()
	locks, err := confirmedLocks(ctx, func() ([]readLock, error) { return Collect(ctx, q, scanReadLock, query, user) })
	// A lock's age is unreliable if instruments or consumers were disabled, so it is not enough by itself.
	var pastLockers, ids []uint64
	if err == nil && slices.ContainsFunc(locks, func(l readLock) bool { return !l.explicit.Bool }) {
		pastLockers, err = q.IDs(ctx, selectPastLockers)
	}
	for _, l := range locks {
		if l.explicit.Bool || slices.Contains(pastLockers, l.thread) {
			ids = append(ids, l.session)
		}
	}
	return ids, cmp.Or(err, <-visible)
}

// confirmedLocks returns the locks that list returns twice. The server reads locks and statements at different
// moments, so an ordinary lock can appear to outlast a statement that ended in between.
func confirmedLocks(ctx context.Context, list func() ([]readLock, error)) (confirmed []readLock, err error) {
	unconfirmed, err := list()
	if err != nil {
		return nil, err
	}
	for check := 0; check < readLockChecks && len(unconfirmed) > 0; check++ {
		if !wait.Sleep(ctx, readLockInterval) {
			return confirmed, ctx.Err()
		}
		current, err := list()
		if err != nil {
			return confirmed, err
		}
		var remaining []readLock
		for _, l := range current {
			switch i := slices.IndexFunc(unconfirmed, l.same); {
			case i < 0: // taken after the first query
			case unconfirmed[i].explicit.Valid:
				confirmed = append(confirmed, unconfirmed[i])
			default:
				remaining = append(remaining, l)
			}
		}
		unconfirmed = remaining
	}
	return confirmed, nil
}
