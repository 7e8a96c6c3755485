package mysqlctl_test

import (
	"testing"
	"time"

	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

//ha:run mariadb=ci mariadb-11.8=release
func TestCrashOfPrimaryIsDoubted(t *testing.T) {
	n := loneMariaDB(t)
	ctx := mysqltest.Ctx(t, 3*time.Minute)
	for _, tt := range []struct {
		name      string
		statement string
		crashes   bool
		doubted   bool
	}{
		{"an account, and a shutdown", "CREATE USER first", false, false},
		{"InnoDB rows", "INSERT INTO app.t (v) VALUES ('a')", true, false},
		{"an account", "CREATE USER second", true, true},
	} {
		must(t, n.Primary.OpenWrites(ctx))
		n.Exec(tt.statement)
		if tt.crashes {
			must(t, n.Kill(ctx))
		} else {
			must(t, n.Terminate(ctx))
		}
		must(t, n.Start(ctx))
		if why := mysqlctl.New(n.Config, nil).Binlogs.CrashDoubt(); (why != "") != tt.doubted {
			t.Errorf("after %s, the doubt is %q", tt.name, why)
		}
		must(t, n.Binlogs.ForgetCrashDoubt())
		if unverified(n) || n.Binlogs.CrashDoubt() != "" {
			t.Errorf("after %s, the server is unverified, or the doubt stays", tt.name)
		}
	}
}

// In /dev/shm, MariaDB maps its redo log into memory, and so never changes that file's time.
//
//ha:run mysql=ci mariadb=ci disk
func TestCommittedAfterProbe(t *testing.T) {
	n := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	ctx := mysqltest.Ctx(t, 3*time.Minute)
	const margin = time.Second
	must(t, n.Insert(ctx, "attended"))
	must(t, n.Monitor.ProbeDisk(ctx))
	time.Sleep(2*margin + margin/10) // MariaDB logs whole seconds
	must(t, n.Terminate(ctx))
	if n.Files.CommittedAfterProbe(margin) {
		t.Error("a late shutdown counts as a transaction")
	}
	must(t, n.Start(ctx))
	must(t, n.Primary.OpenWrites(ctx))
	must(t, n.Insert(ctx, "unattended"))
	must(t, n.Kill(ctx))
	if !n.Files.CommittedAfterProbe(margin) || n.Files.CommittedAfterProbe(time.Hour) {
		t.Error("the time of the last transaction is not compared with the probe's")
	}

	must(t, n.Start(ctx))
	must(t, n.Primary.OpenWrites(ctx))
	must(t, n.Primary.ConfigureSource(ctx, 1))
	before := n.MustStatus().Executed
	n.InsertWaiting("released")
	loggedBeyond(t, n, before, 1)
	must(t, n.Monitor.ProbeDisk(ctx))
	time.Sleep(2 * margin)
	must(t, n.Primary.ConfigureSource(ctx, 0))
	time.Sleep(2 * margin) // InnoDB writes a commit within a second
	must(t, n.Kill(ctx))
	if !n.Files.CommittedAfterProbe(margin) {
		t.Error("a commit that has waited since before the probe is missed")
	}
}
