package backup

import (
	"testing"
	"time"

	"ha/mysqlctl/gtid"
	"ha/mysqlctl/replay"
	"ha/xtra"
)

func TestDivergedFromLogs(t *testing.T) {
	const former, next = "aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa", "bbbbbbbb-bbbb-bbbb-bbbb-bbbbbbbbbbbb"
	began := time.Unix(1000, 0)
	for name, c := range map[string]struct {
		backup, logs string
		logsEnd      time.Duration // relative to the start of the backup
		want         string
	}{
		"one history":                      {former + ":1-3", former + ":1-5," + next + ":1", time.Minute, ""},
		"a lagging donor":                  {former + ":1-3", former + ":1-5", -time.Minute, ""},
		"the logs of a cloned server":      {former + ":1-3," + next + ":1-4", next + ":3-9", time.Minute, ""},
		"the backup has lost transactions": {former + ":1-7", former + ":1-3," + next + ":1-2", time.Minute, former + ":4-7"},
		"the logs have lost transactions":  {former + ":1-3," + next + ":1-2", former + ":1-7", -time.Minute, next + ":1-2"},
	} {
		m := xtra.Manifest{Executed: gtid.MustParse(c.backup), Began: began}
		logs := replay.Prepared{Files: 1, Known: gtid.MustParse(c.logs), Last: began.Add(c.logsEnd)}
		if got := divergedFromLogs(m, logs).String(); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
