package disktest

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ha/internal/fsutil"
)

func TestPowerLossKeepsOnlyWhatWasSynced(t *testing.T) {
	dir := t.TempDir()
	d := New(Config{Dir: dir, Ignore: func(name string) bool { return name == "ignored" },
		BeforeSync: func(string) error { return nil }, Synced: func(string, []byte) {}})
	defer d.Close()
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	in := func(name string) string { return filepath.Join(dir, name) }
	long := strings.Repeat("x", 2*smallFile)
	must(fsutil.ReplaceDurably(in("state"), []byte("old"), 0o600), os.WriteFile(in("state"), []byte("new"), 0o600))
	must(fsutil.ReplaceDurably(in("log"), []byte(long), 0o600), os.WriteFile(in("log"), []byte(long+"more"), 0o600))
	must(fsutil.Replace(in("cache"), []byte("cached"), 0o600), os.WriteFile(in("ignored"), []byte("stays"), 0o600))
	expect := func(when string, files map[string]string) {
		t.Helper()
		for name, want := range files {
			if got, _ := os.ReadFile(in(name)); string(got) != want {
				t.Errorf("%s, %s has %d bytes: %.10q", when, name, len(got), got)
			}
		}
	}

	must(d.CutOff(), os.Remove(in("state")), fsutil.ReplaceDurably(in("late"), []byte("late"), 0o600), d.Restore())
	expect("after a kill", map[string]string{"state": "new", "log": long + "more", "cache": "cached", "late": ""})
	must(d.LosePower(func(n int) int { return n / 4 }), d.Restore())
	expect("after a power loss", map[string]string{"state": "old", "log": long + "m", "cache": "c", "ignored": "stays"})
}
