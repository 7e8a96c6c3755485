package mysql

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"time"

	"ha/mysqlctl/flavor"
)

type diagnosticsPart struct{ dialect }

// firstNames reads up to MaxNames+1 values of a query. It also sets a timeout in the server, because on
// cancellation the driver only closes the connection and the query would keep running.
func firstNames(ctx context.Context, q flavor.Querier, query string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, flavor.DiagnosticTimeout)
	defer cancel()
	query = strings.Replace(query, "SELECT ", fmt.Sprintf("SELECT /*+ MAX_EXECUTION_TIME(%d) */ ", flavor.DiagnosticTimeout.Milliseconds()), 1)
	return flavor.Collect(ctx, q, func(rows *sql.Rows, name *string) error {
		var value sql.NullString
		err := rows.Scan(&value)
		*name = value.String
		return err
	}, fmt.Sprintf("%s LIMIT %d", query, flavor.MaxNames+1))
}

// userSchemas is an SQL condition that excludes the system schemas.
const userSchemas = "NOT IN " + flavor.SystemSchemas

// noDefiner is an SQL condition that holds if an object's DEFINER matches no account. The account 'app'@'%'
// matches the definer 'app'@'10.0.0.5', and an account with a netmask is assumed to match any host.
const noDefiner = `NOT EXISTS (SELECT 1 FROM mysql.user u WHERE u.User = LEFT(DEFINER, CHAR_LENGTH(DEFINER) - LOCATE('@', REVERSE(DEFINER)))
 AND (SUBSTRING_INDEX(DEFINER, '@', -1) LIKE u.Host OR u.Host LIKE '%/%'))`

type hazard struct{ query, explanation string }

// hazards holds the checks that are the same for all versions. Their queries avoid table statistics,
// because reading those would open every table.
var hazards = map[flavor.Hazard]hazard{
	flavor.TablesWithoutKey: {`SELECT CONCAT(t.TABLE_SCHEMA, '.', t.TABLE_NAME) FROM information_schema.TABLES t
 WHERE t.TABLE_TYPE = 'BASE TABLE' AND t.ENGINE = 'InnoDB' AND t.TABLE_SCHEMA ` + userSchemas + ` AND NOT EXISTS (SELECT 1 FROM information_schema.STATISTICS s
 WHERE s.TABLE_SCHEMA = t.TABLE_SCHEMA AND s.TABLE_NAME = t.TABLE_NAME AND s.NON_UNIQUE = 0 AND s.NULLABLE <> 'YES')`,
		"no primary key: to replicate these tables, a replica reads the whole table for each row that changes"},
	flavor.NonTransactionalTables: {`SELECT CONCAT(TABLE_SCHEMA, '.', TABLE_NAME, ' (', ENGINE, ')') FROM information_schema.TABLES
 WHERE TABLE_TYPE = 'BASE TABLE' AND TABLE_SCHEMA ` + userSchemas + ` AND ENGINE IN ('MyISAM', 'ARCHIVE', 'CSV', 'MRG_MYISAM')`,
		"not in InnoDB: these tables are not transactional, and a crash may damage them"},
	flavor.MemoryTables: {`SELECT CONCAT(TABLE_SCHEMA, '.', TABLE_NAME) FROM information_schema.TABLES
 WHERE TABLE_TYPE = 'BASE TABLE' AND TABLE_SCHEMA ` + userSchemas + ` AND ENGINE = 'MEMORY'`,
		"MEMORY tables: their rows may be lost when mysqld stops on the primary"},
	flavor.MissingDefiners: {`SELECT CONCAT('event ', EVENT_SCHEMA, '.', EVENT_NAME, ' (', DEFINER, ')') FROM information_schema.EVENTS
 WHERE STATUS <> 'DISABLED' AND ` + noDefiner + `
 UNION ALL SELECT CONCAT('trigger ', TRIGGER_SCHEMA, '.', TRIGGER_NAME, ' (', DEFINER, ')') FROM information_schema.TRIGGERS
 WHERE TRIGGER_SCHEMA <> 'sys' AND ` + noDefiner + `
 UNION ALL SELECT CONCAT(LOWER(ROUTINE_TYPE), ' ', ROUTINE_SCHEMA, '.', ROUTINE_NAME, ' (', DEFINER, ')') FROM information_schema.ROUTINES
 WHERE ROUTINE_SCHEMA <> 'sys' AND SECURITY_TYPE = 'DEFINER' AND ` + noDefiner + `
 UNION ALL SELECT CONCAT('view ', TABLE_SCHEMA, '.', TABLE_NAME, ' (', DEFINER, ')') FROM information_schema.VIEWS
 WHERE TABLE_SCHEMA <> 'sys' AND SECURITY_TYPE = 'DEFINER' AND ` + noDefiner,
		"defined by accounts that do not exist: these objects fail whenever they are used"},
	flavor.OtherManager: {`SELECT CONCAT(MEMBER_HOST, ':', MEMBER_PORT) FROM performance_schema.replication_group_members
 WHERE MEMBER_ID <> '' AND MEMBER_STATE <> 'OFFLINE'`,
		"members of a replication group, which elects its own primary: run STOP GROUP_REPLICATION, and remove the plugin from the configuration"},
	flavor.LoginsWithoutTLS: {`SELECT DISTINCT CONCAT(t.PROCESSLIST_USER, '@', t.PROCESSLIST_HOST) FROM performance_schema.threads t
 JOIN performance_schema.session_connect_attrs a ON a.PROCESSLIST_ID = t.PROCESSLIST_ID AND a.ATTR_NAME = '_client_name'
 WHERE t.CONNECTION_TYPE = 'TCP/IP' AND t.PROCESSLIST_COMMAND NOT LIKE 'Binlog Dump%' AND a.ATTR_VALUE IN ('libmysql', 'MySQL Connector/J', 'MariaDB Connector/J', 'Node-MySQL-2')
 AND t.PROCESSLIST_USER IN (SELECT User FROM mysql.user WHERE plugin = 'caching_sha2_password')
 AND t.PROCESSLIST_USER NOT IN (SELECT User FROM mysql.user WHERE plugin <> 'caching_sha2_password')`,
		"logged in without TLS: with caching_sha2_password, such logins work only while the server has the password cached. " +
			"After a failover they fail, unless the client is allowed to request the server's public key"},
}

