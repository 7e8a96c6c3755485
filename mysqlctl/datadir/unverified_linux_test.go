package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// A full disk neither prevents a mark nor erases the reason of an earlier one.
func TestMarkUnverifiedOnFullDisk(t *testing.T) {
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=1"); err != nil { // one page
		t.Skip("NOT TESTED: cannot mount a file system:", err)
	}
	t.Cleanup(func() { _ = unix.Unmount(dir, 0) })
	other := filepath.Join(dir, "other")
	if err := errors.Join(os.Mkdir(other, 0o700), MarkUnverified(dir, "first")); err != nil {
		t.Fatal(err)
	}
	for dir, want := range map[string]string{dir: "first", other: ""} {
		full := MarkUnverified(dir, "second")
		if got, err := os.ReadFile(filepath.Join(dir, UnverifiedFile)); err != nil || string(got) != want || !errors.Is(full, unix.ENOSPC) {
			t.Errorf("the mark is %q, want %q: %v, %v", got, want, err, full)
		}
	}
}
