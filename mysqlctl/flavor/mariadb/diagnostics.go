package mariadb

import (
	"context"
	"crypto/x509"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// diagnostics does not use performance_schema, which a server that ha has not started may lack. Its queries
// open no tables, because opening a MEMORY table after a restart logs a transaction.
type diagnostics struct{ release }

func newDiagnostics(r release) flavor.Diagnostics { return diagnostics{r} }

// firstNames reads up to MaxNames+1 values of a query. It also sets a timeout in the server, because on
// cancellation the driver only closes the connection and the query would keep running.
func firstNames(ctx context.Context, q flavor.Querier, query string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, flavor.DiagnosticTimeout)
	defer cancel()
	return flavor.Column[string](ctx, q,
		fmt.Sprintf("SET STATEMENT max_statement_time = %g FOR %s LIMIT %d", flavor.DiagnosticTimeout.Seconds(), query, flavor.MaxNames+1))
}

// userTables is an SQL condition on information_schema.TABLES that selects the tables with user data.
const userTables = "TABLE_TYPE IN ('BASE TABLE', 'SYSTEM VERSIONED') AND TABLE_SCHEMA NOT IN " + flavor.SystemSchemas

// noDefiner is an SQL condition that holds if an object's DEFINER matches no account or role. The account 'app'@'%'
// matches the definer 'app'@'10.0.0.5', and an account with a netmask is assumed to match any host.
const noDefiner = `NOT EXISTS (SELECT 1 FROM mysql.global_priv u WHERE BINARY u.User = BINARY DEFINER
 OR BINARY u.User = BINARY LEFT(DEFINER, CHAR_LENGTH(DEFINER) - LOCATE('@', REVERSE(DEFINER)))
 AND (BINARY LOWER(SUBSTRING_INDEX(DEFINER, '@', -1)) LIKE BINARY RTRIM(u.Host) OR u.Host LIKE '%/%'))`

// writingAccounts selects the accounts and roles that have READ_ONLY ADMIN, which is bit 33 of their privileges. It omits
// the local administrators that every installation has, and the agent's role.
const writingAccounts = `SELECT IF(JSON_CONTAINS(Priv, '{"is_role": true}'), CONCAT('role ', User), CONCAT(User, '@', Host)) FROM mysql.global_priv
 WHERE CAST(JSON_VALUE(Priv, '$.access') AS UNSIGNED) & (1 << 33) AND NOT JSON_CONTAINS(Priv, '{"account_locked": true}')
 AND NOT (User IN ('root', 'mysql', 'debian-sys-maint', 'ha_agent') AND Host IN ` + flavor.LocalHosts + ") AND User <> '" + adminRole + "'"

// writingRoutines selects the stored routines that may write, and that give any caller their definer's READ_ONLY ADMIN.
const writingRoutines = `SELECT CONCAT(LOWER(p.type), ' ', p.db, '.', p.name) AS routine, p.db, p.name FROM mysql.proc p
 JOIN mysql.global_priv g ON BINARY p.definer = BINARY CONCAT(g.User, '@', g.Host)
 WHERE CAST(JSON_VALUE(g.Priv, '$.access') AS UNSIGNED) & (1 << 33) AND p.security_type = 'DEFINER' AND p.db NOT IN ` + flavor.SystemSchemas + `
 AND CONVERT(p.body_utf8 USING utf8mb4) RLIKE '(?i)[[:<:]](insert|update|delete|replace|truncate|call|execute|create|alter|drop|nextval)[[:>:]]'`

// ignoreReadOnly selects the names of both.
const ignoreReadOnly = writingAccounts + " UNION ALL SELECT BINARY routine FROM (" + writingRoutines + ") r ORDER BY 1"

