package mysqlctl

import (
	"fmt"
	"slices"
	"strings"

	"ha/internal/coded"
)

// check describes a system variable and the values that it must have for ha's guarantees to hold.
type check struct {
	code string
	name string // current name
	old  string // name before 8.0.26 and in MariaDB, if different
	want []string
	why  string
}

const strictMode = "gtid_strict_mode"

var checks = []check{
	{coded.CodeGTIDOff, "gtid_mode", "", []string{"ON"}, "ha cannot compare the servers' transactions without GTIDs"},
	{coded.CodeGTIDOff, "enforce_gtid_consistency", "", []string{"ON"}, "some statements are not safe with GTIDs"},
	{coded.CodeGTIDOff, strictMode, "", []string{"ON"}, "a session can log a GTID out of order. Run SET GLOBAL gtid_strict_mode=ON"},
	{coded.CodeBinlogOff, "log_bin", "", []string{"ON"}, "this server cannot become the primary"},
	{coded.CodeBinlogOff, "log_replica_updates",
		"log_slave_updates", []string{"ON"}, "as a primary, this server could not send replicas the transactions that it has applied"},
	{coded.CodeBinlogFormat, "binlog_format", "", []string{"ROW"}, "replicas may end up with different rows"},
	{coded.CodeSyncBinlog, "sync_binlog", "", []string{"1"}, "a power loss can lose acknowledged commits"},
	{coded.CodeFlushLog, "innodb_flush_log_at_trx_commit", "", []string{"1"}, "a power loss can lose acknowledged commits"},
	{coded.CodeDoublewrite, "innodb_doublewrite", "", []string{"ON", "DETECT_AND_RECOVER"}, "a power loss may leave partially written pages"},
	{coded.CodeSyncRelay, "sync_relay_log", "", []string{"1"}, "a power loss can lose transactions that this replica has acknowledged"},
	{coded.CodeRelayRecovery, "relay_log_recovery", "", []string{"OFF"}, "a restart discards transactions that this replica has acknowledged"},
	{coded.CodeCommitOrder, "replica_preserve_commit_order",
		"slave_preserve_commit_order", []string{"ON"}, "gtid_executed has gaps while this replica applies transactions"},
	{coded.CodeOfflineMode, "offline_mode", "", []string{"OFF"}, "replicas and applications cannot connect"},
	{coded.CodeRefusesWrites, "transaction_read_only", "tx_read_only", []string{"OFF"}, "new sessions cannot write"},
	{coded.CodeRefusesWrites, "innodb_force_recovery", "", []string{"0"}, "InnoDB refuses changes to rows"},
	{coded.CodeWaitPoint, "rpl_semi_sync_source_wait_point",
		"rpl_semi_sync_master_wait_point", []string{"AFTER_SYNC"}, "other sessions can read rows that no replica has received"},
	{coded.CodeSkipErrors, "replica_skip_errors", "slave_skip_errors", []string{"OFF"},
		"changes that cannot be applied are skipped silently. " +
			"Remove the option from the configuration, restart mysqld, and check for differences with ha verify --data"},
	{coded.CodeExecMode, "replica_exec_mode", "slave_exec_mode", []string{"STRICT"},
		"changes to missing rows are skipped silently. " +
			"Run SET GLOBAL replica_exec_mode=STRICT, make the same change in the configuration, and check for differences with ha verify --data"},
	{coded.CodeFilter, "replicate_events_marked_for_skip", "", []string{"REPLICATE"},
		"as a replica, this server acknowledges and drops the changes of sessions with skip_replication. " +
			"Remove the option from the configuration, restart mysqld, and check for differences with ha verify --data"},
	{coded.CodeExecMode, "secure_timestamp", "", []string{"NO", "SUPER", "REPLICATION"},
		"as a replica, this server uses its own clock in replicated statements. " +
			"Set it to REPLICATION in the configuration, restart mysqld, and check for differences with ha verify --data"},
	{coded.CodeExecMode, "enforce_storage_engine", "", []string{"InnoDB", ""},
		"as a replica, this server creates tables with another engine than the primary. " +
			"Remove the option from the configuration, restart mysqld, and check for differences with ha verify --data"},
	{coded.CodeBinlogError, "binlog_error_action", "", []string{"ABORT_SERVER"},
		"if the binary log cannot be written, mysqld continues without it and replicas receive nothing. " +
			"Run SET GLOBAL binlog_error_action=ABORT_SERVER, and make the same change in the configuration"},
	{coded.CodeWaitNoReplica, "rpl_semi_sync_source_wait_no_replica",
		"rpl_semi_sync_master_wait_no_slave", []string{"ON"}, "commits stop waiting for acknowledgements when replicas disconnect"},
}

