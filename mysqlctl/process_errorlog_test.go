package mysqlctl_test

import (
	"os"
	"syscall"
	"testing"
	"time"

	"ha/mysqlctl/mysqltest"
)

// A shutdown and the unacknowledged commits that it releases are detected on a server that was
// configured to log only errors, and only as JSON.
func TestKeepErrorLog(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "it has no error log components")
	n := mysqltest.Start(t, 1)[0]
	ctx := mysqltest.Ctx(t, time.Minute)
	mysqltest.Primary(t, 1, n)
	n.Exec("SET GLOBAL rpl_semi_sync_source_enabled = OFF", "INSTALL COMPONENT 'file://component_log_sink_json'", "SET GLOBAL rpl_semi_sync_source_enabled = ON",
		"SET GLOBAL log_error_services = 'log_filter_internal, log_sink_json'", "SET GLOBAL log_error_verbosity = 1")
	must(t, os.Truncate(n.Config.LogFile, 0)) // as if it had been so from the start
	must(t, n.Monitor.KeepErrorLog(ctx))
	if got := n.Value("SELECT @@log_error_services"); got != "log_filter_internal; log_sink_json; log_sink_internal" {
		t.Errorf("log_error_services is %s", got)
	}
	n.InsertWaiting("no replica has it")
	n.Signal(syscall.SIGTERM)
	if by := n.Process.AwaitStop(ctx); by != "SIGTERM" {
		t.Errorf("stopped by %q", by)
	}
	<-n.Process.Exited()
	if !n.Process.ReleasedUnacked() {
		t.Errorf("the unacknowledged commit was not detected:\n%s", n.Log())
	}
}

// logrotate replaces the file, and does not tell a mysqld that its package has not started.
func TestErrorLogIsReopenedAfterRotation(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "the agent does not read shutdowns from its error log")
	n := mysqltest.Start(t, 1)[0]
	ctx := mysqltest.Ctx(t, time.Minute)
	must(t, os.Remove(n.Config.LogFile))
	must(t, n.Monitor.KeepErrorLog(ctx))
	n.Signal(syscall.SIGTERM)
	if by := n.Process.AwaitStop(ctx); by != "SIGTERM" {
		t.Errorf("stopped by %q", by)
	}
}
