package mysqlctl

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

const (
	// hazardTime bounds each question, in the server too: one about all tables takes a
	// second where there are 100,000.
	hazardTime = 10 * time.Second
	// namedHazards is how many names a text has.
	namedHazards = 5
	// certificateLeft is how long before its end a certificate is spoken of.
	certificateLeft = 30 * 24 * time.Hour
	// fewConnections is what the agent (12 sessions, those of barriers, one for
	// emergencies), comparisons, copies and five replicas that reconnect may have open.
	fewConnections = 40
)

// hazard is a question whose answers are names: of what will hurt later.
type hazard struct {
	code  string
	query string // at most limit rows are read
	text  string // begins with the names
}

// peoples are the schemas whose tables are people's.
const peoples = "NOT IN ('mysql', 'sys', 'performance_schema', 'information_schema', 'ha')"

// missing finds definers that are no accounts, nor covered by one: that of '%' does for
// 'app'@'10.0.0.5', and which hosts are in a network is not looked at.
const missing = `NOT EXISTS (SELECT 1 FROM mysql.user u WHERE u.User = LEFT(DEFINER, CHAR_LENGTH(DEFINER) - LOCATE('@', REVERSE(DEFINER)))
 AND (SUBSTRING_INDEX(DEFINER, '@', -1) LIKE u.Host OR u.Host LIKE '%/%'))`

var hazards = []hazard{
	// The statistics of tables are not asked for: that would open each of them.
	{"HA-NO-KEY", `SELECT CONCAT(t.TABLE_SCHEMA, '.', t.TABLE_NAME) FROM information_schema.TABLES t
 WHERE t.TABLE_TYPE = 'BASE TABLE' AND t.ENGINE = 'InnoDB' AND t.TABLE_SCHEMA ` + peoples + ` AND NOT EXISTS (SELECT 1 FROM information_schema.STATISTICS s
 WHERE s.TABLE_SCHEMA = t.TABLE_SCHEMA AND s.TABLE_NAME = t.TABLE_NAME AND s.NON_UNIQUE = 0 AND s.NULLABLE <> 'YES')`,
		"no primary key: a replica reads the whole table for each row that changes"},
	{"HA-ENGINE", `SELECT CONCAT(TABLE_SCHEMA, '.', TABLE_NAME, ' (', ENGINE, ')') FROM information_schema.TABLES
 WHERE TABLE_TYPE = 'BASE TABLE' AND TABLE_SCHEMA ` + peoples + ` AND ENGINE IN ('MyISAM', 'ARCHIVE', 'CSV', 'MRG_MYISAM')`,
		"not in InnoDB: a crash may damage them, and no transaction covers them"},
	{"HA-MEMORY", `SELECT CONCAT(TABLE_SCHEMA, '.', TABLE_NAME) FROM information_schema.TABLES
 WHERE TABLE_TYPE = 'BASE TABLE' AND TABLE_SCHEMA ` + peoples + ` AND ENGINE = 'MEMORY'`,
		"MEMORY tables: when the primary's mysqld ends their rows may be gone"},
	{"HA-DEFINER", `SELECT CONCAT('event ', EVENT_SCHEMA, '.', EVENT_NAME, ' (', DEFINER, ')') FROM information_schema.EVENTS
 WHERE STATUS <> 'DISABLED' AND ` + missing + `
 UNION ALL SELECT CONCAT('trigger ', TRIGGER_SCHEMA, '.', TRIGGER_NAME, ' (', DEFINER, ')') FROM information_schema.TRIGGERS
 WHERE TRIGGER_SCHEMA <> 'sys' AND ` + missing + `
 UNION ALL SELECT CONCAT(LOWER(ROUTINE_TYPE), ' ', ROUTINE_SCHEMA, '.', ROUTINE_NAME, ' (', DEFINER, ')') FROM information_schema.ROUTINES
 WHERE ROUTINE_SCHEMA <> 'sys' AND SECURITY_TYPE = 'DEFINER' AND ` + missing + `
 UNION ALL SELECT CONCAT('view ', TABLE_SCHEMA, '.', TABLE_NAME, ' (', DEFINER, ')') FROM information_schema.VIEWS
 WHERE TABLE_SCHEMA <> 'sys' AND SECURITY_TYPE = 'DEFINER' AND ` + missing,
		"defined by accounts that do not exist: each use fails"},
	{"HA-OTHER-MANAGER", `SELECT CONCAT(MEMBER_HOST, ':', MEMBER_PORT) FROM performance_schema.replication_group_members
 WHERE MEMBER_ID <> '' AND MEMBER_STATE <> 'OFFLINE'`,
		"members of a replication group, which has a primary of its own choice: STOP GROUP_REPLICATION, and take the plugin out of the configuration"},
	{"HA-PLAIN-LOGIN", `SELECT DISTINCT CONCAT(t.PROCESSLIST_USER, '@', t.PROCESSLIST_HOST) FROM performance_schema.threads t
 JOIN performance_schema.session_connect_attrs a ON a.PROCESSLIST_ID = t.PROCESSLIST_ID AND a.ATTR_NAME = '_client_name'
 WHERE t.CONNECTION_TYPE = 'TCP/IP' AND t.PROCESSLIST_COMMAND NOT LIKE 'Binlog Dump%' AND a.ATTR_VALUE IN ('libmysql', 'MySQL Connector/J', 'MariaDB Connector/J', 'Node-MySQL-2')
 AND t.PROCESSLIST_USER IN (SELECT User FROM mysql.user WHERE plugin = 'caching_sha2_password')
 AND t.PROCESSLIST_USER NOT IN (SELECT User FROM mysql.user WHERE plugin <> 'caching_sha2_password')`,
		"logged in without TLS: that works while this server remembers the password (caching_sha2_password), and a new primary does not, unless the client may ask for the server's key"},
}

