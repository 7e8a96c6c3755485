package scheduler

import (
	"testing"
	"time"

	"ha/backup"
	"ha/internal/schedule"
	"ha/mysqlctl/gtid"
	"ha/xtra"
)

// A backup that the store would prune at once is not uploaded.
func TestExpiredBackupsAreNotUploaded(t *testing.T) {
	now := time.Now()
	kept := func(name, holds string, days int) backup.Stored {
		at := now.Add(-time.Duration(days) * schedule.Day)
		return backup.Stored{Backup: xtra.Backup{Name: name, State: xtra.BackupWhole, Manifest: xtra.Manifest{Executed: gtid.MustParse("3e11fa47-71ca-11e1-9e33-c80aa9429562:" + holds)}}, At: at}
	}
	here := []backup.Stored{kept("1", "1-10", 9), kept("3", "1-30", 5), kept("5", "1-50", 1)}
	there := []backup.Stored{kept("2", "1-20", 8), kept("3", "1-30", 5)}
	for keep, want := range map[time.Duration]int{0: 2, 7 * schedule.Day: 1} {
		if got := notUploaded(here, there, now, keep); len(got) != want || got[want-1].Name != "5" {
			t.Errorf("with %s: %v", keep, got)
		}
	}
}
