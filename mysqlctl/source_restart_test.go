package mysqlctl_test

import (
	"testing"
	"time"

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
		if why := n.Binlogs.TakeCrashDoubt(); (why != "") != tt.doubted {
			t.Errorf("after %s, the doubt is %q", tt.name, why)
		}
		if unverified(n) || n.Binlogs.TakeCrashDoubt() != "" {
			t.Errorf("after %s, the server is unverified, or the doubt stays", tt.name)
		}
	}
}