// Hazards returns what breaks no promise today and will hurt later: in tables, accounts and
// plugins. What could not be looked at is in the error, beside what was found.
func (s *Server) Hazards(ctx context.Context) ([]Problem, error) {
	s.mu.Lock()
	d := s.info.dialect
	s.mu.Unlock()
	var found []Problem
	var errs []error
	for _, h := range hazards {
		if h.code == "HA-NO-KEY" && !d.atLeast(8, 0, 0) {
			continue // it would read the statistics again for each table
		}
		names, err := s.names(ctx, h.query)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", h.code, err))
		}
		if len(names) > 0 {
			found = append(found, Problem{h.code, listed(names) + ": " + h.text})
		}
	}
	for _, look := range []func(context.Context, dialect) ([]Problem, error){
		s.nativeAccounts, s.oldPlugins, s.missingPrivileges, s.sharedID, s.certificate, s.connections, s.compressionHazards,
	} {
		more, err := look(ctx, d)
		found, errs = append(found, more...), append(errs, err)
	}
	return found, errors.Join(errs...)
}

// names reads the first column, with one row more than a text names.
func (s *Server) names(ctx context.Context, query string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, hazardTime)
	defer cancel()
	var out []string
	// The server ends the statement as well: the driver only closes its connection.
	query = strings.Replace(query, "SELECT ", fmt.Sprintf("SELECT /*+ MAX_EXECUTION_TIME(%d) */ ", hazardTime.Milliseconds()), 1)
	err := s.read(ctx, func(rows *sql.Rows) error {
		out = nil
		for rows.Next() {
			var name sql.NullString
			if err := rows.Scan(&name); err != nil {
				return err
			}
			out = append(out, name.String)
		}
		return nil
	}, fmt.Sprintf("%s LIMIT %d", query, namedHazards+1))
	return out, err
}

// listed writes names, and that there are more.
func listed(names []string) string {
	if len(names) > namedHazards {
		return strings.Join(names[:namedHazards], ", ") + " and others"
	}
	return strings.Join(names, ", ")
}

