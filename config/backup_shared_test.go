package config

import (
	"maps"
	"strings"
	"testing"
)

func TestSharedBackupSettings(t *testing.T) {
	host := &Config{Backup: Backup{S3: "b/p", To: "/backup", Endpoint: "https://s3.example.com", Schedule: "@every 6h", Keep: "14d", Verify: "7d", IdentityFile: "/key"}, Archive: Archive{Dir: "/logs"}}
	values := host.SharedBackup()
	other, err := new(Config).WithSharedBackup(values)
	if err != nil || !maps.Equal(other.SharedBackup(), values) || other.Backup.To != "" || other.Backup.IdentityFile != "" || other.Backup.Packed() {
		t.Fatalf("adopted as %v: %+v, %v", values, other, err)
	}
	rest := host.WithoutPlace(values)
	if rest.Backup.Place() != "/backup" || rest.Backup.Schedule == "" || rest.Archive.Dir == "" {
		t.Errorf("the host's directory does not go on: %+v", rest.Backup)
	}
	if none := rest.WithoutPlace(map[string]string{"to": "/backup"}); none.Backup.Schedule != "" || none.Archive.Dir != "" {
		t.Errorf("the host goes on without a store: %+v", none.Backup)
	}
	if host.WithoutPlace(map[string]string{"s3": "b/p"}) != host {
		t.Error("a bucket of the same name at another endpoint counts as the same store")
	}
	for key, value := range map[string]string{"keep": "soon", "interval": "1ms", "compress": "maybe", "to": "/also", "recipients": "age1", "identity_file": "/key", "schedule": "x", "endpoint": "http://u:p@s3.example.com"} {
		if _, err := host.WithSharedBackup(map[string]string{"s3": "b/p", key: value}); err == nil || !strings.Contains(err.Error(), key) {
			t.Errorf("%s=%s: %v", key, value, err)
		}
	}
	if CheckMinutes(map[string]string{"keep": "1m"}) == nil || CheckMinutes(map[string]string{"keep": "1m0s"}) != nil {
		t.Error("only bare minutes must be refused")
	}
}
