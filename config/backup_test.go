package config

import (
	"strings"
	"testing"
	"time"
)

func TestCheckBackup(t *testing.T) {
	for _, tt := range []struct {
		b    Backup
		want string // empty: no error
	}{
		{Backup{}, ""},
		{Backup{To: "/backup"}, ""}, // only for `ha restore`
		{Backup{Schedule: "@daily", To: "/backup", Keep: "14d"}, ""},
		{Backup{Schedule: "0 3 * * *", S3: "bucket/mysql/", Verify: "never", Throttle: "50MB"}, ""},
		{Backup{Schedule: "daily", To: "/backup"}, "backup.schedule"},
		{Backup{Schedule: "@daily"}, "backup.to"},
		{Backup{Schedule: "@daily", To: "/backup", Keep: "14"}, "backup.keep"},
		{Backup{To: "/backup", Keep: "14d"}, "backup.keep"},
		{Backup{Schedule: "@daily", To: "/backup", Verify: "no"}, "backup.verify"},
		{Backup{Schedule: "@daily", To: "/backup", Throttle: "fast"}, "backup.throttle"},
		{Backup{Schedule: "@daily", To: "/archive"}, "backup.to"},
		{Backup{Schedule: "@daily", To: "/data/mysql/backup"}, "backup.to"},
		{Backup{To: "/backup", Region: "eu-central-1"}, "backup.s3"},
		{Backup{S3: "s3://bucket"}, "backup.s3"},
		{Backup{S3: "bucket", Endpoint: "127.0.0.1:9000"}, "backup.endpoint"},
	} {
		c := Config{Backup: tt.b, Archive: Archive{Dir: "/archive"}, MySQL: MySQL{DataDir: "/data/mysql"}}
		c.Backup.setDefaults()
		var f problems
		c.checkBackup(&f)
		if got := strings.Join(f, "\n"); (got == "") != (tt.want == "") || !strings.HasPrefix(got, tt.want) || len(f) > 1 {
			t.Errorf("%+v: %q, want %q", tt.b, got, tt.want)
		}
	}
	b := Backup{Schedule: "@daily", Keep: "2w"}
	b.setDefaults()
	if b.KeepFor() != 14*24*time.Hour || b.VerifyEvery() != 7*24*time.Hour {
		t.Errorf("%+v", b)
	}
}
