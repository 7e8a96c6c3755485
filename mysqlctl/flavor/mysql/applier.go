package mysql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

type applierPart struct{ dialect }

func (d applierPart) ApplierStatus(ctx context.Context, q flavor.Querier) (flavor.ApplierStatus, error) {
	sets, err := q.Sets(ctx, d.showReplica()+`; SELECT 'now' AS kind, @@global.gtid_executed AS executed`)
	if err != nil {
		return flavor.ApplierStatus{}, err
	}
	a := flavor.ApplierStatus{Channels: len(sets["replica"])}
	a.Received, err = retrieved(sets["replica"])
	if err != nil {
		return a, err
	}
	for _, c := range sets["replica"] {
		if flavor.IsOn(strings.ToUpper(c["Replica_SQL_Running"])) {
			a.Running++
		}
		if n := flavor.Number(c["Last_SQL_Errno"]); n != 0 {
			a.Error = flavor.ReplicaError{Number: int(n), Text: c["Last_SQL_Error"]}
		}
	}
	a.Executed, err = gtid.Parse(sets["now"][0]["executed"])
	return a, err
}

// atTransaction matches the start of an applier worker's error message, which names only the GTID and log position.
var atTransaction = regexp.MustCompile(`^Worker \d+ failed executing transaction '[^']*' at (?:source|master) log [^;]*?end_log_pos \d+; `)

// columnOf matches an error about a column that cannot be converted. Older versions number columns
// from 0. Newer versions number them from 1, and add "(counting ... 1)" to the message.
var columnOf = regexp.MustCompile(`^Column (\d+)( \(counting [^)]* 1\))? of table '([^'.]+)\.([^']+)'`)

func (applierPart) WorkerError(ctx context.Context, q flavor.Querier, e flavor.ReplicaError) flavor.ReplicaError {
	found := e
	// Error 3030 only says that a worker had to commit after one that failed.
	err := q.One(ctx, []any{&found.Number, &found.Text}, `SELECT LAST_ERROR_NUMBER, LAST_ERROR_MESSAGE FROM performance_schema.replication_applier_status_by_worker
 WHERE LAST_ERROR_NUMBER <> 0 AND LAST_ERROR_MESSAGE <> '' ORDER BY LAST_ERROR_NUMBER = 3030, LAST_ERROR_TIMESTAMP LIMIT 1`)
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return e
	}
	found.Text = atTransaction.ReplaceAllString(found.Text, "")
	if m := columnOf.FindStringSubmatch(found.Text); m != nil {
		position, _ := strconv.Atoi(m[1])
		if m[2] == "" {
			position++
		}
		var name string
		err := q.One(ctx, []any{&name},
			"SELECT COLUMN_NAME FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = ? AND TABLE_NAME = ? AND ORDINAL_POSITION = ?", m[3], m[4], position)
		if err == nil {
			found.Text = strings.Replace(found.Text, m[0], fmt.Sprintf("Column %s of table '%s.%s'", name, m[3], m[4]), 1)
		}
	}
	return found
}

func (applierPart) Applying(ctx context.Context, q flavor.Querier) (bool, error) {
	workers, err := q.IDs(ctx, "SELECT WORKER_ID FROM performance_schema.replication_applier_status_by_worker WHERE APPLYING_TRANSACTION <> ''")
	return len(workers) > 0, err
}

// ReplicationRun returns when the receiver last connected. The applier finishes a statement before it stops.
func (applierPart) ReplicationRun(ctx context.Context, q flavor.Querier) (string, error) {
	var connected string
	err := q.One(ctx, []any{&connected}, "SELECT COALESCE(MAX(UNIX_TIMESTAMP(LOGGED)), '') FROM performance_schema.error_log"+
		" WHERE SUBSYSTEM = 'Repl' AND PRIO = 'System' AND DATA LIKE '%connected to %'")
	if flavor.Is(err, flavor.NoSuchTable) { // before 8.0.22
		return "", nil
	}
	return connected, err
}

func (applierPart) ApplyingLong(ctx context.Context, q flavor.Querier) (bool, error) {
	var n int
	err := q.One(ctx, []any{&n},
		"SELECT COUNT(*) FROM performance_schema.replication_applier_status_by_worker WHERE APPLYING_TRANSACTION <> '' AND "+
			"APPLYING_TRANSACTION_START_APPLY_TIMESTAMP < NOW(6) - INTERVAL 1 SECOND")
	return n > 0, err
}