// unloggedSequences selects the tables that have NEXTVAL in a default, and that have a trigger, are the parent of a
// foreign key, or get rows from a trigger or stored function. It misses an INSERT that such a program leaves to a procedure.
// LIMIT makes the server read each view once. CHAR(92) is a backslash in any sql_mode.
const unloggedSequences = `SELECT DISTINCT CONCAT(TABLE_SCHEMA, '.', TABLE_NAME) FROM (
 SELECT TABLE_SCHEMA, TABLE_NAME FROM information_schema.COLUMNS
 WHERE COLUMN_DEFAULT RLIKE '^[^'']*nextval[(]' AND TABLE_SCHEMA NOT IN ` + flavor.SystemSchemas + ` LIMIT 1000000) t JOIN (
 SELECT EVENT_OBJECT_SCHEMA AS db, EVENT_OBJECT_TABLE AS owner, ACTION_STATEMENT AS body FROM information_schema.TRIGGERS
 UNION ALL SELECT SUBSTRING_INDEX(parent, '/', 1), SUBSTRING_INDEX(parent, '/', -1), NULL FROM (
 SELECT CONVERT(CONVERT(BINARY REPLACE(REF_NAME, '/', '@002f') USING filename) USING utf8mb3) AS parent FROM information_schema.INNODB_SYS_FOREIGN) f
 UNION ALL SELECT ROUTINE_SCHEMA, NULL, ROUTINE_DEFINITION FROM information_schema.ROUTINES WHERE ROUTINE_TYPE = 'FUNCTION' AND ROUTINE_SCHEMA <> 'sys') p
 ON BINARY db = BINARY TABLE_SCHEMA AND BINARY owner = BINARY TABLE_NAME
 OR REGEXP_REPLACE(body, '["` + "`" + `]', '') RLIKE REPLACE(CONCAT('(?i)~b(INSERT|REPLACE)~s+((LOW_PRIORITY|HIGH_PRIORITY|IGNORE|INTO)~s+)*(~Q',
 TABLE_SCHEMA, '.~E)', IF(BINARY db = BINARY TABLE_SCHEMA, '?', ''), '~Q', TABLE_NAME, '~E[~s(]'), '~', CHAR(92 USING utf8mb3))`

var hazards = map[flavor.Hazard]struct{ query, explanation string }{
	// COLUMN_KEY is also PRI for a unique key without NULL. A subquery would be run again for each table.
	flavor.TablesWithoutKey: {`SELECT CONCAT(TABLE_SCHEMA, '.', TABLE_NAME) FROM (
 SELECT TABLE_SCHEMA, TABLE_NAME, 0 AS keyed FROM information_schema.TABLES WHERE ENGINE = 'InnoDB' AND ` + userTables + `
 UNION ALL SELECT TABLE_SCHEMA, TABLE_NAME, 1 FROM information_schema.COLUMNS WHERE COLUMN_KEY = 'PRI' AND TABLE_SCHEMA NOT IN ` + flavor.SystemSchemas + `
 ) t GROUP BY BINARY TABLE_SCHEMA, BINARY TABLE_NAME HAVING MAX(keyed) = 0`,
		"no primary key: to replicate these tables, a replica reads the whole table for each row that changes"},
	flavor.NonTransactionalTables: {`SELECT CONCAT(TABLE_SCHEMA, '.', TABLE_NAME, ' (', ENGINE, ')') FROM information_schema.TABLES
 WHERE ENGINE IN ('MyISAM', 'Aria', 'ARCHIVE', 'CSV', 'MRG_MyISAM') AND ` + userTables,
		"not in InnoDB: these tables are not transactional, and after a crash they may disagree with the binary log"},
	flavor.MemoryTables: {"SELECT CONCAT(TABLE_SCHEMA, '.', TABLE_NAME) FROM information_schema.TABLES WHERE ENGINE = 'MEMORY' AND " + userTables,
		"MEMORY tables: their rows may be lost when mysqld stops on the primary"},
	flavor.MissingDefiners: {`SELECT CONCAT('event ', EVENT_SCHEMA, '.', EVENT_NAME, ' (', DEFINER, ')') FROM information_schema.EVENTS
 WHERE STATUS <> 'DISABLED' AND ` + noDefiner + `
 UNION ALL SELECT CONCAT('trigger ', TRIGGER_SCHEMA, '.', TRIGGER_NAME, ' (', DEFINER, ')') FROM information_schema.TRIGGERS
 WHERE TRIGGER_SCHEMA <> 'sys' AND ` + noDefiner + `
 UNION ALL SELECT CONCAT(LOWER(ROUTINE_TYPE), ' ', ROUTINE_SCHEMA, '.', ROUTINE_NAME, ' (', DEFINER, ')') FROM information_schema.ROUTINES
 WHERE ROUTINE_SCHEMA NOT IN ('sys', 'mysql') AND SECURITY_TYPE = 'DEFINER' AND ` + noDefiner + `
 UNION ALL SELECT CONCAT('view ', TABLE_SCHEMA, '.', TABLE_NAME, ' (', DEFINER, ')') FROM information_schema.VIEWS
 WHERE TABLE_SCHEMA NOT IN ('sys', 'mysql') AND SECURITY_TYPE = 'DEFINER' AND ` + noDefiner,
		"defined by accounts that do not exist: these objects fail whenever they are used"},
	flavor.OtherManager: {"SELECT 'wsrep_on' FROM information_schema.GLOBAL_VARIABLES WHERE VARIABLE_NAME = 'WSREP_ON' AND VARIABLE_VALUE = 'ON'",
		"this server is a node of a Galera cluster, in which other nodes accept writes too: " +
			"take it out of that cluster, and remove the wsrep options from the configuration"},
	flavor.UnloggedTables: {`SELECT CONCAT(TABLE_SCHEMA, '.', TABLE_NAME) FROM information_schema.COLUMNS
 WHERE GENERATION_EXPRESSION = 'ROW START' AND DATA_TYPE = 'bigint' AND TABLE_SCHEMA NOT IN ` + flavor.SystemSchemas,
		"versioned by transaction IDs: MariaDB logs changes to these tables as statements, and may not log INSERT ... " +
			"SELECT at all, so replicas can lack acknowledged rows"},
	flavor.UnloggedSequences: {unloggedSequences,
		"NEXTVAL in a default, with a foreign key, trigger or stored function: " +
			"MariaDB does not log that the sequence advances, so after a failover it repeats its values"},
	flavor.IgnoresReadOnly: {ignoreReadOnly, "can write to a replica or a former primary, because read_only does not apply to READ_ONLY ADMIN"},
	flavor.BinlogInEngine: {"SELECT CONCAT('binlog_storage_engine=', " +
		"VARIABLE_VALUE) FROM information_schema.GLOBAL_VARIABLES WHERE VARIABLE_NAME = 'BINLOG_STORAGE_ENGINE' AND VARIABLE_VALUE <> ''",
		"commits cannot wait for acknowledgements, and ha cannot read this binary log"},
}

