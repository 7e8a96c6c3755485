package mysqlctl_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

// Replication is cut off inside a MyISAM statement while no agent can examine the relay log.
//
//ha:run mysql=test mariadb=ci mysql-9=release
func TestUnseenInterruption(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 5*time.Minute)
	p.Exec("CREATE TABLE app.n (i INT)", "INSERT INTO app.n VALUES (0)"+strings.Repeat(",(0)", 99))
	restartByHand := func() {
		r.Exec("STOP REPLICA", "START REPLICA")
		must(t, p.Insert(ctx, "after the restart"))
		mysqltest.CaughtUp(t, p, r)
	}
	restartAgent := func() {
		r = mysqltest.Wrap(t, r.Config)
		_, err := r.Adopt(ctx)
		must(t, err)
	}
	doubt := func() string {
		checkApplied(t, r)
		return takeDoubt(t, r)
	}
	beginStatement := func() (hangUp func()) {
		link, stalled, hangUp := stallingLink(t, p)
		must(t, r.Replica.Follow(ctx, link, false))
		p.Exec("DROP TABLE IF EXISTS app.m", "CREATE TABLE app.m (v CHAR(100)) ENGINE=MyISAM")
		mysqltest.CaughtUp(t, p, r)
		r.MustStatus()
		if why := doubt(); why != "" {
			t.Fatalf("a restart by ha is doubted: %s", why)
		}
		time.Sleep(20 * time.Millisecond) // files are dated by a coarse clock
		p.Exec("INSERT INTO app.m SELECT REPEAT('x', 100) FROM app.n a, app.n b")
		polltest.Eventually(t, enough, "a part is applied", func() bool {
			info, err := os.Stat(filepath.Join(r.Config.DataDir, "app", "m.MYD"))
			return stalled.Load() && err == nil && info.Size() > 0
		})
		return hangUp
	}

	mysqltest.CaughtUp(t, p, r)
	doubt()
	restartByHand()
	restartAgent()
	if why := doubt(); why != "" {
		t.Errorf("a replica with only InnoDB tables is doubted: %s", why)
	}

	hangUp := beginStatement()
	hangUp() // MySQL's receiver reconnects, and its applier gives up the statement
	if mysqltest.OnMariaDB(t) {
		r.Exec("STOP SLAVE", "START SLAVE")
	}
	p.Exec("INSERT INTO app.n VALUES (1)")
	polltest.Eventually(t, enough, "replication goes on", func() bool { return r.Value("SELECT MAX(i) FROM app.n") == "1" })
	restartAgent()
	if why := doubt(); !strings.Contains(why, "app.m") {
		t.Errorf("the replica has %s of 10000 rows, and the mark is %q", r.Value("SELECT COUNT(*) FROM app.m"), why)
	}
	restartAgent()
	if why := doubt(); why != "" {
		t.Errorf("the same interruption is doubted again: %s", why)
	}

	// The agent ends after it has interrupted replication itself, as at a handover of the acknowledgements or a promotion.
	must(t, r.Replica.SetReplicaAck(ctx, true))
	restartAgent()
	if why := doubt(); why != "" {
		t.Errorf("a handover before a restart of the agent is doubted: %s", why)
	}
	must(t, r.Replica.ResetReplica(ctx))
	restartAgent()
	p.Exec("INSERT INTO app.m VALUES ('recent')")
	must(t, r.Replica.Follow(ctx, p.Source(), false))
	mysqltest.CaughtUp(t, p, r)
	if why := doubt(); why != "" {
		t.Errorf("a former primary whose agent was restarted is doubted: %s", why)
	}

	// A power loss takes the end of the relay log, but leaves the rows that were applied from it.
	defer beginStatement()()
	must(t, r.Kill(ctx))
	relayLogs, err := filepath.Glob(filepath.Join(r.Config.DataDir, "relay-bin.0*"))
	must(t, err)
	must(t, os.Truncate(relayLogs[len(relayLogs)-1], 4))
	must(t, r.Start(ctx))
	if why := mysqlctl.PartlyApplied(r.Config.DataDir); !strings.Contains(why, "app.m") {
		t.Errorf("after a power loss, the mark is %q", why)
	}
}

// ha restarts the receiver inside a MyISAM statement, while the relay log cannot be read and the applier is behind.
func TestUnreadableRelayLogWithBacklog(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "its relay log is discarded")
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 3*time.Minute)
	link, stalled, hangUp := stallingLink(t, p)
	defer hangUp()
	must(t, r.Replica.Follow(ctx, link, false))
	p.Exec("CREATE TABLE app.n (i INT)", "INSERT INTO app.n VALUES (0)"+strings.Repeat(",(0)", 99),
		"CREATE TABLE app.m (v CHAR(100)) ENGINE=MyISAM")
	mysqltest.CaughtUp(t, p, r)
	r.MustStatus()
	checkApplied(t, r)
	takeDoubt(t, r)

	reader := r.Session("root", "")
	_, err := reader.ExecContext(ctx, "LOCK TABLES app.n READ")
	must(t, err)
	p.Exec("UPDATE app.n SET i = 1", "INSERT INTO app.m SELECT REPEAT('x', 100) FROM app.n a, app.n b")
	polltest.Eventually(t, enough, "a part is received", stalled.Load)
	relayLogs, err := filepath.Glob(filepath.Join(r.Config.DataDir, "relay-bin.0*"))
	must(t, err)
	last, err := os.OpenFile(relayLogs[len(relayLogs)-1], os.O_WRONLY, 0)
	must(t, err)
	defer last.Close()
	_, err = last.WriteString("\xfdbin") // as an encrypted log begins; the applier has read that part
	must(t, err)

	must(t, r.Replica.SetReplicaAck(ctx, true))
	r.MustStatus()
	_, err = reader.ExecContext(ctx, "UNLOCK TABLES")
	must(t, err)
	mysqltest.CaughtUp(t, p, r)
	checkApplied(t, r)
	if why := takeDoubt(t, r); !strings.Contains(why, "app.m") {
		t.Errorf("the replica has %s of 10000 rows, and the mark is %q", r.Value("SELECT COUNT(*) FROM app.m"), why)
	}
}