func (applierPart) ApplierSessions(ctx context.Context, q flavor.Querier, complete gtid.Set) (ids []uint64, err error) {
	// STRAIGHT_JOIN makes the server scan the table of workers. MySQL 8.0 and 8.4 read freed memory and
	// crash if they look up a worker by THREAD_ID while the applier is stopping.
	err = q(ctx, func(rows *sql.Rows) error {
		ids = nil
		for rows.Next() {
			var text string
			var id uint64
			if err := rows.Scan(&text, &id); err != nil {
				return err
			}
			// The row for the applier's coordinator thread has no GTID, so parsing fails and it is always included.
			if set, err := gtid.Parse(text); err != nil || !complete.Contains(set) {
				ids = append(ids, id)
			}
		}
		return nil
	}, `SELECT w.APPLYING_TRANSACTION, t.PROCESSLIST_ID FROM performance_schema.replication_applier_status_by_worker w
 STRAIGHT_JOIN performance_schema.threads t ON t.THREAD_ID = w.THREAD_ID WHERE w.APPLYING_TRANSACTION <> ''
UNION ALL SELECT 'coordinator', t.PROCESSLIST_ID FROM performance_schema.threads t WHERE t.NAME IN ('thread/sql/replica_sql', 'thread/sql/slave_sql')`)
	return ids, err
}

func (d applierPart) LoadFile(ctx context.Context, q flavor.Querier) (string, error) {
	var dir, uuid string
	err := q.One(ctx, []any{&dir, &uuid}, "SELECT @@GLOBAL."+d.replica+"_load_tmpdir, @@GLOBAL.server_uuid")
	return filepath.Join(dir, "SQL_LOAD-"+uuid), err
}

func (d applierPart) SetDelay(delay time.Duration) string {
	return d.changeSource(assignment{"DELAY", strconv.Itoa(int(delay.Seconds()))})
}

func (d applierPart) SetSourceAddress(host string, port int) string {
	return d.changeSource(assignment{"HOST", flavor.Quote(host)}, assignment{"PORT", strconv.Itoa(port)})
}

func (applierPart) IgnoreTables(tables []string) string {
	return fmt.Sprintf("CHANGE REPLICATION FILTER REPLICATE_IGNORE_TABLE = (%s) FOR CHANNEL ''", strings.Join(tables, ", "))
}

func (d applierPart) StartApplierUntil(set gtid.Set) string {
	return d.start(flavor.ApplierThread) + " UNTIL SQL_AFTER_GTIDS = " + flavor.Quote(set.String())
}

func (d applierPart) Replay(first string) []string {
	statements := []string{
		"CHANGE REPLICATION FILTER REPLICATE_DO_DB = (), REPLICATE_IGNORE_DB = (), REPLICATE_DO_TABLE = (), REPLICATE_IGNORE_TABLE = (), " +
			"REPLICATE_WILD_DO_TABLE = (), REPLICATE_WILD_IGNORE_TABLE = (), REPLICATE_REWRITE_DB = ()",
		"SET GLOBAL " + d.replica + "_exec_mode = STRICT",
	}
	if !d.atLeast(8, 4, 0) { // before 8.4, a parallel applier fails when the logical timestamps restart in the second log
		statements = append(statements, "SET GLOBAL "+d.replica+"_parallel_workers = 0")
	}
	return append(statements,
		d.changeSource(assignment{"HOST", "'none'"}, assignment{"AUTO_POSITION", "0"})+", RELAY_LOG_FILE = "+flavor.Quote(first)+", RELAY_LOG_POS = 4")
}

func (d applierPart) StartSerialReplay(before flavor.RelayedTransaction) []string {
	start := d.start(flavor.ApplierThread)
	if before.GTID != "" {
		start += " UNTIL SQL_BEFORE_GTIDS = " + flavor.Quote(before.GTID)
	}
	if !d.atLeast(8, 4, 0) { // see Replay
		return []string{start}
	}
	return []string{"SET GLOBAL replica_parallel_workers = 1", start}
}
