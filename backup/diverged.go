// This file detects a backup and binary logs that are from different sides of a failover that lost data.

package backup

import (
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/replay"
	"ha/xtra"
)

// divergedFromLogs returns the transactions of a backup without which the replayed logs continue. After a failover
// that lost data, either the backup or the logs may hold the lost transactions.
func divergedFromLogs(m xtra.Manifest, logs replay.Prepared) gtid.Set {
	if logs.Files == 0 || len(m.Executed.State()) > 0 { // with MariaDB's GTIDs, the replay refuses two histories
		return gtid.Set{}
	}
	if logs.Last.Before(m.Began) { // the backup lacks transactions that are older than it
		return m.Executed.Minus(logs.Known)
	}
	// The logs of a cloned server do not list the GTIDs that came with the clone, so only later GTIDs count.
	return m.Executed.After(logs.Known)
}

// DescribeDivergence explains [Restored.Abandoned], and how to restore a single history.
func DescribeDivergence(m Restored) string {
	return "the backup has the transactions " + m.Abandoned + ", but the binary logs continue without them, as after a failover that lost data. " +
		"Restore this backup without logs (`ha restore BACKUP`), or replay the logs on an earlier backup"
}
