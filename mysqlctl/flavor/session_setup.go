package flavor

import (
	"fmt"
	"strings"
)

// HomeSchema is the default schema of the agent's sessions.
//
// While a CREATE USER or GRANT waits for an acknowledgement, it holds the lock on the privilege
// cache (tested on 9.7). That blocks every login, access to tables outside the session's default
// schema, performance_schema.global_variables, and any check of a dynamic privilege, which
// SET GLOBAL and KILL would need. The agent avoids these waits in three ways: its sessions use this default schema,
// its account has SUPER (which mysqld checks before dynamic privileges), and it reads variables with @@global.
const HomeSchema = "performance_schema"

// setting is a session variable and the value that the agent's statements rely on.
type setting struct {
	name, value string
	since       int  // the first MySQL version with this variable, such as 80026 for 8.0.26; 0 means all flavors
	mariaDB     bool // only MariaDB has this variable
	agent       bool // set it only in sessions of the agent's account, because setting it may need privileges
}

// settings are all session variables that can change what the agent's statements do. A session
// inherits the global values: with autocommit=0 a barrier would never commit, and with
// sql_select_limit=1 the server would seem to have one replica. TestSessionVariables in mysqlctl
// checks this list against all variables of a server.
var settings = []setting{
	{name: "autocommit", value: "1"},
	{name: "completion_type", value: "0"}, // else a COMMIT may end the session
	// The agent's barrier writes need READ COMMITTED to avoid gap locks, and that level requires row-based logging.
	{name: "binlog_format", value: "'ROW'", agent: true},
	{name: "transaction_isolation", value: "'READ-COMMITTED'", since: 50700},
	{name: "transaction_read_only", value: "0", since: 50700},
	{name: "tx_isolation", value: "'READ-COMMITTED'", mariaDB: true},
	{name: "tx_read_only", value: "0", mariaDB: true},
	{name: "sql_mode", value: "'ANSI_QUOTES'"},
	{name: "character_set_client", value: "utf8mb4"}, // the server may ignore the handshake's character set
	{name: "character_set_results", value: "utf8mb4"},
	{name: "collation_connection", value: "utf8mb4_general_ci"},
	{name: "time_zone", value: "'+00:00'"},
	{name: "lc_messages", value: "'en_US'"},
	{name: "terminology_use_previous", value: "'NONE'", since: 80026}, // otherwise the server may show threads under their old names

	// The server's timeouts are long, because callers have their own deadlines. Idle connections must stay open,
	// because logging in again may fail.
	{name: "wait_timeout", value: "31536000"},
	{name: "net_read_timeout", value: "60"},
	{name: "net_write_timeout", value: "60"},
	{name: "lock_wait_timeout", value: "31536000"},
	{name: "innodb_lock_wait_timeout", value: "1", agent: true},
	{name: "max_execution_time", value: "0", since: 50700},
	{name: "max_statement_time", value: "0", mariaDB: true},
	{name: "idle_transaction_timeout", value: "0", mariaDB: true},
	{name: "idle_readonly_transaction_timeout", value: "0", mariaDB: true},
	{name: "idle_write_transaction_timeout", value: "0", mariaDB: true},

	// Settings for ha's own tables.
	{name: "default_storage_engine", value: "'InnoDB'"},
	{name: "explicit_defaults_for_timestamp", value: "1", since: 80000, agent: true},
	{name: "sql_require_primary_key", value: "0", since: 80013, agent: true},
	{name: "sql_generate_invisible_primary_key", value: "0", since: 80030, agent: true},

	// Override the server's limits on large statements. The agent's results must be complete, correctly sorted,
	// and built in memory, because the disk may be full.
	{name: "sql_safe_updates", value: "0"},
	{name: "max_join_size", value: "18446744073709551615"},
	{name: "sql_big_selects", value: "1"}, // must come after max_join_size, because setting that resets sql_big_selects
	{name: "sql_select_limit", value: "18446744073709551615"},
	{name: "max_sort_length", value: "1024"},
	{name: "group_concat_max_len", value: "1048576"},
	{name: "big_tables", value: "0", since: 50700},
	{name: "max_session_mem_used", value: "9223372036854775807", mariaDB: true},
	{name: "tmp_table_size", value: "16777216"},
	{name: "max_heap_table_size", value: "16777216"},
	{name: "parser_max_mem_size", value: "18446744073709551615", since: 80000, agent: true},
}

// SessionSetup returns the first statement to run in a session. It overrides the global settings that could
// affect ha's statements. If agent is true, it includes settings that need the agent's privileges. It runs
// before the server's version is known, so it uses version comments. MariaDB ignores those for MySQL 5.7 and later.
func SessionSetup(agent bool) string {
	return assign(agent, func(s setting) string { return s.value })
}

// SessionDefaults returns the statement that undoes [SessionSetup].
func SessionDefaults() string { return assign(true, func(setting) string { return "DEFAULT" }) }

func assign(agent bool, value func(setting) string) string {
	var b strings.Builder
	b.WriteString("SET SESSION ")
	for i, s := range settings {
		switch {
		case s.agent && !agent:
		case s.mariaDB:
			fmt.Fprintf(&b, " /*M! , SESSION %s = %s */", s.name, value(s))
		case s.since > 0:
			fmt.Fprintf(&b, " /*!%d , SESSION %s = %s */", s.since, s.name, value(s))
		case i == 0:
			b.WriteString(s.name + " = " + value(s))
		default:
			b.WriteString(", SESSION " + s.name + " = " + value(s))
		}
	}
	return b.String()
}