func (d diagnostics) FindHazard(ctx context.Context, q flavor.Querier, kind flavor.Hazard) ([]string, string, error) {
	if kind == flavor.NotUpgraded {
		names, err := d.olderSystemTables(ctx, q)
		return names, "mariadb-upgrade has not run since the server was upgraded, and replication can stop on system-versioned tables", err
	}
	if kind == flavor.SeveralDomains {
		names, err := severalDomains(ctx, q)
		return names, "several GTID domains: to keep their order, parallel appliers run with slave_parallel_mode=minimal", err
	}
	h, applies := hazards[kind]
	if !applies {
		return nil, "", nil
	}
	names, err := firstNames(ctx, q, h.query)
	return names, h.explanation, err
}

// severalDomains names the domains of the binary log and the one that the server would write to, if they are not all the same.
func severalDomains(ctx context.Context, q flavor.Querier) ([]string, error) {
	var position string
	var own uint32
	if err := q.One(ctx, []any{&position, &own}, "SELECT @@global.gtid_binlog_pos, @@global.gtid_domain_id"); err != nil {
		return nil, err
	}
	logged, err := gtid.Parse(position)
	names := []string{fmt.Sprintf("domain %d (gtid_domain_id)", own)}
	for _, g := range logged.Latest() {
		if g.Domain != own {
			names = append(names, fmt.Sprintf("domain %d", g.Domain))
		}
	}
	if len(names) == 1 {
		return nil, err
	}
	return names, nil
}

// olderSystemTables names the series for which the data directory was last created or upgraded, if the server's is newer.
// It names nothing if no file records that series, as in some copies that mariadb-backup has made.
func (d diagnostics) olderSystemTables(ctx context.Context, q flavor.Querier) ([]string, error) {
	var dataDir string
	if err := q.One(ctx, []any{&dataDir}, "SELECT @@global.datadir"); err != nil {
		return nil, err
	}
	for _, name := range []string{"mariadb_upgrade_info", "mysql_upgrade_info"} { // MariaDB 11 renamed the file
		text, err := os.ReadFile(filepath.Join(dataDir, name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		var was release
		if n, _ := fmt.Sscanf(string(text), "%d.%d", &was.major, &was.minor); n < 2 || was.atLeast(d.major, d.minor, 0) {
			return nil, err
		}
		return []string{fmt.Sprintf("data of MariaDB %d.%d (%s)", was.major, was.minor, name)}, nil
	}
	return nil, nil
}

func (diagnostics) ExternalReaders(ctx context.Context, q flavor.Querier) ([]string, error) {
	return firstNames(ctx, q, `SELECT DISTINCT CONCAT(USER, '@', REGEXP_REPLACE(HOST, ':[0-9]+$', '')) FROM information_schema.PROCESSLIST
 WHERE COMMAND LIKE 'Binlog Dump%' AND INSTR(USER, '`+flavor.ReplicationUserPrefix+`') <> 1`)
}

// UnreadableTablespaces checks for the tables' files, because InnoDB loads a tablespace only when it is used. So it
// also lists a tablespace that was discarded, and does not notice damage beyond a file's header, or a missing key.
func (diagnostics) UnreadableTablespaces(ctx context.Context, q flavor.Querier) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, flavor.DiagnosticTimeout)
	defer cancel()
	tables, err := q.Text(ctx, "SELECT NAME, @@global.datadir, SPACE FROM information_schema.INNODB_SYS_TABLES WHERE SPACE <> 0 ORDER BY NAME")
	var lost []string
	for _, t := range tables {
		if len(lost) <= flavor.MaxNames && lacksTablespace(filepath.Join(t[1], t[0]), uint32(flavor.Number(t[2]))) {
			lost = append(lost, t[0])
		}
	}
	return lost, err
}

