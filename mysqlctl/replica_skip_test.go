package mysqlctl_test

import (
	"testing"
	"time"

	"ha/mysqlctl/mysqltest"
)

// A skip counter that finds nothing to skip stays set, and would drop the next transaction that arrives.
func TestSkipCounterIsClearedAndReported(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("MySQL refuses a skip counter with GTIDs")
	}
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 2*time.Minute)
	const skip = "SET GLOBAL sql_slave_skip_counter = 1"
	for _, c := range []struct {
		name       string
		statements []string
		reported   bool
	}{
		{"both threads are stopped", []string{"STOP SLAVE", skip}, false},
		{"the receiver runs", []string{"STOP SLAVE SQL_THREAD", skip}, false},
		{"the applier runs", []string{"STOP SLAVE", skip, "START SLAVE SQL_THREAD"}, true},
	} {
		mysqltest.CaughtUp(t, p, r)
		r.Exec(c.statements...)
		if st := r.MustStatus(); reportsProblem(st, "HA-SKIP-ERRORS") != c.reported {
			t.Errorf("%s: problems: %v", c.name, st.Problems)
		}
		must(t, r.Follow(ctx, p.Source(), true))
		must(t, p.Insert(ctx, c.name))
		mysqltest.CaughtUp(t, p, r)
		if r.Value("SELECT COUNT(*) FROM app.t WHERE v = '"+c.name+"'") != "1" {
			t.Errorf("%s: the replica has skipped a transaction", c.name)
		}
		if st := r.MustStatus(); reportsProblem(st, "HA-SKIP-ERRORS") {
			t.Errorf("%s: problems afterwards: %v", c.name, st.Problems)
		}
	}
}

// A replica without a filter can apply a transaction and log nothing. So a gtid_slave_pos that is ahead of the
// binary log must count as executed, or a drain would never end.
func TestAppliedButUnloggedTransactionIsExecuted(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("MySQL has no gtid_slave_pos")
	}
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, time.Minute)
	must(t, p.Insert(ctx, "old"))
	mysqltest.CaughtUp(t, p, r)
	r.Exec("SET STATEMENT sql_log_bin = 0 FOR UPDATE app.t SET v = 'new'")
	p.Exec("UPDATE app.t SET v = 'new'")
	mysqltest.CaughtUp(t, p, r)
	if logged, applied := r.Value("SELECT @@gtid_binlog_pos"), r.Value("SELECT @@gtid_slave_pos"); logged == applied {
		t.Errorf("the replica has logged %s, although it changed nothing", logged)
	}
}
