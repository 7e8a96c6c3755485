package process

import (
	"errors"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// DataLockedBy returns the pid of the process that holds InnoDB's locks in a data directory. It also detects
// a mysqld in another PID namespace, whose pid may be 0.
//
// It tries several files, because a process loses its lock on a file when it closes any descriptor of that file.
// A mysqld that has served a CLONE has lost the locks on all files that were copied.
func DataLockedBy(dataDir string) (pid int, locked bool) {
	for _, name := range []string{"ibdata1", "ibtmp1", "#ib_16384_0.dblwr"} {
		if pid, locked := lockedBy(filepath.Join(dataDir, name)); locked {
			return pid, true
		}
	}
	return 0, false
}

func lockedBy(file string) (pid int, locked bool) {
	f, err := os.Open(file)
	if err != nil {
		return 0, false
	}
	defer f.Close()
	l := unix.Flock_t{Type: unix.F_WRLCK}
	for {
		err = unix.FcntlFlock(f.Fd(), unix.F_GETLK, &l)
		if !errors.Is(err, unix.EINTR) {
			return int(l.Pid), err == nil && l.Type != unix.F_UNLCK
		}
	}
}
