package plan_test

import (
	"slices"
	"testing"
	"time"

	"ha/backup/archive"
	"ha/backup/plan"
	"ha/internal/history"
)

func TestRetentionAwaitsALaggingArchive(t *testing.T) {
	c, first := steady(10, 5), backupAt("b", 13)
	replaceBefore5(c)
	first.Line = c.Clusters[0].Line
	c.Backups = append(c.Backups, first)
	// Minute 12 will need a1, once the replacement has archived its logs.
	if e := plan.Expired(c, "b-1", minute(14), 5*time.Minute); len(e.Backups) > 0 || e.Logs["logs"] != 1 {
		t.Errorf("retention deletes %+v", e)
	}
}

func TestRetentionKeepsTheLoadThatARenamedBackupLacks(t *testing.T) {
	c := steady(11, 10)
	addLoad(c)
	c.Backups[0].Renamed = true
	if e := plan.Expired(c, "a-1", minute(100), time.Minute); slices.Contains(e.Archives, "logs") || e.Logs["logs"] != 11 {
		t.Errorf("retention deletes %+v", e)
	}
}

// A donor that lagged makes the date of the backup before it look wrong. The cluster then ends, and takes no
// backup that would correct that date.
func TestRetentionOutlivesAnAncestorsBackupWithoutADate(t *testing.T) {
	c, lagging := steady(30, 5), backupAt("a", 9)
	lagging.Set = upTo(5)
	restored := history.History{ID: "b-1", Cluster: "b", Cause: history.Restore, Began: minute(10), Fork: upTo(10), RestoredTo: minute(10)}
	line, logs := c.Archives[0].Line.With(restored), c.Archives[0].Logs
	c.Archives[0].Logs = logs[:10]
	c.Archives = append(c.Archives, archive.Index{Where: "own logs", Line: line, Logs: logs[10:]})
	for i := 2; i < len(c.Backups); i++ {
		c.Backups[i].Cluster = "b"
		c.Backups[i].Line = line
	}
	c.Backups = append(c.Backups, lagging)
	// The backup of minute 26 covers the retention period.
	if e := plan.Expired(c, "b-1", minute(30), 3*time.Minute); e.Logs["own logs"] != 16 {
		t.Errorf("retention deletes %+v", e)
	}
}
