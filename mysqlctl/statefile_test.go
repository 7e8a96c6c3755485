package mysqlctl

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ha/internal/statefile"
	"ha/internal/statefile/statetest"
)

func TestDamagedSkips(t *testing.T) {
	dir := t.TempDir()
	statetest.EachDamage(t, statefile.Skips.In(dir).String(), func(t *testing.T) {
		s := New(Config{DataDir: dir}, nil)
		s.Monitor.skips.recorded("a")
		if os.Remove(statefile.Unverified.In(dir).String()) != nil {
			t.Error("the data are still trusted")
		}
		if _, ok := s.Monitor.skips.recorded("a"); !ok || statefile.Unverified.In(dir).Marked() {
			t.Error("the file was not replaced")
		}
	})
}

func TestDamagedRefill(t *testing.T) {
	dir := t.TempDir()
	statetest.EachDamage(t, statefile.Refill.In(dir).String(), func(t *testing.T) {
		s := New(Config{DataDir: dir}, nil)
		s.Tables.refills.refilled()
		if os.Remove(statefile.Unverified.In(dir).String()) != nil {
			t.Error("the data are still trusted")
		}
		if statefile.Refill.In(dir).Marked() {
			t.Error("the file was not removed")
		}
	})
}

func TestDamagedRewritePlan(t *testing.T) {
	dir := t.TempDir()
	statetest.EachDamage(t, statefile.LogRewrite.In(dir).String(), func(t *testing.T) {
		s := New(Config{DataDir: dir}, nil)
		if _, err := s.Files.finishRewrite(false); err == nil || !strings.Contains(err.Error(), dir) {
			t.Errorf("want an error that names the file, got %v", err)
		}
	})
}

func TestDamagedCopiedGTIDs(t *testing.T) {
	dir := t.TempDir()
	statetest.EachDamage(t, statefile.CopiedGTIDs.In(dir).String(), func(t *testing.T) {
		s := New(Config{DataDir: dir}, nil)
		if _, err := s.Files.copiedGTIDs(); err == nil || !strings.Contains(err.Error(), dir) {
			t.Errorf("want an error that names the file, got %v", err)
		}
	})
}

func TestDamagedBase(t *testing.T) {
	dir := t.TempDir()
	statetest.EachDamage(t, statefile.GTIDBase.In(dir).String(), func(t *testing.T) {
		s := New(Config{DataDir: dir}, nil)
		if _, err := s.Files.readBase(); err == nil || !strings.Contains(err.Error(), dir) {
			t.Errorf("want an error that names the file, got %v", err)
		}
	})
}

func TestDamagedRetention(t *testing.T) {
	dir := t.TempDir()
	statetest.EachDamage(t, statefile.Retention.In(dir).String(), func(t *testing.T) {
		s := New(Config{DataDir: dir}, nil)
		if _, err := s.Files.savedRetention(); err == nil || !strings.Contains(err.Error(), dir) {
			t.Errorf("want an error that names the file, got %v", err)
		}
	})
}

func TestDamagedLogLocations(t *testing.T) {
	dir := t.TempDir()
	statetest.EachDamage(t, statefile.LogLocations.In(dir).String(), func(t *testing.T) {
		if _, _, err := readSettings(dir); err == nil || !strings.Contains(err.Error(), dir) {
			t.Errorf("want an error that names the file, got %v", err)
		}
	})
}

func TestDamagedIndexOwner(t *testing.T) {
	dir := t.TempDir()
	statetest.EachDamage(t, ownerFile(filepath.Join(dir, "b.index")), func(t *testing.T) {
		if _, err := readOwner(filepath.Join(dir, "b.index")); err == nil || !strings.Contains(err.Error(), dir) {
			t.Errorf("want an error that names the file, got %v", err)
		}
	})
}

func TestUnreadableCrashMark(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "loop")
	if err := os.Symlink(dir, dir); err != nil {
		t.Fatal(err)
	}
	if !New(Config{DataDir: dir}, nil).Binlogs.DoubtsRecovery() {
		t.Error("an I/O error counts as no crash")
	}
}
