package mariadb

import (
	"context"
	"strings"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

var _ flavor.Privileged = mariaDB{}

// withAccounts defines the table accounts. Its column writes says whether a new session has READ_ONLY ADMIN, which
// may come from its default role.
const withAccounts = `WITH RECURSIVE holders AS (
 SELECT User, Host FROM mysql.global_priv WHERE CAST(JSON_VALUE(Priv, '$.access') AS UNSIGNED) & (1 << 33)
 UNION SELECT m.User, m.Host FROM holders h JOIN mysql.roles_mapping m ON m.Role = h.User AND h.Host = ''
 JOIN mysql.global_priv g ON g.User = m.User AND g.Host = m.Host WHERE m.Host = '' OR BINARY JSON_VALUE(g.Priv, '$.default_role') = m.Role),
 accounts AS (SELECT User, Host, (User, Host) IN (SELECT * FROM holders) AS writes FROM mysql.global_priv WHERE Host <> '') `

func (mariaDB) HasPrivileged(ctx context.Context, q flavor.Querier) (has bool, err error) {
	err = q.One(ctx, []any{&has}, withAccounts+"SELECT EXISTS ("+ignoreReadOnly+
		") OR EXISTS (SELECT 1 FROM information_schema.PROCESSLIST p JOIN accounts a ON a.User = BINARY p.USER WHERE a.writes)")
	return has, err
}

// PrivilegedWrites goes by the statistics, which include sessions that have ended. They name the client's host and not
// the account's, so a user counts unless one of its unprivileged accounts fits that host best. They also name both
// the socket and the loopback address localhost, which therefore counts only while the user has a TCP session from there.
// A routine counts whoever has called it.
func (mariaDB) PrivilegedWrites(ctx context.Context, q flavor.Querier) (map[string]int64, error) {
	rows, err := q.Text(ctx, withAccounts+`SELECT CONCAT(s.USER, '@', s.HOST), s.changed FROM (
 SELECT USER, HOST, SUM(SUM_ROWS_AFFECTED) AS changed FROM performance_schema.events_statements_summary_by_account_by_event_name
 WHERE SUM_ROWS_AFFECTED > 0 AND EVENT_NAME <> 'statement/sql/select' GROUP BY USER, HOST) s
 WHERE (SELECT a.writes FROM accounts a WHERE a.User = s.USER
 ORDER BY IF(s.HOST LIKE a.Host, 1 + LENGTH(REPLACE(a.Host, '%', '')), 0) DESC, a.writes DESC LIMIT 1)
 AND (s.HOST <> 'localhost' OR EXISTS (SELECT 1 FROM information_schema.PROCESSLIST p WHERE BINARY p.USER = s.USER AND p.HOST LIKE 'localhost:%'))
 UNION ALL SELECT BINARY CONCAT('callers of ', r.routine), s.COUNT_STAR FROM (`+writingRoutines+`) r JOIN performance_schema.events_statements_summary_by_program s
 ON BINARY s.OBJECT_SCHEMA = BINARY r.db AND BINARY LOWER(s.OBJECT_NAME) = BINARY LOWER(r.name) WHERE s.COUNT_STAR > 0`)
	changed := make(map[string]int64)
	for _, r := range rows {
		changed[r[0]] = flavor.Number(r[1])
	}
	return changed, err
}

func (mariaDB) LockedOutWriters(ctx context.Context, q flavor.Querier, user string) ([]uint64, error) {
	return q.IDs(ctx, "SELECT ID FROM information_schema.PROCESSLIST WHERE STATE = '"+lockState+"' AND "+isClient+" AND USER <> ?", user)
}

func (mariaDB) LogState(ctx context.Context, q flavor.Querier) (logged, applied gtid.Set, err error) {
	p, err := queryPosition(ctx, q)
	return p.logged, p.applied, err
}

func (mariaDB) LogReaders(ctx context.Context, q flavor.Querier) ([]uint64, error) {
	return q.IDs(ctx, "SELECT ID FROM information_schema.PROCESSLIST WHERE "+isDump)
}

// restartLock names the lock that RestartLog holds.
const restartLock = "'ha_restart_log'"

// RestartLog is a compound statement, so that the server completes it even if the agent dies. It flushes the redo log
// first, because RESET MASTER would wait up to two seconds for InnoDB to do that.
func (mariaDB) RestartLog(set gtid.Set) string {
	const release = "DO RELEASE_LOCK(" + restartLock + "); "
	return "BEGIN NOT ATOMIC DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN " + release + "RESIGNAL; END; DO GET_LOCK(" + restartLock + ", 0); " +
		"FLUSH NO_WRITE_TO_BINLOG ENGINE LOGS; RESET MASTER; SET GLOBAL gtid_binlog_state = " + flavor.Quote(gtid.List(set.State())) + "; " + release + "END"
}

func (mariaDB) AwaitRestartLog(ctx context.Context, q flavor.Querier) (err error) {
	for free := false; !free && err == nil; {
		err = q.One(ctx, []any{&free}, "SELECT IF(IS_FREE_LOCK("+restartLock+"), 1, 0 * SLEEP(0.01))")
	}
	return err
}

func (mariaDB) EnforceOrder(on bool) string { return "SET GLOBAL gtid_strict_mode = " + flavor.Bit(on) }

// OrderDomains needs the applier to be stopped.
func (mariaDB) OrderDomains() string { return "SET GLOBAL slave_parallel_mode = minimal" }

func (mariaDB) SetApplied(set gtid.Set) string {
	return asAdmin("SET GLOBAL gtid_slave_pos = " + flavor.Quote(gtid.List(set.Latest())))
}

// RefusedAtStart relies on the applier's own words, which it puts before the message if a statement or a commit fails.
func (mariaDB) RefusedAtStart(e flavor.ReplicaError) bool {
	const outOfOrder = 1950
	return e.Number == outOfOrder && strings.HasPrefix(e.Text, "An attempt was made")
}
