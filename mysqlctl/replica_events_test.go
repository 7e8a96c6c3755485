package mysqlctl_test

import (
	"testing"
	"time"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/mysqltest"
)

//ha:run mariadb=ci mariadb-11.8=release
func TestFormerPrimaryRunsNoEvents(t *testing.T) {
	p := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	if p.Monitor.Flavor().Has(flavor.SuperReadOnly) {
		t.Skip("super_read_only stops the events")
	}
	ctx := mysqltest.Ctx(t, time.Minute)
	const hourly = " ON SCHEDULE EVERY 1 HOUR DO SELECT 1"
	p.Exec("SET STATEMENT timestamp = 1700000000 FOR CREATE EVENT app.recorded" + hourly)
	must(t, p.Events.RecordEvents(ctx))
	p.Exec("CREATE EVENT app.unrecorded" + hourly)
	const rest = "SELECT DEFINER, LAST_ALTERED, SQL_MODE, TIME_ZONE, COLLATION_CONNECTION, @@gtid_binlog_pos FROM information_schema.EVENTS ORDER BY EVENT_NAME"
	disable := func(want string, skips int) {
		t.Helper()
		before := p.Rows(rest)
		skipped, err := p.Events.DisableOnReplica(ctx)
		must(t, err)
		if got := p.Rows("SELECT STATUS FROM information_schema.EVENTS ORDER BY EVENT_NAME"); got != want || len(skipped) != skips || p.Rows(rest) != before {
			t.Errorf("got %q, want %q; skipped %v; before:\n%safter:\n%s", got, want, skipped, before, p.Rows(rest))
		}
	}
	must(t, p.Primary.Fence(ctx))
	disable("SLAVESIDE_DISABLED\nENABLED\n", 1)
	must(t, p.Primary.OpenWrites(ctx))
	must(t, p.Events.EnableEvents(ctx))
	disable("ENABLED\nENABLED\n", 0)
}
