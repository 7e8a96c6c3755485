package mysqlctl_test

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/mysqltest"
)

// A read-only server logs no-op statements under its own GTIDs. They count as divergence unless its
// binary log proves that they change no row.
func TestNoOpTransactions(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "it cannot fill gaps: see TestNoOpIsErrantWithoutEmptyTransactions")
	nodes := mysqltest.Start(t, 2)
	p, n := mysqltest.Primary(t, 0, nodes[0]), nodes[1]
	ctx := mysqltest.Ctx(t, 2*time.Minute)
	db, err := mysqltest.OpenDB("root@unix(" + n.Config.Socket + ")/?multiStatements=true")
	must(t, err)
	t.Cleanup(func() { _ = db.Close() })
	made := func(statement string) gtid.Set {
		t.Helper()
		before := n.MustStatus().Executed
		if _, err := db.ExecContext(ctx, statement); err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
		return n.MustStatus().Executed.Minus(before)
	}
	void := func(what string, set, want gtid.Set) {
		t.Helper()
		got, err := n.Binlogs.NoOps(ctx, set)
		must(t, err)
		wantSet(t, what, got, want)
	}
	var all gtid.Set
	for _, s := range []string{"FLUSH STATUS", "FLUSH PRIVILEGES", "flush tables mysql.user, `mysql`.db", "FLUSH SLOW LOGS, ERROR LOGS", "FLUSH OPTIMIZER_COSTS",
		"REPAIR TABLE mysql.user", "ANALYZE TABLE mysql.user UPDATE HISTOGRAM ON host", "/* by cron */ -- daily\n # all\n flush\nstatus", "FLUSH /* or not */ STATUS"} {
		set := made(s)
		if set.Count() != 1 {
			t.Errorf("%s made %s", s, set)
		}
		void(s, set, set)
		all = all.Union(set)
	}
	two := made("FLUSH STATUS; FLUSH PRIVILEGES")
	if two.Count() != 2 {
		t.Errorf("two statements made %s", two)
	}
	made("FLUSH BINARY LOGS")
	all = all.Union(two).Union(made("FLUSH STATUS"))
	void("in two logs", all, all)

	// Real differences, some of them in disguise.
	must(t, n.Primary.OpenWrites(ctx))
	const other = "00000000-0000-0000-0000-00000000000a"
	for _, s := range []string{"REPAIR TABLE mysql.user USE_FRM", "CREATE DATABASE other", "CREATE TABLE other.t (id INT PRIMARY KEY, v TEXT)", "INSERT INTO other.t VALUES (1, 'FLUSH STATUS')",
		"/*!80000 DELETE FROM other.t */", "/* FLUSH */ TRUNCATE TABLE other.t", "CREATE USER flush",
		"SET binlog_transaction_compression = ON; INSERT INTO other.t VALUES (2, REPEAT('x', 9999)); SET binlog_transaction_compression = OFF",
		"SET gtid_next = '" + other + ":5'; BEGIN; COMMIT; SET gtid_next = 'AUTOMATIC'", // an operator skips a transaction of another server
		"SET gtid_next = 'AUTOMATIC:tagged'; FLUSH STATUS; SET gtid_next = 'AUTOMATIC'", // the primary may not write that
		"SET gtid_next = '" + other + ":6'; FLUSH STATUS; SET gtid_next = 'AUTOMATIC'"} {
		if strings.Contains(s, ":tagged") && !mysqltest.AtLeast(n.Version(), 8, 3, 0) {
			continue
		}
		set := made(s)
		if set.IsEmpty() {
			t.Errorf("%s made nothing", s)
		}
		void(s, set, gtid.Set{})
	}
	mixed := made("BEGIN; INSERT INTO other.t VALUES (3, ''); FLUSH STATUS; FLUSH STATUS; DROP DATABASE other") // FLUSH commits
	got, err := n.Binlogs.NoOps(ctx, mixed)
	must(t, err)
	if mixed.Count() != 4 || got.Count() != 2 {
		t.Errorf("rows and FLUSH made %s, of which %s changes nothing", mixed, got)
	}
	void("beside differences", n.MustStatus().Executed, all.Union(got))
	must(t, n.Primary.Fence(ctx))

	// The primary fills the gaps, a hundred at a time and only once.
	must(t, p.Binlogs.FillGaps(ctx, all))
	if got := p.MustStatus().Executed; !got.Contains(all) {
		t.Errorf("the primary lacks %s still", all.Minus(got))
	}
	filled := p.MustStatus().Executed
	must(t, p.Binlogs.FillGaps(ctx, all))
	wantSet(t, "filled again", p.MustStatus().Executed, filled)
	must(t, p.Binlogs.FillGaps(ctx, gtid.MustParse(other+":1-150")))
	wantSet(t, "many", p.MustStatus().Executed.Only(other), gtid.MustParse(other+":1-100"))
	p.Exec("INSERT INTO app.t (v) VALUES ('after it')")
	wantSet(t, "no row has such a GTID", p.MustStatus().Executed.Only(other), gtid.MustParse(other+":1-100"))

	// What is in no log any more is a difference.
	made("FLUSH BINARY LOGS")
	last := made("FLUSH STATUS")
	made("PURGE BINARY LOGS TO '" + lastLog(n) + "'")
	void("purged", all.Union(last), last)

	// Also without mysqld; and a log that is cut short or encrypted.
	must(t, n.Stop(ctx))
	void("mysqld is down", last, last)
	name := n.Config.DataDir + "/" + lastLog(n)
	text, err := os.ReadFile(name)
	must(t, err)
	at := strings.Index(string(text), "FLUSH STATUS")
	must(t, os.WriteFile(name, text[:at+3], 0o600))
	void("cut short", last, gtid.Set{})
	encrypted := slices.Clone(text)
	encrypted[0] = 0xfd
	must(t, os.WriteFile(name, encrypted, 0o600))
	if got, err := n.Binlogs.NoOps(ctx, last); err == nil || !got.IsEmpty() {
		t.Errorf("encrypted: %s, %v", got, err)
	}
}

//ha:run mariadb=ci mariadb-11.8=release
func TestNoOpIsErrantWithoutEmptyTransactions(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("MySQL has empty transactions")
	}
	n := mysqltest.Start(t, 1)[0]
	ctx := mysqltest.Ctx(t, enough)
	before := n.MustStatus().Executed
	n.Exec("FLUSH LOCAL STATUS", "ANALYZE LOCAL TABLE mysql.db")
	wantSet(t, "with LOCAL", n.MustStatus().Executed, before)
	n.Exec("FLUSH STATUS")
	errant := n.MustStatus().Executed.Minus(before)
	got, err := n.Binlogs.NoOps(ctx, errant)
	mustBe(t, err, mysqlctl.ErrUnsupported)
	if errant.IsEmpty() || !got.IsEmpty() {
		t.Errorf("%q of %q are no-ops", got, errant)
	}
	mustBe(t, n.Binlogs.FillGaps(ctx, errant), mysqlctl.ErrUnsupported)
}

// lastLog is the name of the binary log that is written to.
func lastLog(n *mysqltest.Node) string {
	text, _ := os.ReadFile(n.Config.DataDir + "/binlog.index")
	lines := strings.Fields(string(text))
	return strings.TrimPrefix(lines[len(lines)-1], "./")
}
