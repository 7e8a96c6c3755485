package mysqlctl_test

import (
	"database/sql"
	"strings"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/conn"
	"ha/mysqlctl/mysqltest"
)

// STOP REPLICA ignores KILL while a worker is busy. What it could undo waits for it, also in the
// next agent, and a seal or a fence does not.
func TestAbandonedStatement(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "the agent kills an applier that waits for a lock")
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, time.Minute)
	must(t, p.Insert(ctx, "one"))
	mysqltest.CaughtUp(t, p, r)
	locker, err := r.Root.Conn(ctx)
	must(t, err)
	defer locker.Close()
	_, err = locker.ExecContext(ctx, "LOCK TABLES app.t READ")
	must(t, err)
	must(t, p.Insert(ctx, "two"))
	polltest.Eventually(t, 10*time.Second, "the worker waits", func() bool {
		return r.Value("SELECT COUNT(*) FROM performance_schema.threads WHERE PROCESSLIST_STATE = 'Waiting for table metadata lock'") == "1"
	})
	if !mysqltest.OnMariaDB(t) { // until then, MySQL stops the applier by interrupting the worker
		polltest.Eventually(t, 10*time.Second, "the coordinator has passed on the whole transaction", func() bool {
			return r.Value("SELECT PROCESSING_TRANSACTION FROM performance_schema.replication_applier_status_by_coordinator") == ""
		})
	}
	mustBe(t, r.Replica.DiscardReceived(mysqltest.Ctx(t, time.Second)), mysqlctl.ErrAbandoned)

	next := mysqlctl.New(r.Config, nil)
	defer next.Connections.Close()
	for _, s := range []*mysqlctl.Server{r.Server, next} {
		if s == next {
			_, err := next.Adopt(ctx)
			must(t, err)
			must(t, next.Primary.KillOwnSessions(mysqltest.Ctx(t, time.Second)))
		}
		mustBe(t, s.Replica.Follow(mysqltest.Ctx(t, 1500*time.Millisecond), p.Source(), false), mysqlctl.ErrPending)
		must(t, s.Primary.Fence(ctx))
		_, err = s.Replica.SealReplica(mysqltest.Ctx(t, 5*time.Second))
		must(t, err)
	}
	polltest.Eventually(t, 10*time.Second, "it is reported", func() bool {
		found := r.Connections.StuckStatements(ctx)
		return len(found) == 1 && strings.Contains(found[0].Text, "SQL_THREAD")
	})

	_, err = locker.ExecContext(ctx, "UNLOCK TABLES")
	must(t, err)
	must(t, next.Replica.DiscardReceived(ctx))
	must(t, next.Replica.Follow(ctx, p.Source(), false))
	mysqltest.CaughtUp(t, p, r)
	if found := r.Connections.StuckStatements(ctx); len(found) > 0 {
		t.Errorf("still reported: %v", found)
	}
}

// A KILL of START REPLICA can deadlock mysqld, whoever has sent the statement.
func TestStartReplicaIsNotKilled(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, time.Minute)
	must(t, p.Insert(ctx, "one"))
	mysqltest.CaughtUp(t, p, r)
	running := func(what, condition, count string) {
		polltest.Eventually(t, 10*time.Second, what, func() bool {
			return r.Value("SELECT COUNT(*) FROM performance_schema.threads WHERE "+condition) == count
		})
	}
	locker, err := r.Root.Conn(ctx)
	must(t, err)
	defer locker.Close()
	_, err = locker.ExecContext(ctx, "LOCK TABLES app.t READ")
	must(t, err)
	must(t, p.Insert(ctx, "two"))
	running("the worker waits", "PROCESSLIST_STATE = 'Waiting for table metadata lock'", "1")
	go func() { _, _ = r.Root.ExecContext(ctx, "STOP REPLICA SQL_THREAD") }() // holds the others up until it is killed
	running("the stop waits", "PROCESSLIST_INFO LIKE 'STOP REPLICA%'", "1")

	earlierAgent, err := sql.Open("mysql", r.Config.Account.User+":"+r.Config.Account.Password+"@unix("+r.Config.Socket+")/")
	must(t, err)
	defer earlierAgent.Close()
	started := make(chan error, 2)
	for _, db := range []*sql.DB{earlierAgent, r.Root} {
		go func() {
			_, err := db.ExecContext(ctx, "START REPLICA SQL_THREAD")
			started <- err
		}()
	}
	running("both starts wait", "PROCESSLIST_INFO LIKE 'START REPLICA%'", "2")
	must(t, r.Primary.KillOwnSessions(ctx))
	must(t, r.Primary.KillClients(ctx))
	must(t, <-started)
	must(t, <-started)
}

// The sessions that are open go on working when the account is gone, and a script or a restart repairs it.
func TestAccountRefused(t *testing.T) {
	n := mysqltest.Start(t, 1)[0]
	ctx := mysqltest.Ctx(t, 2*time.Minute)
	must(t, n.Primary.OpenWrites(ctx))
	account := "'" + n.Config.Account.User + "'@'localhost'"
	for _, change := range []string{"ALTER USER @ ACCOUNT LOCK", "ALTER USER @ ACCOUNT UNLOCK PASSWORD EXPIRE", "DROP USER @"} {
		n.Exec(strings.Replace(change, "@", account, 1))
		if err := n.Connections.TryLogin(ctx); !conn.AccountRefused(err) || !conn.Refused(err) {
			t.Errorf("%s: %v", change, err)
		}
		for range 20 { // each finds no row
			must(t, n.Accounts.LockAccount(ctx, "missing", true))
		}
		n.MustStatus()
	}
	script, err := n.Options.RepairScript(ctx)
	must(t, err)
	n.Exec(strings.Split(strings.TrimSuffix(script, ";\n"), ";\n")...)
	must(t, n.Connections.TryLogin(ctx))

	n.Exec("DROP USER " + account)
	must(t, n.Stop(ctx))
	must(t, n.Start(ctx))
	must(t, n.Connections.TryLogin(ctx))
}
