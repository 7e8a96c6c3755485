package membership

import (
	"log/slog"
	"strings"
	"testing"

	"ha/agent/component"
	"ha/config"
	"ha/internal/statefile"
	"ha/internal/statefile/statetest"
)

func TestDamagedCopyMark(t *testing.T) {
	dir := t.TempDir()
	statetest.EachDamage(t, statefile.RefusedAsCopy.In(dir).String(), func(t *testing.T) {
		env := &component.Env{Config: &config.Config{DataDir: dir}, Log: slog.New(slog.DiscardHandler)}
		if (&Service{Env: env}).CheckNotCopy(t.Context()) == nil {
			t.Error("the copy may start")
		}
	})
}

func TestDamagedPeers(t *testing.T) {
	dir := t.TempDir()
	statetest.EachDamage(t, statefile.Peers.In(dir).String(), func(t *testing.T) {
		env := &component.Env{Config: &config.Config{DataDir: dir}, Log: slog.New(slog.DiscardHandler)}
		if _, err := (&Service{Env: env}).savedPeers(); err == nil || !strings.Contains(err.Error(), dir) {
			t.Errorf("want an error that names the file, got %v", err)
		}
	})
}
