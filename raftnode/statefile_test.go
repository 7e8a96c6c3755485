package raftnode

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ha/internal/statefile"
	"ha/internal/statefile/statetest"
)

func TestDamagedID(t *testing.T) {
	dir := t.TempDir()
	statetest.EachDamage(t, statefile.NodeID.In(dir).String(), func(t *testing.T) {
		if err := os.WriteFile(filepath.Join(dir, StoreFile), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, _, err := LoadOrCreateID(dir); err == nil || !strings.Contains(err.Error(), dir) {
			t.Errorf("want an error that names the file, got %v", err)
		}
	})
}

func TestDamagedLineage(t *testing.T) {
	dir := t.TempDir()
	statetest.EachDamage(t, statefile.Lineage.In(dir).String(), func(t *testing.T) {
		if _, err := openGenerationStore(dir, "a"); err == nil || !strings.Contains(err.Error(), dir) {
			t.Errorf("want an error that names the file, got %v", err)
		}
	})
}
