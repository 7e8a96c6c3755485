package agent

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"ha/mysqlctl/datadir"
)

// openPath makes a program accessible to all users even if its parent directories are not. It uses the
// test's own mount namespace, in which the other contents of those directories are hidden.
func openPath(t *testing.T, program string) {
	t.Helper()
	program, err := filepath.EvalSymlinks(program)
	if err != nil {
		t.Fatal(err)
	}
	top := filepath.Dir(filepath.Dir(program)) // of bin/mysqld
	closed := ""
	for dir := filepath.Dir(top); dir != "/"; dir = filepath.Dir(dir) {
		if info, err := os.Stat(dir); err != nil || info.Mode().Perm()&1 == 0 {
			closed = dir
		}
	}
	if closed == "" {
		return
	}
	fd, err := unix.Open(top, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	if err := unix.Mount("tmpfs", closed, "tmpfs", 0, "mode=755"); err != nil {
		t.Fatal(err)
	}
	if err := datadir.MakePublicDir(top); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount(fmt.Sprintf("/proc/self/fd/%d", fd), top, "", unix.MS_BIND, ""); err != nil {
		t.Fatal(err)
	}
}
