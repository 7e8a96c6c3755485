package mariadb

import (
	"fmt"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// StartApplierUntil starts the receiver too, because MariaDB has no such condition for the applier alone. The
// statement fails unless both threads are stopped, and it discards the relay log.
func (applier) StartApplierUntil(set gtid.Set) string {
	return "START SLAVE UNTIL master_gtid_pos = " + flavor.Quote(gtid.List(set.Latest()))
}

// Replay leaves GTID mode, in which the start of the applier would discard the logs. The applier still logs each
// transaction under its GTID and records it in gtid_slave_pos. It does not skip executed transactions, so the logs
// must hold none. A parallel applier would crash without a position in a source's log.
func (applier) Replay(first string) []string {
	return []string{
		"SET GLOBAL replicate_do_db = '', GLOBAL replicate_ignore_db = '', GLOBAL replicate_do_table = '', GLOBAL replicate_ignore_table = '', " +
			"GLOBAL replicate_wild_do_table = '', GLOBAL replicate_wild_ignore_table = '', GLOBAL replicate_rewrite_db = ''",
		"SET GLOBAL slave_exec_mode = STRICT, GLOBAL slave_run_triggers_for_rbr = NO, GLOBAL slave_parallel_threads = 0, " +
			"GLOBAL replicate_events_marked_for_skip = REPLICATE",
		"CHANGE MASTER TO MASTER_HOST='none', MASTER_USE_GTID=no, RELAY_LOG_FILE=" + flavor.Quote(first) + ", RELAY_LOG_POS=4",
	}
}

// StartSerialReplay leaves strict mode, because a nontransactional change that failed halfway is already logged under its GTID.
func (applier) StartSerialReplay(before flavor.RelayedTransaction) []string {
	start := "START SLAVE SQL_THREAD"
	if before.GTID != "" {
		start += fmt.Sprintf(" UNTIL RELAY_LOG_FILE = %s, RELAY_LOG_POS = %d", flavor.Quote(before.File), before.Offset)
	}
	return []string{"SET GLOBAL gtid_strict_mode = OFF", start}
}
