package xtra

import (
	"errors"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// LockFile is the file in a directory that LockDir locks.
const LockFile = ".lock"

// ErrLocked means that another process has locked a directory.
var ErrLocked = errors.New("locked by another process")

// LockDir takes an exclusive lock on dir until release is called or the process ends.
//
// It locks a regular file, because NFS does not pass locks on directories to other hosts.
// It also locks the directory itself, which is what earlier releases check.
func LockDir(dir string) (release func(), err error) {
	d, err := flock(dir, os.O_RDONLY, unix.LOCK_EX)
	if err != nil {
		return nil, err
	}
	f, err := flock(filepath.Join(dir, LockFile), os.O_RDWR|os.O_CREATE, unix.LOCK_EX)
	if err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return func() { _, _ = f.Close(), d.Close() }, nil
}

// DirLocked reports whether a process on any host holds the lock of LockDir.
func DirLocked(dir string) bool {
	for _, name := range []string{dir, filepath.Join(dir, LockFile)} {
		f, err := flock(name, os.O_RDONLY, unix.LOCK_SH)
		if errors.Is(err, ErrLocked) {
			return true
		}
		if err == nil {
			_ = f.Close()
		}
	}
	return false
}

func flock(name string, flag, how int) (*os.File, error) {
	f, err := os.OpenFile(name, flag, 0o640)
	if err != nil {
		return nil, err
	}
	switch err := unix.Flock(int(f.Fd()), how|unix.LOCK_NB); {
	case errors.Is(err, unix.EWOULDBLOCK):
		return nil, errors.Join(ErrLocked, f.Close())
	case err != nil:
		return nil, errors.Join(&os.PathError{Op: "lock", Path: name, Err: err}, f.Close())
	}
	return f, nil
}
