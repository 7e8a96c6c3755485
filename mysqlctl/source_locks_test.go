package mysqlctl_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/internal/wait"
	"ha/mysqlctl/mysqltest"
)

//ha:run mysql=test mariadb=ci mysql-9=release mysql-8.0=long
func TestKillReadLocks(t *testing.T) {
	p := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	p.Exec("CREATE TABLE app.held (i INT PRIMARY KEY)", "INSERT INTO app.held VALUES (1)",
		"CREATE TABLE app.myisam (i INT) ENGINE=MyISAM",
		"CREATE FUNCTION app.slow() RETURNS INT READS SQL DATA BEGIN DO 1; RETURN (SELECT SLEEP(60) FROM app.held); END")
	const longRead = "SELECT SLEEP(60) FROM app.held"
	type session struct {
		name       string
		statements []string
		running    string // a statement that is still running; the session is idle if it is empty
		killed     int
	}
	instrumentSelect := func(enabled string) string {
		return "UPDATE performance_schema.setup_instruments SET ENABLED = '" + enabled + "' WHERE NAME = 'statement/sql/select'"
	}
	snapshot := []string{"START TRANSACTION WITH CONSISTENT SNAPSHOT", "SELECT * FROM app.held"}
	sessions := []session{
		{"global lock", []string{"FLUSH TABLES WITH READ LOCK"}, "", 1},
		{"table lock", []string{"LOCK TABLES app.held READ"}, "", 1},
		{"flushed table", []string{"FLUSH TABLES app.held WITH READ LOCK"}, "", 1},
		{"MyISAM table lock", []string{"LOCK TABLES app.myisam READ"}, "", 1},
		{"dump between two tables", []string{"LOCK TABLES app.held READ LOCAL", "SELECT * FROM app.held"}, "", 1},
		{"dump that is reading", []string{"LOCK TABLES app.held READ LOCAL"}, longRead, 1},
		{"idle snapshot", snapshot, "", 0},
		{"snapshot that is reading", snapshot, longRead, 0},
		{"stored function", nil, "SELECT app.slow()", 0},
		{"function in a SELECT that is not instrumented", []string{instrumentSelect("NO")}, "SELECT app.slow()", 0},
		{"temporary table", []string{"CREATE TEMPORARY TABLE app.tmp SELECT 1 i"}, "SELECT SLEEP(60) FROM app.tmp", 0},
		{"idle handler", []string{"HANDLER app.held OPEN", "HANDLER held READ FIRST", "DO 1"}, "", 0},
		{"prepared statement", []string{"PREPARE s FROM '" + longRead + "'"}, "EXECUTE s", 0},
		{"handler", []string{"HANDLER app.held OPEN"}, "HANDLER held READ FIRST WHERE SLEEP(60 * i)", 0},
	}
	if mysqltest.OnMariaDB(t) {
		sessions = append(sessions, session{"backup", []string{"BACKUP STAGE START", "BACKUP STAGE BLOCK_COMMIT"}, "", 1})
	}
	for _, c := range sessions {
		t.Run(c.name, func(t *testing.T) {
			ctx := mysqltest.Ctx(t, enough)
			conn, err := p.Root.Conn(ctx)
			must(t, err)
			var id string
			must(t, conn.QueryRowContext(ctx, "SELECT CONNECTION_ID()").Scan(&id))
			var reader sync.WaitGroup
			defer func() {
				_, _ = p.Root.ExecContext(ctx, "KILL "+id)
				reader.Wait()
				mysqltest.DiscardSession(conn)
				p.Exec(instrumentSelect("YES"))
			}()
			for _, s := range append([]string{"USE app"}, c.statements...) {
				_, err := conn.ExecContext(ctx, s)
				must(t, err)
			}
			if c.running != "" {
				reader.Go(func() { _, _ = conn.ExecContext(ctx, c.running) })
				polltest.Eventually(t, enough, "the statement runs", func() bool {
					return p.Value("SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE STATE = 'User sleep' AND ID = "+id) == "1"
				})
			}
			if ids, err := p.Primary.KillReadLocks(ctx); len(ids) != c.killed || err != nil {
				t.Fatalf("killed %v, %v; want %d sessions", ids, err, c.killed)
			}
			for _, write := range []string{"REPLACE INTO app.held VALUES (1)", "DELETE FROM app.myisam"} {
				_, err = p.App.ExecContext(ctx, write)
				must(t, err)
			}
		})
	}
}

// Clients may be reading when a promotion looks for read locks.
//
//ha:run mysql=test mariadb=ci mysql-9=release
func TestKillReadLocksSparesOrdinaryWork(t *testing.T) {
	p := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	p.Exec("INSERT INTO app.t (v) VALUES ('x')")
	ctx, stop := context.WithCancel(mysqltest.Ctx(t, 2*time.Minute))
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	for range 8 {
		c := p.Session(mysqltest.AppUser, mysqltest.AppPassword)
		clients.Go(func() {
			for wait.Sleep(ctx, 2*time.Millisecond) {
				_, _ = c.ExecContext(ctx, "SELECT SLEEP(0.002) FROM app.t")
			}
		})
	}
	for range 200 {
		if ids, err := p.Primary.KillReadLocks(ctx); len(ids) > 0 || err != nil {
			t.Fatalf("killed %v, %v", ids, err)
		}
	}
}

// A dump of many small tables is often between two statements, where the server does not show what it runs.
//
//ha:run mysql=test mariadb=ci mysql-9=release
func TestKillReadLocksFindsBusySession(t *testing.T) {
	p := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	ctx, stop := context.WithCancel(mysqltest.Ctx(t, 2*time.Minute))
	var reader sync.WaitGroup
	defer reader.Wait()
	defer stop()
	for round := range 150 {
		conn, err := p.Root.Conn(ctx)
		must(t, err)
		_, err = conn.ExecContext(ctx, "LOCK TABLES app.t READ LOCAL")
		must(t, err)
		reader.Go(func() {
			for err := error(nil); err == nil; {
				_, err = conn.ExecContext(ctx, "SELECT 1 FROM app.t LIMIT 1")
			}
			mysqltest.DiscardSession(conn)
		})
		if ids, err := p.Primary.KillReadLocks(ctx); len(ids) != 1 || err != nil {
			t.Fatalf("round %d: killed %v, %v", round, ids, err)
		}
		reader.Wait()
		must(t, p.Insert(ctx, "unlocked"))
	}
}
