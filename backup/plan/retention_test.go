package plan_test

import (
	"slices"
	"testing"
	"time"

	"ha/backup/plan"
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
