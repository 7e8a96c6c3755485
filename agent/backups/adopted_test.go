package backups

import (
	"log/slog"
	"slices"
	"testing"

	"ha/agent/component"
	"ha/config"
)

func TestAdoptedScheduleStaysOffUntilItIsEdited(t *testing.T) {
	cfg := &config.Config{DataDir: t.TempDir(), Backup: config.Backup{To: "/backup", Schedule: "@daily", Keep: "1d"}}
	svc := &Service{Env: &component.Env{Config: cfg, Log: slog.New(slog.DiscardHandler)}}
	runs := func(shared map[string]string) bool { return svc.unadopted(shared).Backup.Schedule != "" }
	got := []bool{runs(nil), runs(map[string]string{"to": "/backup"}), runs(nil), runs(map[string]string{"s3": "b/p"})}
	cfg.Backup.Keep = "2d"
	if got = append(got, runs(nil)); !slices.Equal(got, []bool{true, false, false, false, true}) {
		t.Errorf("before, adopted, off, moved, edited: %v", got)
	}
}
