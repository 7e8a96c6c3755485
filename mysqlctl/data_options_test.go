package mysqlctl_test

import (
	"slices"
	"testing"
	"time"

	"ha/mysqlctl"
	"ha/mysqlctl/conn"
	"ha/mysqlctl/mysqltest"
	"ha/mysqlctl/option"
)

//ha:run mysql=ci mariadb=test
func TestNewDataGetTheOptionsOfTheOriginal(t *testing.T) {
	ctx := mysqltest.Ctx(t, 3*time.Minute)
	c := mysqltest.Config(t, t.TempDir())
	c.Options = append(c.Options, "--lower-case-table-names=0", "--default-time-zone=Asia/Tokyo")
	c.DataOptions = func() option.Set {
		return option.Parse([]string{"--lower-case-table-names=1", "--innodb-page-size=16k"})
	}
	must(t, mysqlctl.New(c, nil).Initialize(ctx))

	c.DataOptions = nil // the data remember them
	n := mysqltest.Wrap(t, c)
	must(t, n.Server.Start(ctx))
	fixed, err := n.Monitor.FixedOptions(ctx)
	if err != nil || fixed.Text("lower_case_table_names") != "1" {
		t.Errorf("got %v, %v", fixed, err)
	}
	if err := n.Server.CompleteZone(ctx); !conn.IsServerError(err) {
		t.Errorf("a zone that the tables lack: %v", err)
	}

	c.Options = append(c.Options, "--lower-case-table-names=2")
	if next, err := mysqlctl.NextOptions(ctx, c); err != nil || next["lower_case_table_names"] != "2" {
		t.Errorf("the operator's later change gives %q, %v", next["lower_case_table_names"], err)
	}
}

//ha:run mysql=long mariadb=test
func TestNewSessionsMeetAChangedVariable(t *testing.T) {
	n := mysqltest.Start(t, 1)[0]
	must(t, n.Server.TryNewSessions(t.Context()))
	if mysqltest.OnMariaDB(t) { // its replicas send that query
		n.Exec("SET GLOBAL max_join_size = 1")
		if err := n.Server.TryNewSessions(t.Context()); err == nil {
			t.Error("a replica could not connect, and the trial passes")
		}
	}
}

//ha:run mariadb=test
func TestTablesWithoutEngine(t *testing.T) {
	n := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	n.Exec("INSTALL SONAME 'ha_archive'", "CREATE TABLE app.old (id INT) ENGINE = ARCHIVE")
	for _, want := range [][]string{nil, {"app.old"}} {
		if got, err := n.Monitor.TablesWithoutEngine(t.Context()); err != nil || !slices.Equal(got, want) {
			t.Fatalf("got %v, %v, want %v", got, err, want)
		}
		n.Exec("FLUSH TABLES", "UNINSTALL SONAME IF EXISTS 'ha_archive'")
	}
}
