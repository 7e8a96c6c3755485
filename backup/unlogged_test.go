package backup

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/backup/archive"
	"ha/backup/plan"
	"ha/internal/coded"
	"ha/internal/fsutil"
	"ha/mysqlctl/binlog"
	"ha/xtra"
)

func TestRangesExcludeUnloggedLoads(t *testing.T) {
	at := func(n int) time.Time { return time.Unix(int64(1_800_000_000+60*n), 0) }
	span := func(from, to int) archive.Span { return archive.Span{From: at(from), To: at(to)} }
	var all []plan.Backup
	for _, n := range []int{10, 30, 50, 90} {
		all = append(all, plan.Backup{Cluster: "c", Set: upTo(n), Began: at(n - 1), Copied: at(n).Add(-time.Second)})
	}
	type spans = []archive.Span
	for name, tc := range map[string]struct {
		loads spans
		want  plan.Ranges
	}{
		"before all backups":      {spans{span(1, 2)}, plan.Ranges{span(10, 70)}},
		"during the first backup": {spans{span(8, 11)}, plan.Ranges{span(30, 70)}},
		"two between backups":     {spans{span(24, 25), span(20, 21)}, plan.Ranges{span(10, 20), span(30, 70)}},
		"no backup within reach":  {spans{span(20, 21), span(60, 61)}, plan.Ranges{span(10, 20), span(30, 60)}},
		"the second never ends":   {spans{span(20, 21), span(25, 95)}, plan.Ranges{span(10, 20)}},
		"nothing is left":         {spans{span(5, 95)}, nil},
	} {
		logs := archive.Index{Line: firstLine, Logs: []archive.Log{{Before: upTo(1), After: upTo(70), Last: at(70)}}, Unlogged: tc.loads}
		if got := plan.Histories(&plan.Contents{Backups: all, Archives: []archive.Index{logs}}, "")[0].Ranges; got.String() != tc.want.String() {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
	}
}

func TestRestoreAcrossALoad(t *testing.T) {
	const sample = "../mysqlctl/testdata/crashed.binlog"
	head, err := headOf(t, sample)
	must(t, err)
	_, last, err := binlog.ReadEnd(sample)
	must(t, err)
	ago := func(minutes time.Duration) time.Time { return last.Add(-minutes * time.Minute) }
	logs := t.TempDir()
	must(t, fsutil.Copy(sample, filepath.Join(logs, "binlog.000001"), os.O_EXCL, 0o600))
	text, err := json.Marshal([]archive.Span{{From: ago(6), To: ago(5)}})
	must(t, err)
	must(t, os.WriteFile(filepath.Join(logs, "unlogged.json"), text, 0o600))
	for name, tc := range map[string]struct {
		backup, until   time.Time
		refused, warned bool
	}{
		"until before the load": {ago(9), ago(7), false, false},
		"until after it":        {ago(9), ago(1), true, false},
		"from a later backup":   {ago(4), ago(1), false, false},
		"all that there is":     {ago(9), time.Time{}, true, false},
		"with fallback":         {ago(9), time.Time{}, false, true},
	} {
		dir := t.TempDir()
		writeAgedBackup(t, dir, "1", "1", 0, func(m *xtra.Manifest) { m.Executed, m.Began, m.Copied = head.Before, tc.backup, tc.backup })
		r := Restore{Backup: filepath.Join(dir, "1"), Logs: logs, Until: Until{Time: tc.until}, Fallback: tc.warned}
		m, _, err := r.plan(t.Context())
		if (err != nil) != tc.refused || (m.Unlogged != nil) != tc.warned ||
			tc.refused && (coded.CodeOf(err) != coded.CodeNotReached || !strings.Contains(err.Error(), "sql_log_bin=0")) {
			t.Errorf("%s: %v, %v", name, m.Unlogged, err)
		}
	}
}
