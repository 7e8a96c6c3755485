package lab

import (
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// ownerFile is locked by the process that owns a scratch directory until that process exits.
const ownerFile = "owner"

// Scratch creates a temporary directory for logs and binaries. If this process exits without
// removing it (after a panic or Ctrl-C), the next call of Scratch in any process does.
func Scratch() (dir string, err error) {
	sweep()
	if dir, err = os.MkdirTemp("", "ha-lab-"); err != nil {
		return "", err
	}
	// Never closed. Lock the file before renaming it, or sweep would take it for abandoned.
	fd, err := unix.Open(filepath.Join(dir, ".owner"), unix.O_CREAT|unix.O_RDWR|unix.O_CLOEXEC, 0o600)
	if err == nil {
		err = unix.Flock(fd, unix.LOCK_EX|unix.LOCK_NB)
	}
	if err == nil {
		err = os.Rename(filepath.Join(dir, ".owner"), filepath.Join(dir, ownerFile))
	}
	if err != nil {
		_ = os.RemoveAll(dir)
		return "", &os.PathError{Op: "lock", Path: dir, Err: err}
	}
	return dir, nil
}

// Keep exempts a scratch directory from cleanup.
func Keep(dir string) { _ = os.Remove(filepath.Join(dir, ownerFile)) }

// sweep removes the directories of processes that have ended.
func sweep() {
	owners, _ := filepath.Glob(filepath.Join(os.TempDir(), "ha-lab-*", ownerFile))
	for _, path := range owners {
		fd, err := unix.Open(path, unix.O_RDWR|unix.O_CLOEXEC, 0)
		if err != nil {
			continue
		}
		if unix.Flock(fd, unix.LOCK_EX|unix.LOCK_NB) == nil {
			_ = os.RemoveAll(filepath.Dir(path))
		}
		_ = unix.Close(fd)
	}
}