// nativeAccounts log in by a plugin that MySQL 8.4 disables and MySQL 9 does not have.
func (s *Server) nativeAccounts(ctx context.Context, d dialect) ([]Problem, error) {
	names, err := s.names(ctx, "SELECT CONCAT(User, '@', Host) FROM mysql.user WHERE plugin = 'mysql_native_password' AND account_locked = 'N'")
	if len(names) == 0 || !d.atLeast(8, 0, 4) { // before that there is nothing to change to
		return nil, err
	}
	text := "MySQL 8.4 disables it by default and MySQL 9 does not have it, so they cannot log in after an upgrade"
	switch {
	case d.atLeast(9, 0, 0):
		text = "this version does not have it, and they cannot log in"
	case d.atLeast(8, 4, 0):
		text = "on MySQL 8.4 they can log in only with mysql_native_password=ON, and on MySQL 9 not at all"
	}
	return []Problem{{"HA-OLD-LOGIN", listed(names) + ": use mysql_native_password: " + text}}, err
}

// oldPlugins are semi-sync's under the names that it had before 8.0.26: they and those that
// ha loads refuse each other, see withoutOld.
func (s *Server) oldPlugins(ctx context.Context, d dialect) ([]Problem, error) {
	if d.source != "source" {
		return nil, nil
	}
	names, err := s.names(ctx, `SELECT name FROM mysql.plugin WHERE name IN ('rpl_semi_sync_master', 'rpl_semi_sync_slave')
 UNION SELECT PLUGIN_NAME FROM information_schema.PLUGINS WHERE PLUGIN_NAME IN ('rpl_semi_sync_master', 'rpl_semi_sync_slave')`)
	if len(names) == 0 {
		return nil, err
	}
	text := "installed under the former names: those of today do not work beside them, and ha starts mysqld without them"
	if d.atLeast(9, 0, 0) {
		text = "installed, and gone from this version: each start of mysqld logs an error"
	}
	return []Problem{{"HA-OLD-SEMISYNC", listed(names) + ": " + text}}, err
}

// globalGrant finds the privileges on everything in a statement for the agent's account.
var globalGrant = regexp.MustCompile(`^GRANT (.+) ON \*\.\* TO `)

// missingPrivileges compares the agent's account with what a start gives it.
func (s *Server) missingPrivileges(ctx context.Context, d dialect) ([]Problem, error) {
	const agents = "ha_agent"
	var have []string
	ctx, cancel := context.WithTimeout(ctx, hazardTime)
	defer cancel()
	err := s.read(ctx, func(rows *sql.Rows) error {
		have = nil
		for rows.Next() {
			var name string
			if err := rows.Scan(&name); err != nil {
				return err
			}
			have = append(have, name)
		}
		return nil
	}, "SELECT PRIVILEGE_TYPE FROM information_schema.USER_PRIVILEGES WHERE GRANTEE = ?", "'"+agents+"'@'localhost'")
	if err != nil || len(have) == 0 { // no agent has been here
		return nil, err
	}
	var lacks []string
	for _, statement := range accountStatements(d, Account{User: agents}) {
		if m := globalGrant.FindStringSubmatch(statement); m != nil {
			for name := range strings.SplitSeq(m[1], ", ") {
				if !slices.Contains(have, name) {
					lacks = append(lacks, name)
				}
			}
		}
	}
	if len(lacks) == 0 {
		return nil, nil
	}
	return []Problem{{"HA-PRIVILEGES", "the agent's account " + agents + "@localhost lacks " + listed(lacks) + ": what needs them fails, a failover among it"}}, nil
}

