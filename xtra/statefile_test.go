package xtra

import (
	"path/filepath"
	"strings"
	"testing"

	"ha/internal/statefile/statetest"
)

func TestDamagedMoveMarker(t *testing.T) {
	dir := t.TempDir()
	statetest.EachDamage(t, filepath.Join(dir, ".data.ha-moving"), func(t *testing.T) {
		mv := Place{DataDir: filepath.Join(dir, "data")}.mover()
		notBegun := strings.HasSuffix(t.Name(), "/empty")
		if _, _, err := mv.readJournal(); (err == nil) != notBegun {
			t.Errorf("got %v", err)
		}
	})
}
