package proxy_test

import (
	"fmt"
	"testing"

	"ha/internal/polltest"
	"ha/mysqlctl/mysqltest"
)

func testLocks(t *testing.T, servers pair) {
	t.Run("a switchover waits for a holder while its job goes on", func(t *testing.T) {
		r := startRouter(t, servers)
		holder, worker := connect(t, r.write), connect(t, r.write)
		expect(t, holder, "SELECT GET_LOCK('job', 0)", "1")
		expect(t, worker, "SELECT 'refused', GET_LOCK('job', 0)", "refused 0")
		expect(t, worker, "SELECT ROW_COUNT()", "-1")
		equal(t, "holders", fmt.Sprint(r.Stats().LockHolders), "[{"+run(holder, "SELECT CONNECTION_ID()")+" u 127.0.0.1 named lock 'job'}]")
		done := make(chan bool, 1)
		go func() {
			r.AwaitLocks(mysqltest.Ctx(t, timeout))
			done <- true
		}()
		expect(t, worker, "LOCK TABLES name READ", "")
		expect(t, holder, "DO RELEASE_LOCK('job'), SLEEP(0.05)", "")
		equal(t, "the wait has ended", len(done), 0)
		expect(t, worker, "UNLOCK TABLES", "")
		<-done
		next := inBackground(worker, "LOCK TABLES name READ")
		r.awaitWaiting(t, 1)
		equal(t, "closed", r.switchOver(t), "")
		equal(t, "the next lock", <-next, "")
		r.onPrimary(t, worker)
	})
	for _, take := range []string{"SELECT GET_LOCK('job', 30)", "SELECT v FROM taking"} {
		for _, crash := range []bool{false, true} {
			t.Run(fmt.Sprintf("a job ends with its lock: %s, crash %v", take, crash), func(t *testing.T) {
				r := startRouter(t, servers)
				worker, elsewhere, holder := connect(t, r.write), connectFrom(t, ownAddress(), r.write), connect(t, r.write)
				if expect(t, holder, take, "1"); !crash {
					r.HoldWithoutDrain(mysqltest.Ctx(t, timeout))
				}
				contains(t, r.failOver(t), "named lock of another session")
				contains(t, worker.Ping(), "connection was bad")
				r.onPrimary(t, elsewhere)
				later := connect(t, r.write)
				equal(t, "closed at the next change", r.failOver(t), "")
				r.onPrimary(t, later)
			})
		}
	}
}

// MariaDB answers OK to a commit whose wait for an acknowledgement is ended by a plain KILL QUERY.
//
//ha:run mariadb=ci mariadb-11.8=long
func TestKillQueryConfirmsNoCommit(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("only MariaDB has KILL SOFT")
	}
	servers := pair(mysqltest.Start(t, 1))
	mysqltest.Primary(t, 0, servers[0])
	servers.exec("CREATE DATABASE a", "CREATE TABLE a.t (v INT)")
	servers.createUser("u", "IDENTIFIED BY '"+password+"'")
	servers.exec("SET GLOBAL rpl_semi_sync_master_timeout = 100000, GLOBAL rpl_semi_sync_master_wait_no_slave = ON, GLOBAL rpl_semi_sync_master_enabled = ON")
	r := startRouter(t, servers)
	writer, killer := connect(t, r.write), connect(t, r.write)
	result := inBackground(writer, "INSERT INTO t VALUES (1)")
	const waiting = "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE STATE LIKE 'Waiting for semi-sync ACK%'"
	polltest.Eventually(t, timeout, "the commit waits", func() bool { return servers[0].Value(waiting) == "1" })
	expect(t, killer, fmt.Sprint("KILL QUERY ", writer.GetConnectionID()), "")
	expect(t, killer, "DO SLEEP(0.3)", "")
	equal(t, "answers", len(result), 0)
	servers.exec("SET GLOBAL rpl_semi_sync_master_enabled = OFF")
	<-result
}
