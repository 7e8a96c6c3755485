package archive

import (
	"strings"
	"testing"

	"ha/internal/statefile"
	"ha/internal/statefile/statetest"
)

func TestDamagedUnloggedFile(t *testing.T) {
	dir := t.TempDir()
	statetest.EachDamage(t, statefile.ArchiveUnlogged.In(dir).String(), func(t *testing.T) {
		if _, err := Dir(dir).Unlogged(t.Context()); err == nil || !strings.Contains(err.Error(), dir) {
			t.Errorf("want an error that names the file, got %v", err)
		}
	})
}

func TestDamagedHistoryFile(t *testing.T) {
	dir := t.TempDir()
	statetest.EachDamage(t, statefile.ArchiveHistory.In(dir).String(), func(t *testing.T) {
		if _, err := lineOf(Dir(dir)); err == nil || !strings.Contains(err.Error(), dir) {
			t.Errorf("want an error that names the file, got %v", err)
		}
	})
}
