package mysqlctl_test

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/internal/statefile"
	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

// A replica that is cut off inside a statement ends up with each row once, or with unverified data.
//
//ha:run mysql=test mariadb=ci mysql-9=release
func TestPartlyAppliedChange(t *testing.T) {
	nodes := mysqltest.Start(t, 2, func(c *mysqlctl.Config) { c.Options = append(c.Options, "--max-relay-log-size=65536") })
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 5*time.Minute)
	p.Exec("CREATE TABLE app.n (i INT)", "INSERT INTO app.n VALUES (0)"+strings.Repeat(",(0)", 99))
	seal := func() {
		_, err := r.Replica.SealReplica(ctx)
		must(t, err)
		_, err = r.Replica.Drain(ctx)
		must(t, err)
	}
	crash := func() {
		must(t, r.Kill(ctx))
		must(t, r.Start(ctx))
	}
	for i, tt := range []struct {
		name, engine string
		lags         bool   // the applier has not created the table yet
		cut          func() // nil lets the receiver reconnect by itself
		marked       bool
	}{
		{"seal", "InnoDB", false, seal, false},
		{"seal with a backlog", "InnoDB", true, seal, false},
		{"seal", "MyISAM", false, seal, true},
		{"seal with a backlog", mysqltest.ByFlavor(t, "MyISAM", "Aria"), true, seal, true},
		{"reconnect", "MyISAM", false, nil, mysqltest.ByFlavor(t, true, false)},
		{"seal", "MEMORY", false, seal, true},
		{"crash", "MyISAM", false, crash, true},
	} {
		t.Log(tt.name, tt.engine)
		mysqltest.CaughtUp(t, p, r)
		link, stalled, hangUp := stallingLink(t, p)
		must(t, r.Replica.Follow(ctx, link, false))
		r.MustStatus()
		must(t, os.RemoveAll(filepath.Join(r.Config.DataDir, statefile.Unverified.Name)))
		if tt.lags {
			r.Exec("STOP REPLICA SQL_THREAD")
		}
		table := fmt.Sprint("app.cut", i)
		p.Exec("CREATE TABLE "+table+" (v CHAR(100))", "ALTER TABLE "+table+" ENGINE="+tt.engine)
		if !tt.lags {
			mysqltest.CaughtUp(t, p, r)
		}
		p.Exec("INSERT INTO " + table + " SELECT REPEAT('x', 100) FROM app.n a, app.n b")
		polltest.Eventually(t, enough, "a part is sent", stalled.Load)
		time.Sleep(300 * time.Millisecond) // lets the replica apply it
		r.MustStatus()                     // as the agent does several times a second
		if tt.cut != nil {
			tt.cut()
		}
		hangUp()
		if tt.cut == nil {
			must(t, p.Insert(ctx, "after the statement"))
			mysqltest.CaughtUp(t, p, r)
			r.MustStatus()
		}
		if why := mysqlctl.PartlyApplied(r.Config.DataDir); strings.Contains(why, table) != tt.marked {
			t.Errorf("%s, %s: the mark is %q", tt.name, tt.engine, why)
		}
		if tt.name == "crash" {
			break // the table needs a repair
		}
		must(t, r.Replica.Follow(ctx, p.Source(), false))
		mysqltest.CaughtUp(t, p, r)
		if rows := r.Value("SELECT COUNT(*) FROM " + table); rows != "10000" && !tt.marked {
			t.Errorf("%s, %s: %s rows", tt.name, tt.engine, rows)
		}
		if tt.engine == "MEMORY" && r.Tables.UnfilledReason() == "" {
			t.Error("the MEMORY table will not be reloaded")
		}
	}
}

// stallingLink returns a proxy to p that stops after 300 kB. After hangUp, new connections are not limited.
func stallingLink(t *testing.T, p *mysqltest.Node) (link mysqlctl.Source, stalled *atomic.Bool, hangUp func()) {
	stalled = new(atomic.Bool)
	over := make(chan struct{})
	link = linkTo(t, p.Source(), copyAll, func(client, server net.Conn) {
		if stalled.Load() {
			copyAll(client, server)
		} else if _, err := io.CopyN(client, server, 300_000); err == nil {
			stalled.Store(true)
			<-over
		}
	})
	return link, stalled, func() { close(over) }
}

// The applier is stopped inside a statement that it has received completely.
//
//ha:run mysql=ci mariadb=ci mysql-9=release
func TestApplierStoppedInsideChange(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 3*time.Minute)
	p.Exec("CREATE TABLE app.n (i INT)", "INSERT INTO app.n VALUES (0)"+strings.Repeat(",(0)", 499))
	stops := map[string]func(){"by ha": func() { must(t, r.Replica.DiscardReceived(ctx)) }}
	if mysqltest.OnMariaDB(t) {
		stopBehindReader(t, p, r)
		stops["by hand"] = func() { r.Exec("STOP SLAVE") }
		stops["at a shutdown that no agent sees"] = func() {
			r.Signal(syscall.SIGTERM)
			polltest.Eventually(t, enough, "mysqld exits", func() bool { return !r.Process.Alive() })
			r = mysqltest.Wrap(t, r.Config)
			must(t, r.Start(ctx))
		}
	}
	for name, stop := range stops {
		must(t, r.Replica.Follow(ctx, p.Source(), false))
		p.Exec("DROP TABLE IF EXISTS app.m", "CREATE TABLE app.m (v CHAR(36), KEY (v)) ENGINE=MyISAM")
		mysqltest.CaughtUp(t, p, r)
		r.Exec("STOP REPLICA SQL_THREAD")
		takeDoubt(t, r)
		p.Exec("INSERT INTO app.m SELECT UUID() FROM app.n a, app.n b")
		must(t, r.Replica.WaitReceived(ctx, p.MustStatus().Executed))
		r.Exec("START REPLICA SQL_THREAD")
		if why := takeDoubt(t, r); why != "" {
			t.Errorf("%s: an applier that was stopped between transactions is doubted: %s", name, why)
		}
		polltest.Eventually(t, enough, "the first rows are applied", func() bool {
			info, err := os.Stat(filepath.Join(r.Config.DataDir, "app", "m.MYD"))
			return err == nil && info.Size() > 0
		})
		stop()
		rows, why := r.Value("SELECT COUNT(*) FROM app.m"), takeDoubt(t, r)
		t.Log(name, rows, why)
		if complete := rows == "250000"; complete == (why != "") {
			t.Errorf("%s: %s rows, and the mark is %q", name, rows, why)
		}
	}
}

// stopBehindReader stops an applier whose next row waits for a lock, which leaves nothing behind.
func stopBehindReader(t *testing.T, p, r *mysqltest.Node) {
	ctx := mysqltest.Ctx(t, time.Minute)
	p.Exec("CREATE TABLE app.held (i INT) ENGINE=MyISAM")
	mysqltest.CaughtUp(t, p, r)
	reader, err := r.Root.Conn(ctx)
	must(t, err)
	_, err = reader.ExecContext(ctx, "LOCK TABLES app.held READ")
	must(t, err)
	p.Exec("INSERT INTO app.held VALUES (1)", "INSERT INTO app.held VALUES (2)", "INSERT INTO app.held VALUES (3)")
	must(t, r.Replica.WaitReceived(ctx, p.MustStatus().Executed))
	time.AfterFunc(2*time.Second, func() { mysqltest.DiscardSession(reader) }) // the stop waits for the first row
	must(t, r.Replica.DiscardReceived(ctx))
	if why := takeDoubt(t, r); why != "" {
		t.Errorf("a row that was not begun is doubted: %s", why)
	}
}