// checkedNames lists the system variables that Status reads.
var checkedNames = func() []string {
	names := []string{"replica_parallel_workers", "slave_parallel_workers", "default_storage_engine", "binlog_encryption", "encrypt_binlog"}
	for _, c := range checks {
		names = append(names, c.name)
		if c.old != "" {
			names = append(names, c.old)
		}
	}
	return names
}()

// problems compares the variables with the values that ha's guarantees require.
func problems(semiSync bool, globals map[string]string, r *ReplicaStatus) []Problem {
	var found []Problem
	for _, c := range checks {
		value, ok := globals[c.name]
		if !ok && c.old != "" {
			value, ok = globals[c.old]
			c.why, c.name = strings.ReplaceAll(c.why, c.name, c.old), c.old
		}
		if c.code == coded.CodeCommitOrder && (globals["replica_parallel_workers"] == "0" || globals["slave_parallel_workers"] == "0") {
			continue // a single applier thread, the default before 8.0.27, always preserves the commit order
		}
		if !ok { // this version lacks the variable, or its plugin is not loaded; a missing plugin is reported below
			continue
		}
		if !slices.ContainsFunc(c.want, func(want string) bool { return strings.EqualFold(value, want) }) {
			found = append(found, Problem{c.code, fmt.Sprintf("%s is %s, not %s: %s", c.name, value, c.want[0], c.why)})
		}
	}
	if !semiSync {
		found = append(found, Problem{coded.CodeNoSemisync, "a semi-sync plugin is not loaded, so commits cannot wait for acknowledgements"})
	}
	if r == nil {
		return found
	}
	if r.Channels > 1 {
		found = append(found, Problem{coded.CodeChannels, fmt.Sprintf("this replica has %d replication channels, but ha supports only one", r.Channels)})
	}
	if r.Delay > 0 {
		found = append(found, Problem{coded.CodeDelay, fmt.Sprintf("the applier is delayed by %s on purpose", r.Delay)})
	}
	if r.Filtered {
		found = append(found, Problem{coded.CodeFilter, "a replication filter leaves out data: this replica acknowledges changes that it does not store"})
	}
	// CREATE TABLE without an ENGINE clause is logged without one, so a replica uses its own default engine.
	if strings.EqualFold(globals["default_storage_engine"], "BLACKHOLE") {
		found = append(found, Problem{coded.CodeFilter, "default_storage_engine is BLACKHOLE: new tables will store no rows on this replica"})
	}
	if !r.AutoPos {
		found = append(found, Problem{coded.CodeAutoPosition, "the replication channel does not use GTID auto-positioning"})
	}
	return found
}

// skipProblems reports an applier that runs with a skip counter.
func skipProblems(skips bool) []Problem {
	if !skips {
		return nil
	}
	return []Problem{{coded.CodeSkipErrors, "sql_slave_skip_counter is above 0: the next transaction is skipped silently. " +
		"Run STOP SLAVE SQL_THREAD and SET GLOBAL sql_slave_skip_counter=0, and check for differences with ha verify --data"}}
}