// sharedID finds a source or a replica with this server's server_id, or two replicas with one.
func (s *Server) sharedID(ctx context.Context, d dialect) ([]Problem, error) {
	ctx, cancel := context.WithTimeout(ctx, hazardTime)
	defer cancel()
	attached := "SHOW REPLICAS"
	if !d.atLeast(8, 0, 22) {
		attached = "SHOW SLAVE HOSTS"
	}
	for again := false; ; again = true {
		sets, err := s.readSets(ctx, "SELECT 'own' AS kind, @@global.server_id AS id; "+d.showReplica()+"; "+ackingReplicas+"; "+attached)
		if err != nil || len(sets["own"]) != 1 {
			return nil, err
		}
		own, listed := sets["own"][0]["id"], map[string]bool{}
		for _, r := range sets["replica"] { // of both SHOWs, which have no kind
			id, who := r["Source_Server_Id"], "its source "+r["Source_Host"]
			if uuid := r["Replica_UUID"]; uuid != "" {
				id, who = cmp.Or(r["Server_Id"], r["Server_id"]), "its replica "+uuid
				listed[strings.ToLower(uuid)] = true
			}
			if id == own {
				return []Problem{{"HA-SERVER-ID", fmt.Sprintf("%s has the same server_id, %s", who, own)}}, nil
			}
		}
		hidden := slices.IndexFunc(sets["acking"], func(r row) bool { return !listed[strings.ToLower(r["uuid"])] })
		if hidden < 0 {
			return nil, nil
		}
		if again {
			return []Problem{{"HA-SERVER-ID", "its replica " + sets["acking"][hidden]["uuid"] + " has the same server_id as another one"}}, nil
		}
		if !sleep(ctx, time.Second) { // it may just be coming, or going
			return nil, ctx.Err()
		}
	}
}

// ackingReplicas are the servers that are attached with semi-sync. Of two with the same server_id the
// list of replicas has one.
const ackingReplicas = `SELECT 'acking' AS kind, u.VARIABLE_VALUE AS uuid FROM performance_schema.threads t
 JOIN performance_schema.user_variables_by_thread u ON u.THREAD_ID = t.THREAD_ID AND u.VARIABLE_NAME IN ('replica_uuid', 'slave_uuid')
 JOIN performance_schema.user_variables_by_thread a ON a.THREAD_ID = t.THREAD_ID AND a.VARIABLE_NAME IN ('rpl_semi_sync_replica', 'rpl_semi_sync_slave')
 WHERE t.PROCESSLIST_COMMAND LIKE 'Binlog Dump%' AND a.VARIABLE_VALUE = '1'
 AND NOT EXISTS (SELECT 1 FROM performance_schema.user_variables_by_thread f WHERE f.THREAD_ID = t.THREAD_ID AND f.VARIABLE_NAME = '` + AcksFor + `')`

// certificate says that mysqld's own ends soon: replicas and clients that verify it go.
func (s *Server) certificate(ctx context.Context, _ dialect) ([]Problem, error) {
	names, err := s.names(ctx, "SELECT VARIABLE_VALUE FROM performance_schema.global_status WHERE VARIABLE_NAME = 'Ssl_server_not_after' AND VARIABLE_VALUE <> ''")
	if err != nil || len(names) == 0 { // without TLS, or an older version
		return nil, err
	}
	end, err := time.Parse("Jan _2 15:04:05 2006 MST", names[0])
	if err != nil || time.Until(end) > certificateLeft {
		return nil, err
	}
	return []Problem{{"HA-CERTIFICATE", "mysqld's certificate ends on " + end.Format(time.DateOnly) + ": replicas and clients that verify it do not connect after that"}}, nil
}

// connections says that replicas may find no place.
func (s *Server) connections(ctx context.Context, _ dialect) ([]Problem, error) {
	values, err := s.Globals(ctx, "max_connections")
	if n := number(values["max_connections"]); err != nil || n >= fewConnections {
		return nil, err
	}
	return []Problem{{"HA-CONNECTIONS", fmt.Sprintf("max_connections is %s: the agent and five replicas may need %d, beside the applications", values["max_connections"], fewConnections)}}, nil
}

// Globals reads global variables that every version has.
func (s *Server) Globals(ctx context.Context, names ...string) (map[string]string, error) {
	ctx, cancel := context.WithTimeout(ctx, hazardTime)
	defer cancel()
	query := "SELECT 'global' AS kind"
	for _, name := range names {
		query += ", @@global." + name + " AS " + name
	}
	sets, err := s.readSets(ctx, query)
	if err != nil || len(sets["global"]) != 1 {
		return nil, err
	}
	return sets["global"][0], nil
}
