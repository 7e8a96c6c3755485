package mysqltest

import (
	"fmt"
	"slices"
	"strings"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/flavor/mariadb"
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

// ForVersion translates a statement from current syntax for a server of the given version.
func ForVersion(version, statement string) string {
	for _, w := range words {
		if AtLeast(version, w.major, w.minor, w.patch) {
			break
		}
		statement = w.old.Replace(statement)
	}
	return statement
}

// AtLeast reports whether a server's version is the given MySQL version or a later one.
func AtLeast(version string, major, minor, patch int) bool {
	have := make([]int, 3)
	_, err := fmt.Sscanf(flavor.VersionNumber(version), "%d.%d.%d", &have[0], &have[1], &have[2])
	return err == nil && slices.Compare(have, []int{major, minor, patch}) >= 0
}

// IsMariaDB reports whether a server's version, as @@version or --version gives it, is MariaDB's.
func IsMariaDB(version string) bool { return mariadb.Matches(version) }
