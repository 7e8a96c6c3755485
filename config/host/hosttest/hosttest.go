// Package hosttest lets tests change mounts and users without affecting the rest of the process.
package hosttest

import (
	"errors"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

// OwnMounts runs f in a private mount namespace. Goroutines that f starts are outside it.
func OwnMounts(t *testing.T, f func()) {
	t.Helper()
	var err error
	OnOwnThread(func() {
		if err = unix.Unshare(unix.CLONE_NEWNS); err != nil {
			return
		}
		if err = unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err == nil {
			f()
		}
	})
	if errors.Is(err, unix.EPERM) {
		t.Skip("only root has mounts of its own")
	} else if err != nil {
		t.Fatal(err)
	}
}

// OnOwnThread runs do on a thread that is never reused. The thread stays alive, because servers that were
// started on it earlier would die with it (PR_SET_PDEATHSIG).
func OnOwnThread(do func()) {
	done := make(chan struct{})
	go func() {
		runtime.LockOSThread()
		func() {
			defer close(done)
			do()
		}()
		select {}
	}()
	<-done
}
