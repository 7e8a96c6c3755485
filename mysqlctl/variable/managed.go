package variable

import (
	"cmp"
	"strings"
)

const semiSyncPrefix = "rpl_semi_sync_"

// overridden explains, for each option that ha overrides, why it does or where to set it instead.
var overridden = map[string]string{
	"super_read_only":                "a server must not accept writes until it is promoted",
	"read_only":                      "a server must not accept writes until it is promoted",
	"skip_replica_start":             "the agent decides when replication starts",
	"skip_slave_start":               "the agent decides when replication starts",
	"gtid_mode":                      "any replica must be able to become the primary",
	"enforce_gtid_consistency":       "any replica must be able to become the primary",
	"log_replica_updates":            "any replica must be able to become the primary",
	"log_slave_updates":              "any replica must be able to become the primary",
	"binlog_format":                  "replicas must have the same rows as the primary",
	"sync_binlog":                    "acknowledged commits must survive a power loss",
	"innodb_flush_log_at_trx_commit": "acknowledged commits must survive a power loss",
	"sync_relay_log":                 "transactions that a replica has acknowledged must survive a power loss",
	"relay_log_recovery":             "a replica must keep acknowledged transactions across a restart",
	"master_info_repository":         "a replica's position must survive a crash",
	"relay_log_info_repository":      "a replica's position must survive a crash",
	"transaction_read_only":          "turning this variable on would stop replication, because a replica could not record its position",
	"tx_read_only":                   "turning this variable on would stop replication, because a replica could not record its position",
	"gtid_strict_mode":               "a server must not log a GTID twice or out of order",
	"gtid_ignore_duplicates":         "a replica must stop when its history differs from the primary's",
	"init_rpl_role":                  "the agent decides whether crash recovery rolls back transactions that were not acknowledged",
	"master_retry_count":             "a replica must keep trying to reach its source",
	"binlog_expire_logs_auto_purge":  "the agent purges binary logs itself, so that it can keep those that a member still needs",
	"replica_net_timeout":            "a replica must detect a dead source within 4 s",
	"slave_net_timeout":              "a replica must detect a dead source within 4 s",
	"replicate_same_server_id":       "a server restored from a backup must be able to replicate its own earlier transactions",
	"performance_schema":             "the agent uses performance_schema to detect waiting commits",
	"mysqlx":                         "ha manages only connections that use the classic protocol",
	"persisted_globals_load":         "persisted variables would make the server writable",
	"ignore_db_dir":                  "the data directory may contain the working directories of a rebuild",
	"log_bin":                        "any replica must be able to become the primary; the binary log cannot be moved after ha has first started the server",
	"log_bin_index":                  "the binary log cannot be moved after ha has first started the server",
	"relay_log":                      "the existing relay log may hold unapplied transactions",
	"relay_log_index":                "the existing relay log may hold unapplied transactions",
	"server_id":                      "the server_id is fixed once ha has started the server: see mysql.server_id",
	"datadir":                        "the agent replaces the data directory during a rebuild: see mysql.data_dir",
	"socket":                         "the agent connects through this socket: see mysql.socket",
	"pid_file":                       "the agent uses this file to find mysqld: see mysql.pid_file",
	"log_error":                      "the agent reads the error log to report why mysqld exited: see mysql.log_file",
	"user":                           "see mysql.user",
	"port":                           "members connect to each other on this port: see mysql.port",
	"bind_address":                   "members connect to each other at this address: see mysql.host, and mysql.bind_address for more addresses",
}

// reserved maps each variable that users may not change to the reason. More are listed in overridden.
var reserved = map[string]string{
	"read_only":                        "ha uses it to allow and stop writes",
	"super_read_only":                  "ha uses it to allow and stop writes",
	"tx_read_only":                     "turning this variable on would stop replication, because a replica could not record its position",
	"offline_mode":                     "offline mode would prevent replicas and applications from connecting",
	"innodb_force_recovery":            "forced recovery would make InnoDB refuse changes to rows",
	"sql_log_bin":                      "every change must reach the replicas",
	"binlog_error_action":              "every change must reach the replicas",
	"gtid_purged":                      "ha relies on GTIDs to compare the servers' transactions",
	"gtid_next":                        "ha relies on GTIDs to compare the servers' transactions",
	"gtid_executed":                    "ha relies on GTIDs to compare the servers' transactions",
	"server_uuid":                      "ha relies on the UUID in each GTID to compare the servers' transactions",
	"innodb_doublewrite":               "a power loss must not leave partially written pages",
	"replica_exec_mode":                "a replica must not skip changes",
	"slave_exec_mode":                  "a replica must not skip changes",
	"replica_skip_errors":              "a replica must not skip changes",
	"slave_skip_errors":                "a replica must not skip changes",
	"sql_replica_skip_counter":         "a replica must not skip changes",
	"sql_slave_skip_counter":           "a replica must not skip changes",
	"replicate_events_marked_for_skip": "a replica must not skip changes",
	"secure_timestamp":                 "a replica must store the same data as the primary",
	"enforce_storage_engine":           "a replica must store the same data as the primary",
	"replica_preserve_commit_order":    "a replica's gtid_executed must have no gaps",
	"slave_preserve_commit_order":      "a replica's gtid_executed must have no gaps",
}

// OverrideReason returns why ha sets an option, or "" if it does not.
func OverrideReason(name string) string {
	if strings.HasPrefix(name, semiSyncPrefix) {
		return "ha manages semi-sync replication itself, and decides which replicas acknowledge commits"
	}
	return overridden[name]
}

// ReservedReason returns why users may not change a variable, or "" if they may.
func ReservedReason(name string) string { return cmp.Or(reserved[name], OverrideReason(name)) }

// DeferredReason returns why an option that users may set takes effect later than at the start, or "".
func DeferredReason(name string) string {
	if name == "event_scheduler" {
		return "the agent starts the event scheduler when the server accepts writes"
	}
	return ""
}
