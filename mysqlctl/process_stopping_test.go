package mysqlctl_test

import (
	"os"
	"syscall"
	"testing"
	"time"

	"ha/mysqlctl/mysqltest"
)

// A shutdown request and its user are detected before mysqld exits, also after log rotation, and so are
// the unacknowledged commits that it releases.
//
//ha:run mysql=ci mariadb=long mysql-9=release
func TestAwaitStop(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "its shutdown releases no waiting commit, so nothing has to detect it")
	n := mysqltest.Start(t, 1)[0]
	ctx := mysqltest.Ctx(t, 2*time.Minute)
	stoppedBy := make(chan string, 1)
	stopped := func(want string, stop func()) {
		t.Helper()
		go func() { stoppedBy <- n.Process.AwaitStop(ctx) }()
		time.Sleep(100 * time.Millisecond) // AwaitStop is watching by now, or finds the earlier lines
		stop()
		select {
		case by := <-stoppedBy:
			if by != want || want != "" && !n.Process.Alive() {
				t.Errorf("stopped by %q, want %q, alive %v", by, want, n.Process.Alive())
			}
		case <-time.After(30 * time.Second):
			t.Fatalf("nothing is seen of %q", want)
		}
		<-n.Process.Exited()
	}
	must(t, os.Rename(n.Config.LogFile, n.Config.LogFile+".1"))
	n.Exec("FLUSH ERROR LOGS")
	stopped("SHUTDOWN by root", func() { n.Exec("SHUTDOWN") })
	if n.Process.ReleasedUnacked() {
		t.Error("ReleasedUnacked is true although no commit was waiting")
	}

	must(t, n.Start(ctx))
	stopped("RESTART by root", func() { n.Exec("RESTART") })

	must(t, n.Start(ctx))
	mysqltest.Primary(t, 1, n)
	answer := n.InsertWaiting("no replica has it")
	stopped("SIGTERM", func() { n.Signal(syscall.SIGTERM) })
	if err := <-answer; err != nil || !n.Process.ReleasedUnacked() {
		t.Errorf("MySQL answered the commit that waited: %v, and that is seen: %v", err, n.Process.ReleasedUnacked())
	}

	must(t, n.Start(ctx))
	if n.Process.ReleasedUnacked() {
		t.Error("ReleasedUnacked reports the shutdown of an earlier mysqld")
	}
	stopped("", func() { must(t, n.Stop(ctx)) })
	must(t, n.Start(ctx))
	stopped("", func() { must(t, n.Kill(ctx)) })
}
