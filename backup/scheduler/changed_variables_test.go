package scheduler

import (
	"testing"
	"time"

	"ha/backup"
	"ha/xtra"
)

func TestChangedTableVariableNeedsABackup(t *testing.T) {
	taken := func(hour int, record string) backup.Stored {
		var b backup.Stored
		b.Manifest = xtra.Manifest{Began: time.Date(2027, 1, 1, hour, 0, 0, 0, time.UTC), ClusterRecord: []byte(record)}
		return b
	}
	first := taken(1, `{"format": 1, "server": {"table_variables": {"old_mode": "UTF8_IS_UTF8MB3"}}}`)
	second := taken(2, `{"format": 1, "server": {"table_variables": {"old_mode": ""}}}`)
	changed := map[string]string{"old_mode": ""}
	for name, c := range map[string]struct {
		own  []backup.Stored
		now  map[string]string
		want int
	}{
		"changed":                      {[]backup.Stored{first}, changed, 1},
		"backed up since":              {[]backup.Stored{second, first}, changed, 0},
		"mysqld is down":               {[]backup.Stored{first}, nil, 0},
		"a backup of an older release": {[]backup.Stored{taken(1, `{"format": 1}`)}, changed, 0},
	} {
		if got := changedVariableReasons(c.own, c.now); len(got) != c.want {
			t.Errorf("%s: %q", name, got)
		}
	}
}
