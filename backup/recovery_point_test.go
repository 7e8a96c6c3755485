package backup

import (
	"testing"
	"time"

	"ha/backup/archive"
	"ha/backup/plan"
	"ha/mysqlctl/gtid"
)

func TestRecoveryPoint(t *testing.T) {
	hour := func(n int) time.Time { return time.Date(2026, 1, 31, n, 0, 0, 0, time.UTC) }
	taken := func(at int, holds string) plan.Backup {
		return plan.Backup{Where: holds, Cluster: "c", Began: hour(at), Copied: hour(at), Set: gtid.MustParse(server + ":" + holds)}
	}
	load := []archive.Span{{From: hour(5), To: hour(6)}}
	for name, tc := range map[string]struct {
		backups []plan.Backup
		loads   []archive.Span
		want    time.Time
		toEnd   bool
	}{
		"no backup":                  {nil, nil, time.Time{}, false},
		"the logs follow the backup": {[]plan.Backup{taken(2, "1-20")}, nil, hour(9), true},
		"the logs begin later":       {[]plan.Backup{taken(1, "1-5")}, nil, hour(1), false},
		"data bypassed the logs":     {[]plan.Backup{taken(2, "1-20")}, load, hour(5), false},
		"and were backed up since":   {[]plan.Backup{taken(2, "1-20"), taken(7, "1-30")}, load, hour(9), true},
	} {
		logs := archive.Index{Line: firstLine, Logs: []archive.Log{{Before: upTo(10), After: upTo(40), Last: hour(9)}}, Unlogged: tc.loads}
		at, why := plan.RecoveryPoint(&plan.Contents{Backups: tc.backups, Archives: []archive.Index{logs}}, "c")
		if toEnd := why == "" && !at.IsZero(); !at.Equal(tc.want) || toEnd != tc.toEnd {
			t.Errorf("%s: %s, %v", name, at, toEnd)
		}
	}
}
