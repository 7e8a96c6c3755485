package mysqltest

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/flavor/mariadb"
	"ha/mysqlctl/gtid"
)

// words maps current SQL terms to older ones, most recently renamed first. GTID tags need 8.3, and the
// VECTOR type needs 9.
var words = []struct {
	major, minor, patch int
	old                 *strings.Replacer
}{
	{9, 0, 0, strings.NewReplacer("VECTOR(3)", "BLOB", "STRING_TO_VECTOR(", "(")},
	{8, 3, 0, strings.NewReplacer("AUTOMATIC:tagged", "AUTOMATIC", "only_tags:", "")},
	{8, 2, 0, strings.NewReplacer("RESET BINARY LOGS AND GTIDS", "RESET MASTER", "SHOW BINARY LOG STATUS", "SHOW MASTER STATUS")},
	{8, 0, 26, strings.NewReplacer("_sync_source", "_sync_master", "semisync_source", "semisync_master",
		"replicate", "replicate", "replica", "slave")},
	{8, 0, 23, strings.NewReplacer("CHANGE REPLICATION SOURCE", "CHANGE MASTER", "SOURCE_", "MASTER_")},
	{8, 0, 22, strings.NewReplacer("REPLICATION", "REPLICATION", "REPLICA", "SLAVE")},
}

// mariaDBUUID is an expression for the UUID that represents a MariaDB server's server_id.
var mariaDBUUID = fmt.Sprintf("CONCAT('%s', LPAD(@@global.server_id, 12, '0'))", strings.TrimSuffix(gtid.ServerIDUUID(0), "000000000000"))

// mariaDBWords maps MySQL's current SQL terms to MariaDB's. Of two terms that begin at the same place, the
// earlier one is replaced.
var mariaDBWords = strings.NewReplacer(
	"super_read_only", "read_only",
	"@@server_uuid", mariaDBUUID, "@@global.server_uuid", mariaDBUUID,
	"@@gtid_executed", "@@global.gtid_binlog_state", "@@global.gtid_executed", "@@global.gtid_binlog_state",
	"@@GLOBAL.gtid_executed", "@@global.gtid_binlog_state",
	"RESET BINARY LOGS AND GTIDS", "RESET MASTER",
	"SHOW BINARY LOG STATUS", "SHOW MASTER STATUS",
	// A domain replaces a tag, and compressed events replace a compressed transaction.
	"gtid_next = 'AUTOMATIC:tagged'", "gtid_domain_id = 7", "gtid_next = 'AUTOMATIC'", "gtid_domain_id = 0",
	"gtid_next = 'aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa:only_tags:7'", "gtid_domain_id = 8",
	"SESSION binlog_transaction_compression", "GLOBAL log_bin_compress", "SET binlog_transaction_compression", "SET GLOBAL log_bin_compress",

	"@@global.rpl_semi_sync_source_wait_for_replica_count", "1",
	"rpl_semi_sync_source_wait_no_replica", "rpl_semi_sync_master_wait_no_slave",
	"_sync_source", "_sync_master", "_sync_replica", "_sync_slave",
	"replica_exec_mode", "slave_exec_mode", "replica_net_timeout", "slave_net_timeout",
	"log_replica_updates", "log_slave_updates", "transaction_read_only", "tx_read_only",
	"SET GLOBAL super%", "%SET GLOBAL read_only = ON%",
	"replica_parallel_workers", "slave_parallel_threads",
	"CHANGE REPLICATION SOURCE", "CHANGE MASTER",
	"SOURCE_AUTO_POSITION=1", "MASTER_USE_GTID=slave_pos", "SOURCE_AUTO_POSITION = 1", "MASTER_USE_GTID = slave_pos",
	"SOURCE_", "MASTER_",

	"performance_schema.threads", "information_schema.processlist", "PROCESSLIST_", "",
	"performance_schema.global_status", "information_schema.global_status",
	"IDENTIFIED WITH caching_sha2_password BY", "IDENTIFIED BY",
	"BACKUP_ADMIN", "RELOAD",
	"ALTER INSTANCE RELOAD TLS", "FLUSH LOCAL SSL", "utf8mb4_0900_ai_ci", "utf8mb4_uca1400_ai_ci",
	"VECTOR(3)", "BLOB", "STRING_TO_VECTOR(", "(",
)

// changeFilter matches a statement that sets one replication filter, which is a variable in MariaDB.
var changeFilter = regexp.MustCompile(`^CHANGE REPLICATION FILTER (\w+) ?= ?\(([\w., ]*)\)$`)

// ForVersion translates a statement from MySQL's current syntax for a server of the given version, which
// may be one of MariaDB.
func ForVersion(version, statement string) string {
	if IsMariaDB(version) {
		return mariaDBWords.Replace(changeFilter.ReplaceAllString(statement, "SET GLOBAL $1 = '$2'"))
	}
	for _, w := range words {
		if AtLeast(version, w.major, w.minor, w.patch) {
			break
		}
		statement = w.old.Replace(statement)
	}
	return statement
}

// AtLeast reports whether a server's version is the given MySQL version or a later one. It is false for MariaDB.
func AtLeast(version string, major, minor, patch int) bool {
	have := make([]int, 3)
	_, err := fmt.Sscanf(flavor.VersionNumber(version), "%d.%d.%d", &have[0], &have[1], &have[2])
	return err == nil && !IsMariaDB(version) && slices.Compare(have, []int{major, minor, patch}) >= 0
}

// IsMariaDB reports whether a server's version, as @@version or --version gives it, is MariaDB's.
func IsMariaDB(version string) bool { return mariadb.Matches(version) }

// OnMariaDB reports whether HA_MYSQLD is a MariaDB server. Like [Mysqld], it skips the test if there is none.
func OnMariaDB(t testing.TB) bool {
	t.Helper()
	return IsMariaDB(Version(t, Mysqld(t)))
}

// ByFlavor returns the first value if HA_MYSQLD is MySQL, and the second if it is MariaDB.
func ByFlavor[T any](t testing.TB, mysql, mariaDB T) T {
	t.Helper()
	if OnMariaDB(t) {
		return mariaDB
	}
	return mysql
}

// SkipOnMariaDB skips a test of something that only MySQL has.
func SkipOnMariaDB(t testing.TB, reason string) {
	t.Helper()
	if OnMariaDB(t) {
		t.Skip("not on MariaDB: " + reason)
	}
}
