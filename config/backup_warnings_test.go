package config

import "testing"

func TestBackupWarnings(t *testing.T) {
	for b, want := range map[*Backup]string{
		{Schedule: "@daily", Keep: "1m"}:       "backup.keep",
		{Schedule: "@every 5m", Keep: "12m"}:   "backup.keep",
		{Schedule: "@daily", Keep: "30s"}:      "backup.keep",
		{Schedule: "@daily", Verify: "1m"}:     "backup.verify",
		{Schedule: "@every 5m", Keep: "12m0s"}: "",
		{Schedule: "@weekly", Keep: "1d"}:      "",
		{Schedule: "@daily", Verify: "never"}:  "",
	} {
		got := ""
		b.warnings(func(key, _, _ string) { got += key })
		if got != want {
			t.Errorf("%+v: %q, want %q", b, got, want)
		}
	}
}
