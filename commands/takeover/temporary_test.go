package takeover

import (
	"errors"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/internal/polltest"
	"ha/mysqlctl/mysqltest"
)

func TestReplicaWithTemporaryTablesIsNotStopped(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 2*time.Minute)
	job, err := p.Root.Conn(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer mysqltest.DiscardSession(job)
	run := func(statement string) {
		t.Helper()
		if _, err := job.ExecContext(ctx, statement); err != nil {
			t.Fatal(err)
		}
		mysqltest.CaughtUp(t, p, r)
	}
	errShutdown := errors.New("the shutdown has failed")
	shutDown := func() error {
		if r.MustStatus().Replica.SQLState == "Yes" {
			t.Error("the applier could open a temporary table during the shutdown")
		}
		return errShutdown
	}
	run("SET SESSION binlog_format = STATEMENT")
	run("CREATE TEMPORARY TABLE app.work (id INT)")
	if err := withoutTemporaryTables(ctx, r.Config, shutDown); err == nil || coded.From(err).Code != coded.CodeNotReady {
		t.Errorf("with a temporary table: %v", err)
	}
	run("DROP TEMPORARY TABLE app.work")
	if err := withoutTemporaryTables(ctx, r.Config, shutDown); !errors.Is(err, errShutdown) {
		t.Errorf("without one: %v", err)
	}
	run("INSERT INTO app.t (v) VALUES ('the applier runs again')")

	// An applier that waits for a lock takes longer to stop than one statement may.
	reader, err := r.Root.Conn(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer mysqltest.DiscardSession(reader)
	if _, err := reader.ExecContext(ctx, "LOCK TABLES app.t READ"); err != nil {
		t.Fatal(err)
	}
	p.Exec("INSERT INTO app.t (v) VALUES ('blocked')")
	polltest.Succeeds(t, time.Minute, "the applier waits", func() error {
		return r.Root.QueryRowContext(ctx, "SELECT 1 FROM information_schema.PROCESSLIST WHERE STATE LIKE 'Waiting for table%lock'").Scan(new(int))
	})
	if err := withoutTemporaryTables(ctx, r.Config, func() error { return nil }); err != nil {
		t.Errorf("with a slow applier: %v", err)
	}
}
