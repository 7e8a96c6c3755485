package mysqlctl_test

import (
	"testing"

	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

// A value that an operator has set, in a file or by hand, is kept.
func TestCompressLog(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "it cannot compress whole transactions")
	free := mysqltest.Start(t, 1)[0]
	configured := mysqltest.Start(t, 1, func(c *mysqlctl.Config) {
		c.Options = append(c.Options, "--loose-binlog-transaction-compression=OFF")
	})[0]
	ctx := mysqltest.Ctx(t, enough)
	is := func(n *mysqltest.Node) string {
		return n.Value("SELECT COALESCE(MAX(VARIABLE_VALUE), 'none') FROM performance_schema.global_variables WHERE VARIABLE_NAME = 'binlog_transaction_compression'")
	}
	must(t, configured.Monitor.CompressLog(ctx, true))
	if got := is(configured); got == "ON" {
		t.Error("what is configured is changed")
	}
	for _, c := range []struct {
		on   bool
		want string
	}{{true, "ON"}, {false, "OFF"}, {true, "ON"}} {
		must(t, free.Monitor.CompressLog(ctx, c.on))
		if got := is(free); got != c.want && got != "none" {
			t.Errorf("after %t it is %s", c.on, got)
		}
	}
	free.Exec("SET GLOBAL replica_max_allowed_packet = 16777216")
	must(t, free.Monitor.CompressLog(ctx, true))
	if got := is(free); got == "ON" {
		t.Error("compression is on although a large transaction would exceed the replicas' packet limit")
	}
	free.Exec("SET GLOBAL replica_max_allowed_packet = DEFAULT", "SET GLOBAL binlog_transaction_compression = OFF")
	must(t, free.Monitor.CompressLog(ctx, true))
	if got := is(free); got == "ON" {
		t.Error("a value that an operator has set was changed")
	}
}