// lacksTablespace reports whether a table's file is missing or empty, or has a header with another ID than space.
// table is its path in the data directory, without an extension.
func lacksTablespace(table string, space uint32) bool {
	const spaceIDAt = 38 // this field is never encrypted or compressed
	file := table + ".ibd"
	if link, err := os.ReadFile(table + ".isl"); err == nil { // the table has a DATA DIRECTORY
		if _, err := os.Stat(file); err != nil {
			file = strings.TrimSpace(string(link))
		}
	}
	f, err := os.Open(file)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	defer f.Close()
	var field [4]byte
	if _, err := f.ReadAt(field[:], spaceIDAt); err != nil {
		return errors.Is(err, io.EOF)
	}
	id := binary.BigEndian.Uint32(field[:])
	return id != space && id != 0 // a new file has zeros until its first page is flushed
}

// CertificateExpiry reads the certificate's file, because the server shows the date only to sessions with TLS.
func (diagnostics) CertificateExpiry(ctx context.Context, q flavor.Querier) (time.Time, error) {
	var name, dataDir string
	if err := q.One(ctx, []any{&name, &dataDir}, "SELECT COALESCE(@@global.ssl_cert, ''), @@global.datadir"); err != nil || name == "" {
		return time.Time{}, err
	}
	if !filepath.IsAbs(name) {
		name = filepath.Join(dataDir, name)
	}
	text, err := os.ReadFile(name)
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil { // the file may also hold the key
			return c.NotAfter, nil
		}
	}
	return time.Time{}, err
}

// ServerIDs leaves Unlisted empty, because a source knows its replicas only by their server_id.
func (diagnostics) ServerIDs(ctx context.Context, q flavor.Querier) (flavor.ServerIDs, error) {
	sets, err := q.Sets(ctx, "SELECT 'own' AS kind, @@global.server_id AS id; SHOW ALL SLAVES STATUS; SHOW SLAVE HOSTS")
	if err != nil || len(sets["own"]) != 1 {
		return flavor.ServerIDs{}, err
	}
	ids := flavor.ServerIDs{Own: sets["own"][0]["id"]}
	for _, r := range sets["replica"] { // the rows of both SHOW statements
		switch ids.Own {
		case r["Source_Server_Id"]:
			ids.SharedWith = "its source " + r["Source_Host"]
		case r["Server_id"]:
			ids.SharedWith = "its replica " + r["Host"]
		}
	}
	return ids, nil
}

// accountQueries each select a user, a host, and some attributes or privileges of that account or role. The global
// privileges come from the view mysql.user, because the bits in mysql.global_priv depend on the version that granted them.
var accountQueries = []string{
	`SELECT User, Host, IF(Host IN ` + flavor.LocalHosts + `, '', CONCAT_WS(' ', JSON_VALUE(Priv, '$.plugin'),
 JSON_VALUE(Priv, '$.authentication_string'), JSON_EXTRACT(Priv, '$.auth_or'))), JSON_CONTAINS(Priv, '{"account_locked": true}') FROM mysql.global_priv`,
	`SELECT User, Host, 'attributes', is_role, default_role, ssl_type, ssl_cipher, x509_issuer, x509_subject,
 max_questions, max_updates, max_connections, max_user_connections, max_statement_time,
 Select_priv, Insert_priv, Update_priv, Delete_priv, Create_priv, Drop_priv, Reload_priv, Shutdown_priv, Process_priv, File_priv, Grant_priv,
 References_priv, Index_priv, Alter_priv, Show_db_priv, Super_priv, Create_tmp_table_priv, Lock_tables_priv, Execute_priv, Repl_slave_priv,
 Repl_client_priv, Create_view_priv, Show_view_priv, Create_routine_priv, Alter_routine_priv, Create_user_priv, Event_priv, Trigger_priv,
 Create_tablespace_priv, Delete_history_priv FROM mysql.user`,
	`SELECT User, Host, 'schema', Db, Select_priv, Insert_priv, Update_priv, Delete_priv, Create_priv, Drop_priv, Grant_priv, References_priv,
 Index_priv, Alter_priv, Create_tmp_table_priv, Lock_tables_priv, Create_view_priv, Show_view_priv, Create_routine_priv, Alter_routine_priv,
 Execute_priv, Event_priv, Trigger_priv, Delete_history_priv FROM mysql.db`,
	"SELECT User, Host, 'table', Db, Table_name, Table_priv FROM mysql.tables_priv",
	"SELECT User, Host, 'column', Db, Table_name, Column_name, Column_priv FROM mysql.columns_priv",
	"SELECT User, Host, 'routine', Db, Routine_name, Routine_type, Proc_priv FROM mysql.procs_priv",
	// The installation leaves a row for root at the host's name, even if there is no such account.
	"SELECT User, Host, 'proxy', Proxied_user, Proxied_host, With_grant FROM mysql.proxies_priv JOIN mysql.global_priv USING (User, Host)",
	"SELECT User, Host, 'role', Role, Admin_option FROM mysql.roles_mapping",
}