func (d diagnosticsPart) FindHazard(ctx context.Context, q flavor.Querier, kind flavor.Hazard) ([]string, string, error) {
	h := hazards[kind]
	switch {
	case kind == flavor.TablesWithoutKey && !d.atLeast(8, 0, 0): // too slow on 5.7, which would read all indexes again for each table
		return nil, "", nil
	case kind == flavor.DeprecatedLogins && d.atLeast(8, 0, 4): // older versions have no replacement for mysql_native_password
		h = d.nativeLogins()
	case kind == flavor.DeprecatedSemiSync && d.source == "source":
		h = d.oldSemiSync()
	case h.query == "":
		return nil, "", nil
	}
	names, err := firstNames(ctx, q, h.query)
	return names, h.explanation, err
}

// nativeLogins finds the accounts that use mysql_native_password.
func (d diagnosticsPart) nativeLogins() hazard {
	text := "MySQL 8.4 disables that authentication plugin by default and MySQL 9 removes it, so these accounts cannot log in after an upgrade"
	switch {
	case d.atLeast(9, 0, 0):
		text = "this MySQL version no longer has that authentication plugin, so these accounts cannot log in"
	case d.atLeast(8, 4, 0):
		text = "on MySQL 8.4 these accounts can log in only with mysql_native_password=ON, and on MySQL 9 not at all"
	}
	return hazard{"SELECT CONCAT(User, '@', Host) FROM mysql.user WHERE plugin = 'mysql_native_password' AND account_locked = 'N'",
		"use mysql_native_password: " + text}
}

// oldSemiSync finds semi-sync plugins that are installed under the names used before MySQL 8.0.26.
func (d diagnosticsPart) oldSemiSync() hazard {
	text := "these semi-sync plugins are installed under their old names and conflict with the current plugins, " +
		"so ha starts mysqld with the old plugins disabled"
	if d.atLeast(9, 0, 0) {
		text = "these plugins are still installed, but were removed from this version of MySQL: mysqld logs an error at each start"
	}
	return hazard{`SELECT name FROM mysql.plugin WHERE name IN ('rpl_semi_sync_master', 'rpl_semi_sync_slave')
 UNION SELECT PLUGIN_NAME FROM information_schema.PLUGINS WHERE PLUGIN_NAME IN ('rpl_semi_sync_master', 'rpl_semi_sync_slave')`, text}
}

