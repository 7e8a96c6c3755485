package mysqlctl_test

import (
	"syscall"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl/mysqltest"
)

// A failover does not wait for the stack trace. The error log is a full pipe here, so that the trace never ends.
//
//ha:run mysql=test mariadb=ci mysql-8.0=long mysql-9=long mariadb-11.8=long
func TestCrashIsNoticedBeforeTheExit(t *testing.T) {
	n := mysqltest.Start(t, 1)[0]
	isDead := func() bool {
		n.Process.CheckDead()
		select {
		case <-n.Process.Dead():
			return true
		default:
			return false
		}
	}
	if isDead() {
		t.Fatal("a healthy server counts as dead")
	}
	blockErrorLog(t, n)
	n.Signal(syscall.SIGABRT)
	polltest.Eventually(t, time.Minute, "the crash is noticed", isDead)
	if !n.Process.Crashing() {
		t.Error("the process is no longer in its handler, so this test shows nothing")
	}
}

// blockErrorLog makes each write to the server's error log wait.
func blockErrorLog(t *testing.T, n *mysqltest.Node) {
	log := n.Config.LogFile
	must(t, syscall.Unlink(log))
	must(t, syscall.Mkfifo(log, 0o600))
	pipe, err := syscall.Open(log, syscall.O_RDWR|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	must(t, err)
	t.Cleanup(func() { _ = syscall.Close(pipe) })
	n.Exec("FLUSH LOCAL ERROR LOGS")
	must(t, syscall.Unlink(log))
	for err == nil { // the capacity of a pipe is limited
		_, err = syscall.Write(pipe, []byte{0})
	}
}
