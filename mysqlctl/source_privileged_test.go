package mysqlctl_test

import (
	"context"
	"database/sql"
	"testing"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/flavor/detect"
	"ha/mysqlctl/mysqltest"
)

// A procedure that root has created writes on a read-only server, whoever calls it.
//
//ha:run mariadb=ci mariadb-11.8=release
func TestRoutinesThatIgnoreReadOnly(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("MySQL has super_read_only")
	}
	p, ctx := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...), mysqltest.Ctx(t, enough)
	p.Exec("CREATE PROCEDURE app.Adds() INSERT INTO app.t (v) VALUES ('x')", "CREATE PROCEDURE app.counts() SELECT COUNT(*) AS updates FROM app.t",
		"CREATE PROCEDURE app.plain() SQL SECURITY INVOKER DELETE FROM app.t", "GRANT EXECUTE ON app.* TO app")
	fl, err := detect.ForVersion(p.MustStatus().Version)
	must(t, err)
	asRoot := func(ctx context.Context, scan func(*sql.Rows) error, query string, args ...any) error {
		rows, err := p.Root.QueryContext(ctx, query, args...)
		if err != nil {
			return err
		}
		defer rows.Close()
		if err := scan(rows); err != nil {
			return err
		}
		return rows.Err()
	}
	if names, _, err := fl.FindHazard(ctx, asRoot, flavor.IgnoresReadOnly); err != nil || len(names) != 1 || names[0] != "procedure app.Adds" {
		t.Errorf("the doctor finds %q: %v", names, err)
	}
	if has, err := fl.(flavor.Privileged).HasPrivileged(ctx, asRoot); err != nil || !has {
		t.Errorf("a switchover takes no lock: %v", err)
	}
	_, err = p.App.ExecContext(ctx, "CALL app.Adds()")
	must(t, err)
	if writes, err := p.Monitor.PrivilegedWrites(ctx); err != nil || writes["callers of procedure app.Adds"] == 0 {
		t.Errorf("the status finds %v: %v", writes, err)
	}
}
