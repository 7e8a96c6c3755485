package backup

import (
	"testing"
	"time"

	"ha/backup/archive"
	"ha/mysqlctl/gtid"
	"ha/xtra"
)

func TestRecoveryPoint(t *testing.T) {
	hour := func(n int) time.Time { return time.Date(2026, 1, 31, n, 0, 0, 0, time.UTC) }
	taken := func(at int, holds string) Stored {
		return Stored{Backup: xtra.Backup{Manifest: xtra.Manifest{Began: hour(at), Executed: gtid.MustParse(server + ":" + holds)}}}
	}
	load := []archive.Span{{From: hour(5), To: hour(6)}}
	for name, tc := range map[string]struct {
		backups []Stored
		loads   []archive.Span
		want    time.Time
		toEnd   bool
	}{
		"no backup":                  {nil, nil, time.Time{}, false},
		"the logs follow the backup": {[]Stored{taken(2, "1-20")}, nil, hour(9), true},
		"the logs begin later":       {[]Stored{taken(1, "1-5")}, nil, hour(1), false},
		"data bypassed the logs":     {[]Stored{taken(2, "1-20")}, load, hour(5), false},
		"and were backed up since":   {[]Stored{taken(2, "1-20"), taken(7, "1-30")}, load, hour(9), true},
	} {
		at, toEnd := RecoveryPoint(tc.backups, archive.Reach{Begin: gtid.MustParse(server + ":1-10"), Until: hour(9), Unlogged: tc.loads})
		if !at.Equal(tc.want) || toEnd != tc.toEnd {
			t.Errorf("%s: %s, %v", name, at, toEnd)
		}
	}
}