func (diagnosticsPart) ExternalReaders(ctx context.Context, q flavor.Querier) ([]string, error) {
	return firstNames(ctx, q, `SELECT DISTINCT CONCAT(PROCESSLIST_USER, '@', PROCESSLIST_HOST) FROM performance_schema.threads
 WHERE PROCESSLIST_COMMAND LIKE 'Binlog Dump%' AND INSTR(PROCESSLIST_USER, '`+flavor.ReplicationUserPrefix+`') <> 1`)
}

// unloadedTablespaces selects the tablespaces that are in the data dictionary but that InnoDB has not loaded. With
// innodb_validate_tablespace_paths=OFF it returns no rows, because InnoDB then loads a tablespace only on first use.
const unloadedTablespaces = `SELECT TABLESPACE_NAME FROM information_schema.FILES WHERE ENGINE = 'InnoDB' AND FILE_TYPE IS NULL
 /*!80021 AND @@global.innodb_validate_tablespace_paths */`

func (d diagnosticsPart) UnreadableTablespaces(ctx context.Context, q flavor.Querier) ([]string, error) {
	if !d.atLeast(8, 0, 14) {
		return nil, nil
	}
	if names, err := firstNames(ctx, q, unloadedTablespaces); err != nil || len(names) == 0 {
		return nil, err
	}
	return firstNames(ctx, q, unloadedTablespaces+` AND CAST(TABLESPACE_NAME AS BINARY) NOT IN
 (SELECT CAST(NAME AS BINARY) FROM information_schema.INNODB_TABLESPACES WHERE STATE = 'discarded') ORDER BY 1`)
}

func (diagnosticsPart) CertificateExpiry(ctx context.Context, q flavor.Querier) (time.Time, error) {
	values, err := firstNames(ctx, q,
		"SELECT VARIABLE_VALUE FROM performance_schema.global_status WHERE VARIABLE_NAME = 'Ssl_server_not_after' AND VARIABLE_VALUE <> ''")
	if err != nil || len(values) == 0 {
		return time.Time{}, err
	}
	return time.Parse("Jan _2 15:04:05 2006 MST", values[0])
}

// ackingReplicas selects the UUIDs of the connected semi-sync replicas. It is needed because SHOW REPLICAS
// lists only one replica for each server_id.
const ackingReplicas = `SELECT 'acking' AS kind, u.VARIABLE_VALUE AS uuid FROM performance_schema.threads t
 JOIN performance_schema.user_variables_by_thread u ON u.THREAD_ID = t.THREAD_ID AND u.VARIABLE_NAME IN ('replica_uuid', 'slave_uuid')
 JOIN performance_schema.user_variables_by_thread a ON a.THREAD_ID = t.THREAD_ID AND a.VARIABLE_NAME IN ('rpl_semi_sync_replica', 'rpl_semi_sync_slave')
 WHERE t.PROCESSLIST_COMMAND LIKE 'Binlog Dump%' AND a.VARIABLE_VALUE = '1'
 AND NOT EXISTS (SELECT 1 FROM performance_schema.user_variables_by_thread f WHERE f.THREAD_ID = t.THREAD_ID AND f.VARIABLE_NAME = '` + flavor.AcksFor + `')`

func (d diagnosticsPart) ServerIDs(ctx context.Context, q flavor.Querier) (flavor.ServerIDs, error) {
	attached := "SHOW REPLICAS"
	if !d.atLeast(8, 0, 22) {
		attached = "SHOW SLAVE HOSTS"
	}
	sets, err := q.Sets(ctx, "SELECT 'own' AS kind, @@global.server_id AS id; "+d.showReplica()+"; "+ackingReplicas+"; "+attached)
	if err != nil || len(sets["own"]) != 1 {
		return flavor.ServerIDs{}, err
	}
	ids, listed := flavor.ServerIDs{Own: sets["own"][0]["id"]}, map[string]bool{}
	for _, r := range sets["replica"] { // the rows of both SHOW statements
		id, who := r["Source_Server_Id"], "its source "+r["Source_Host"]
		if uuid := r["Replica_UUID"]; uuid != "" {
			id, who = cmp.Or(r["Server_Id"], r["Server_id"]), "its replica "+uuid
			listed[strings.ToLower(uuid)] = true
		}
		if id == ids.Own {
			ids.SharedWith = who
			return ids, nil
		}
	}
	if i := slices.IndexFunc(sets["acking"], func(r flavor.Row) bool { return !listed[strings.ToLower(r["uuid"])] }); i >= 0 {
		ids.Unlisted = sets["acking"][i]["uuid"]
	}
	return ids, nil
}

