package xtra

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// Over NFS only the lock on the file is visible; an earlier release locks only the directory.
func TestLockDirSeesEitherLock(t *testing.T) {
	dir := t.TempDir()
	release, err := LockDir(dir)
	must(t, err)
	release()
	for _, name := range []string{filepath.Join(dir, LockFile), dir} {
		if DirLocked(dir) {
			t.Fatal("locked after the release")
		}
		other, err := flock(name, os.O_RDONLY, unix.LOCK_EX)
		must(t, err)
		if _, err := LockDir(dir); !errors.Is(err, ErrLocked) || !DirLocked(dir) {
			t.Errorf("%s is locked, and LockDir returned %v", name, err)
		}
		must(t, other.Close())
	}
}