// splitPrivileges selects the privileges that were split from SUPER, such as READ_ONLY ADMIN, which mysql.user
// lacks. They are bits 30 to 38. Upgrades add them to some accounts, as with MySQL's dynamic privileges.
const splitPrivileges = `SELECT * FROM (SELECT User, Host, CAST(JSON_VALUE(Priv, '$.access') AS UNSIGNED) >> 30 & 511 AS bits
 FROM mysql.global_priv) p WHERE bits <> 0`

func (d diagnostics) Comparison() flavor.Comparison {
	const comparable = "TABLE_TYPE IN ('BASE TABLE', 'SYSTEM VERSIONED', 'SEQUENCE')"
	session := []string{"tx_isolation = 'REPEATABLE-READ'", "innodb_lock_wait_timeout = 1", "lock_wait_timeout = 1"}
	if d.atLeast(11, 1, 1) {
		session[0] = "transaction_isolation = 'REPEATABLE-READ'"
	}
	if d.atLeast(11, 4, 2) { // otherwise locking a row that has just been changed is an error
		session = append(session, "innodb_snapshot_isolation = OFF")
	}
	return flavor.Comparison{
		Begin:     "SET SESSION " + strings.Join(session, ", "),
		ShowAll:   "SET SESSION sql_quote_show_create = 1",
		ShareLock: " LOCK IN SHARE MODE",
		Tables: "SELECT TABLE_NAME, ENGINE, TABLE_TYPE FROM information_schema.TABLES WHERE TABLE_SCHEMA = ? AND " + comparable + `
 AND ENGINE NOT IN ('MEMORY', 'BLACKHOLE', 'FEDERATED', 'MRG_MyISAM', 'PERFORMANCE_SCHEMA', 'SPIDER', 'CONNECT', 'SPHINX', 'OQGRAPH') ORDER BY TABLE_NAME`,
		Objects: "SELECT 'table', TABLE_NAME FROM information_schema.TABLES WHERE TABLE_SCHEMA = ? AND " + comparable + ` AND ENGINE <> 'MEMORY'
 UNION ALL SELECT LOWER(ROUTINE_TYPE), ROUTINE_NAME FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = ?`,
		Changing: `SELECT DISTINCT OBJECT_SCHEMA FROM performance_schema.metadata_locks
 WHERE OBJECT_TYPE = 'TABLE' AND LOCK_TYPE IN ('EXCLUSIVE', 'SHARED_UPGRADABLE') AND LOCK_STATUS = 'GRANTED'`,
		Period: `SELECT COLUMN_NAME, GENERATION_EXPRESSION FROM information_schema.COLUMNS
 WHERE TABLE_SCHEMA = ? AND TABLE_NAME = ? AND GENERATION_EXPRESSION IN ('ROW START', 'ROW END')`,
		Indexes: `SELECT INDEX_NAME, COLUMN_NAME, SEQ_IN_INDEX, SUB_PART IS NULL AND NULLABLE = '' FROM information_schema.STATISTICS
 WHERE TABLE_SCHEMA = ? AND TABLE_NAME = ? AND INDEX_TYPE = 'BTREE' AND IGNORED = 'NO'
 ORDER BY INDEX_NAME <> 'PRIMARY', NON_UNIQUE, INDEX_NAME, SEQ_IN_INDEX`,
		Accounts:          accountQueries,
		DynamicPrivileges: splitPrivileges,
		OwnAccounts:       []string{"mysql", "mariadb.sys", adminRole},
	}
}