// accountQueries each select a user, a host, and some attributes or privileges of that account.
var accountQueries = []string{
	`SELECT User, Host, IF(Host IN ` + flavor.LocalHosts + `, '', CONCAT(plugin, ' ', HEX(COALESCE(authentication_string, '')))), account_locked,
 ssl_type, ssl_cipher, x509_issuer, x509_subject, max_questions, max_updates, max_connections, max_user_connections,
 Select_priv, Insert_priv, Update_priv, Delete_priv, Create_priv, Drop_priv, Reload_priv, Shutdown_priv, Process_priv, File_priv, Grant_priv,
 References_priv, Index_priv, Alter_priv, Show_db_priv, Super_priv, Create_tmp_table_priv, Lock_tables_priv, Execute_priv, Repl_slave_priv,
 Repl_client_priv, Create_view_priv, Show_view_priv, Create_routine_priv, Alter_routine_priv, Create_user_priv, Event_priv, Trigger_priv,
 Create_tablespace_priv /*!80016 , User_attributes->'$.Restrictions' */ FROM mysql.user`,
	"SELECT User, Host, 'schema', d.* FROM mysql.db d",
	"SELECT User, Host, 'table', Db, Table_name, Table_priv FROM mysql.tables_priv",
	"SELECT User, Host, 'column', Db, Table_name, Column_name, Column_priv FROM mysql.columns_priv",
	"SELECT User, Host, 'routine', Db, Routine_name, Routine_type, Proc_priv FROM mysql.procs_priv",
	"SELECT User, Host, 'proxy', Proxied_user, Proxied_host, With_grant FROM mysql.proxies_priv",
}

var roleQueries = []string{
	"SELECT TO_USER, TO_HOST, 'role', FROM_USER, FROM_HOST, WITH_ADMIN_OPTION FROM mysql.role_edges",
	"SELECT USER, HOST, 'default role', DEFAULT_ROLE_USER, DEFAULT_ROLE_HOST FROM mysql.default_roles",
}

// dynamicPrivileges selects the dynamic privileges of accounts without SUPER. Administrators are left out,
// because what GRANT ALL gives them depends on the loaded plugins.
const dynamicPrivileges = `SELECT g.USER, g.HOST, g.PRIV, g.WITH_GRANT_OPTION FROM mysql.global_grants g
 JOIN mysql.user u ON u.User = g.USER AND u.Host = g.HOST WHERE u.Super_priv = 'N'`

func (d diagnosticsPart) Comparison() flavor.Comparison {
	c := flavor.Comparison{
		Begin: "SET SESSION transaction_isolation = 'REPEATABLE-READ', innodb_lock_wait_timeout = 1, lock_wait_timeout = 1",
		ShowAll: "SET SESSION sql_quote_show_create = 1, show_create_table_verbosity = 0" +
			" /*!80018 , show_create_table_skip_secondary_engine = 0 */ /*!80030 , show_gipk_in_create_table_and_information_schema = 1 */",
		ShareLock: " FOR SHARE",
		Tables: `SELECT TABLE_NAME, ENGINE, TABLE_TYPE FROM information_schema.TABLES WHERE TABLE_SCHEMA = ? AND TABLE_TYPE = 'BASE TABLE'
 AND ENGINE NOT IN ('MEMORY', 'BLACKHOLE', 'FEDERATED', 'MRG_MYISAM', 'PERFORMANCE_SCHEMA') ORDER BY TABLE_NAME`,
		Objects: `SELECT 'table', TABLE_NAME FROM information_schema.TABLES WHERE TABLE_SCHEMA = ? AND TABLE_TYPE = 'BASE TABLE' AND ENGINE <> 'MEMORY'
 UNION ALL SELECT LOWER(ROUTINE_TYPE), ROUTINE_NAME FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = ?`,
		Indexes: `SELECT INDEX_NAME, COLUMN_NAME, SEQ_IN_INDEX, SUB_PART IS NULL AND NULLABLE = '' FROM information_schema.STATISTICS
 WHERE TABLE_SCHEMA = ? AND TABLE_NAME = ? AND INDEX_TYPE = 'BTREE' AND IS_VISIBLE = 'YES'
 ORDER BY INDEX_NAME <> 'PRIMARY', NON_UNIQUE, INDEX_NAME, SEQ_IN_INDEX`,
		Accounts: accountQueries,
	}
	if d.atLeast(8, 0, 0) {
		c.Accounts, c.DynamicPrivileges = slices.Concat(accountQueries, roleQueries), dynamicPrivileges
	}
	return c
}
