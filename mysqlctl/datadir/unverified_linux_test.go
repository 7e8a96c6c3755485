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
	if err := errors.Join(os.Mkdir(other, 0o700), Distrust(dir, "first")); err != nil {
		t.Fatal(err)
	}
	for dir, want := range map[string]string{dir: "first", other: "the reason was not saved"} {
		full := Distrust(dir, "second")
		if got, _ := ReadUnverified(dir); got.String() != want || !errors.Is(full, unix.ENOSPC) {
			t.Errorf("the mark is %q, want %q: %v", got, want, full)
		}
	}
}
