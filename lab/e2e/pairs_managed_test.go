package e2e

import (
	"slices"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/mysqlctl/mysqltest"
)

//ha:file mysql=release suite=pairs HA_PAIRS=1

func TestPairClusterSettings(t *testing.T) {
	pairs(t)
	m := newManaged(t, "127.0.214.0", 3)
	all := []string{"n1", "n2", "n3"}

	m.pair("interrupted rotation", func(m managed) {
		worker := m.worker()
		m.rotate("1 of 3")
		m.loseHost(worker)
		m.awaitDrainable()
		m.worker()
		m.setOptions("long_query_time=3")
		m.do("backup", "config", "keep=3d")
		m.start(worker)
		m.healthy()
		m.rotateSecret()
		m.holds("@@global.long_query_time = 3", all...)
		worker = m.worker()
		m.loseHost(worker)
		m.restoresPresent()
		m.start(worker)
		m.awaitDrainable(all...)
	})
	m.pair("rotation and router", func(m managed) { m.routedCrash(sandbox.KillHost, m.rotateSecret) })
	m.pair("log options", func(m managed) {
		m.routedCrash(sandbox.KillHost, func() {
			m.setOptions(strings.Fields("max_binlog_size=65536 binlog_row_image=MINIMAL binlog_checksum=NONE " +
				mysqltest.ByFlavor(m, "binlog_rows_query_log_events=ON", "log_bin_compress=ON log_bin_compress_min_len=10"))...)
			m.grow(20)
		})
		m.restoresPresent()
	})
	m.pair("session options", func(m managed) {
		gtid, former := m.mistake("prices"), m.healthy().Primary
		m.routedCrash(sandbox.KillMysqld, func() {
			m.setOptions("sql_mode=ANSI,NO_BACKSLASH_ESCAPES,TRADITIONAL", "default_time_zone=+05:30", `session_track_system_variables=""`)
		})
		m.makePrimary(former) // it has started with these options
		m.setOptions("session_track_system_variables=")
		m.undo("n2", gtid)
		m.holds("SUM(price) = 60 FROM prices", m.status().Primary)
	})
	m.pair("undo without the worker", func(m managed) {
		worker := m.worker()
		other := all[(slices.Index(all, worker)+1)%len(all)]
		m.makePrimary(other)
		m.asRoot(other, "CREATE TABLE dropped (id INT PRIMARY KEY)", "INSERT INTO dropped VALUES (7)")
		m.kill(worker, sandbox.KillHost)
		defer m.start(worker)
		m.wait(time.Second) // MariaDB logs whole seconds
		before := mysqltest.Moment(m)
		m.wait(time.Second)
		m.asRoot(other, "DROP TABLE dropped")
		m.undo(other, "--table=app.dropped", "--until="+before.Format(time.RFC3339Nano))
		m.holds("id = 7 FROM dropped", other)
	})
	m.pair("throttling", func(m managed) {
		m.routedCrash(sandbox.KillHost, m.throttle)
		m.awaitDrainable(all...)
	})
	m.pair("options for DDL", func(m managed) {
		primary, replicas := m.roles()
		m.kill(replicas[0], sandbox.KillHost)
		m.setOptions("log_bin_trust_function_creators=ON", "innodb_default_row_format=compact")
		m.asRoot(primary, "CREATE FUNCTION unit() RETURNS INT RETURN 1", "CREATE TABLE shaped (id INT PRIMARY KEY)")
		m.start(replicas[0])
		for _, node := range replicas {
			m.catchUp(node)
			m.holds("unit() AND ROW_FORMAT = 'Compact' FROM information_schema.TABLES WHERE TABLE_NAME = 'shaped'", node)
		}
		m.setOptions("log_bin_trust_function_creators=")
		m.restoresPresent()
	})
	m.check()
}

// throttle writes statements that are slow only on replicas, until the agents delay their acknowledgements.
func (m managed) throttle() {
	primary := m.healthy().Primary
	m.asRoot(primary, "CREATE TABLE slow (id INT PRIMARY KEY, n INT)", "INSERT INTO slow VALUES (1, 0)")
	db, batch := m.root(primary), slices.Repeat([]string{"UPDATE slow SET n = n + 1 + SLEEP(0.1 * @@global.read_only) WHERE id = 1"}, 5)
	session, err := db.Conn(m.Context())
	m.must(err)
	defer session.Close()
	m.await("writes are throttled", func(st api.Status) bool {
		m.must(routedSession{m.e2e, session}.run(append([]string{"SET binlog_format = STATEMENT", "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ"}, batch...)...))
		return slices.ContainsFunc(st.Issues, func(i api.Issue) bool { return i.Code == coded.CodeThrottled })
	})
}

func TestPairTwoHosts(t *testing.T) {
	pairs(t)
	m := newManaged(t, "127.0.215.0", 2)

	m.pair("switchover", func(m managed) {
		worker := m.worker()
		m.makePrimary(worker)
		m.awaitDrainable()
		stop := m.front.writers(2)
		m.do("switchover")
		m.loseHost(worker)
		m.grow(20)
		m.setOptions("long_query_time=3")
		m.restoresPresent()
		m.start(worker)
		m.healthy()
		m.holds("@@global.long_query_time = 3", "n1", "n2")
		stop()
	})
	m.pair("crash", func(m managed) {
		m.routedCrash(sandbox.KillMysqld, m.rotateSecret)
		_, replicas := m.roles()
		m.loseHost(replicas[0])
		m.grow(20)
		m.start(replicas[0])
	})
	m.pair("restarts", func(m managed) {
		m.setOptions("back_log=77")
		m.issue(coded.CodeRestartPending, "back_log", true)
		former, replicas := m.roles()
		m.expect(coded.ExitRefused, "one node at a time", "mysqld", "restart", "--pending")
		m.do("mysqld", "restart", replicas[0])
		m.do("mysqld", "restart", former)
		m.loseHost(former)
		m.grow(20)
		m.start(former)
		m.healthy()
		m.holds("@@back_log = 77", "n1", "n2")
	})
	m.pair("recovery", func(m managed) {
		m.setOptions("wait_timeout=777")
		gtid := m.mistake("prices")
		primary, replicas := m.roles()
		m.rotateSecret()
		m.kill(primary, sandbox.KillHost)
		m.await("no quorum", func(st api.Status) bool { return st.Health == api.HealthNoQuorum })
		if exit, out := m.local(append(m.recoverArgs(replicas[0], []string{primary}), "--allow-data-loss")...); exit != coded.ExitOK {
			m.Fatal(out)
		}
		m.grow(20)
		m.must(m.sessionAt(m.front.write).run(routedInsert))
		m.undo(replicas[0], gtid)
		m.forget(primary)
		m.joinAsNew(primary, replicas)
		m.catchUp(primary)
		m.holds("@@global.wait_timeout = 777 AND SUM(price) = 60 FROM prices", "n1", "n2")
		m.loseHost(primary)
		m.restoresPresent()
		m.start(primary)
	})
	m.check()
}
