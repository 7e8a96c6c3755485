package lab_test

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/lab"
	"ha/lab/load"
	"ha/mysqlctl/mysqltest"
)

//ha:run mysql=long suite=lab-fast alone
//ha:run mariadb=long alone
//ha:run mysql=release alone -all
func TestReplication(t *testing.T) { strikeAll(t, "Replication") }

func init() {
	groups["Replication"] = []fault{
		{name: "errant transaction on a replica", quick: true, direct: 3 * time.Second, recovery: 60 * time.Second, inject: func(s *scene, st api.Status) {
			r := s.replica(st).Name
			thaw := s.freeze(r, lab.Agent) // the agent would make the server read-only and kill the session
			insert := fmt.Sprintf("INSERT INTO app.load_rows VALUES (%d, 7)", -time.Now().UnixNano())
			// MariaDB lets root write. Without read_only, the lab's clients would write to the replica too.
			s.exec(r, mysqltest.ByFlavor(s, []string{"SET GLOBAL super_read_only=0", insert, "SET GLOBAL super_read_only=1"}, []string{insert})...)
			thaw()
			s.eventually(10*time.Second, "it is flagged", func() (bool, string) {
				said := s.status()
				return strings.Contains(said, "HA-ERRANT") || strings.Contains(said, "HA-DIVERGED") || strings.Contains(said, "rebuil"), said
			})
		}},
		{name: "replication account dropped", direct: 3 * time.Second, inject: func(s *scene, st api.Status) {
			s.exec(st.Primary, "DROP USER '"+s.account(st)+"'@'%'")
			s.endDumps(st.Primary)
			s.wait(5 * time.Second)
		}},
		{name: "replication password wrong", direct: 3 * time.Second, recovery: 60 * time.Second, inject: func(s *scene, st api.Status) {
			s.exec(st.Primary, "ALTER USER '"+s.account(st)+"'@'%' IDENTIFIED BY 'another'")
			s.endDumps(st.Primary)
			s.wait(5 * time.Second)
		}},
		// MariaDB may lose changes to accounts in a crash, so the old primary's data are compared first.
		{name: "replication accounts dropped, and the primary dies", moves: moved, direct: 5 * time.Second, recovery: 60 * time.Second, inject: func(s *scene, st api.Status) {
			for _, n := range st.Nodes {
				s.exec(st.Primary, "DROP USER IF EXISTS 'ha_r_"+n.ID+"'@'%'")
			}
			at := time.Now()
			s.kill(st.Primary, lab.Mysqld)
			s.takenOver(st.Primary, at, 20*time.Second)
		}},
		{name: "connections of all replicas ended", direct: 3 * time.Second, inject: func(s *scene, st api.Status) {
			s.endDumps(st.Primary)
			s.wait(5 * time.Second)
		}},
		{name: "an acker hangs for 6 s", direct: 2 * time.Second, vip: 2 * time.Second, inject: func(s *scene, st api.Status) {
			thaw := s.freeze(s.replica(st).Name, acking()...)
			s.wait(6 * time.Second)
			thaw()
		}},
		{name: "all ackers hang for 15 s", direct: 13 * time.Second, recovery: 30 * time.Second, inject: func(s *scene, st api.Status) {
			for _, r := range replicas(st) {
				defer s.freeze(r, lab.Mysqld)()
			}
			s.wait(15 * time.Second)
			s.seen("status reports %s", s.codes())
		}},
		{name: "all ackers killed", direct: 4 * time.Second, recovery: 30 * time.Second, inject: func(s *scene, st api.Status) {
			for _, r := range replicas(st) {
				s.kill(r, lab.Mysqld)
			}
			s.wait(5 * time.Second)
		}},
		{name: "an ack is dropped on a quiet system", two: true, direct: 5 * time.Second, inject: func(s *scene, st api.Status) {
			// A new connection does not acknowledge what the broken one received, so the commit waits for
			// another acknowledgement.
			rs := replicas(st)
			s.must(s.Lose(lab.Loss{From: rs[0], To: st.Primary, Port: mysqlPort}, lab.Loss{From: rs[1], To: st.Primary, Port: mysqlPort}))
			s.wait(500 * time.Millisecond)
			thawFirst, thawSecond := s.freeze(rs[0], acking()...), s.freeze(rs[1], acking()...)
			s.endDumps(st.Primary)
			s.must(s.Lose())
			thawFirst()
			thawSecond()
			s.wait(5 * time.Second)
		}},
		{name: "SQL thread stopped on a replica, and the primary dies", moves: moved, direct: 5 * time.Second, inject: func(s *scene, st api.Status) {
			s.exec(s.replica(st).Name, "STOP REPLICA SQL_THREAD")
			s.wait(100 * time.Millisecond)
			at := time.Now()
			s.kill(st.Primary, lab.Mysqld)
			s.takenOver(st.Primary, at, 20*time.Second)
		}},
		{name: "SQL threads stopped on all replicas, and the primary loses power", moves: moved, direct: 8 * time.Second, inject: func(s *scene, st api.Status) {
			for _, r := range replicas(st) {
				s.exec(r, "STOP REPLICA SQL_THREAD")
			}
			at := time.Now()
			s.must(s.host(st.Primary).PowerOff())
			s.takenOver(st.Primary, at, 20*time.Second)
		}},
		{name: "appliers of all replicas 4 s behind, and the primary dies", moves: moved, direct: 10 * time.Second, inject: func(s *scene, st api.Status) {
			end := s.locked(replicas(st)...)
			s.wait(4 * time.Second)
			at := time.Now()
			s.kill(st.Primary, lab.Mysqld)
			end()
			s.takenOver(st.Primary, at, 20*time.Second)
		}},
		{name: "a session holds up the applier of a replica, and the primary dies", moves: moved, direct: 10 * time.Second, inject: func(s *scene, st api.Status) {
			defer s.locked(s.replica(st).Name)()
			s.wait(2 * time.Second)
			at := time.Now()
			s.kill(st.Primary, lab.Mysqld)
			s.takenOver(st.Primary, at, 20*time.Second)
		}},
		{name: "sessions hold up the appliers of all replicas, and the primary dies", moves: moved, direct: 10 * time.Second, inject: func(s *scene, st api.Status) {
			defer s.locked(replicas(st)...)()
			s.wait(2 * time.Second)
			at := time.Now()
			s.kill(st.Primary, lab.Mysqld)
			s.takenOver(st.Primary, at, 20*time.Second)
		}},
		{name: "replication stopped by hand on a replica", direct: 2 * time.Second, vip: 2 * time.Second, inject: func(s *scene, st api.Status) {
			s.exec(s.replica(st).Name, "STOP REPLICA")
			s.wait(3 * time.Second)
		}},
		{name: "semi-sync switched off by hand", direct: 3 * time.Second, inject: func(s *scene, st api.Status) {
			s.exec(st.Primary, "SET GLOBAL rpl_semi_sync_source_enabled=OFF")
			s.wait(3 * time.Second)
		}},
		{name: "the others purged what a replica lacks", direct: 3 * time.Second, recovery: 60 * time.Second, inject: func(s *scene, st api.Status) {
			r := s.replica(st)
			s.must(r.PowerOff())
			s.must(s.Grow(200, 20*time.Second))
			for _, h := range slices.DeleteFunc(s.others(r.Name), func(name string) bool { return s.host(name).Witness }) {
				s.exec(h, "FLUSH BINARY LOGS", "PURGE BINARY LOGS BEFORE NOW(6)")
			}
		}},
		{name: "the old primary comes back ahead of the new one", quick: true, moves: moved, direct: 8 * time.Second, inject: func(s *scene, st api.Status) {
			// For a moment no replica receives the primary's commits.
			s.must(s.Lose(both(st.Primary, s.others(st.Primary), mysqlPort)...))
			s.wait(300 * time.Millisecond)
			s.must(s.host(st.Primary).PowerOff())
			s.must(s.Lose())
			at := time.Now()
			s.takenOver(st.Primary, at, 20*time.Second)
		}},
		{name: "switchover", quick: true, moves: moved, direct: 2 * time.Second, vip: 2 * time.Second, inject: func(s *scene, _ api.Status) {
			s.switchover(coded.ExitOK)
		}},
		{name: "switchover during a long transaction", moves: moved, direct: 2 * time.Second, vip: 2 * time.Second, inject: func(s *scene, st api.Status) {
			s.holding(st.Primary, "BEGIN", fmt.Sprintf("INSERT INTO app.load_rows VALUES (%d, 1)", -time.Now().UnixNano()))
			s.switchover(coded.ExitOK)
		}},
		{name: "switchover during FLUSH TABLES WITH READ LOCK", moves: moved, direct: 5 * time.Second, inject: func(s *scene, st api.Status) {
			s.holding(st.Primary, "FLUSH TABLES WITH READ LOCK")
			s.switchover(coded.ExitOK)
		}},
		{name: "switchover during DDL", direct: 2 * time.Second, vip: 2 * time.Second, inject: func(s *scene, st api.Status) {
			s.exec(st.Primary, "DROP TABLE IF EXISTS app.slow", "CREATE TABLE IF NOT EXISTS app.one (i INT PRIMARY KEY)", "REPLACE INTO app.one VALUES (1)")
			done := make(chan struct{})
			db := s.root(st.Primary)
			go func() {
				defer close(done)
				_, _ = db.ExecContext(s.Context(), "CREATE TABLE app.slow SELECT i, SLEEP(8) FROM app.one")
			}()
			s.wait(500 * time.Millisecond)
			s.switchover(coded.ExitBusy)
			<-done
		}},
		{name: "switchover while commits wait for acks", moves: maybe, direct: 13 * time.Second, recovery: 30 * time.Second, inject: func(s *scene, st api.Status) {
			for _, r := range replicas(st) {
				defer s.freeze(r, lab.Mysqld)()
			}
			s.must(s.Lose(both(st.Primary, replicas(st), mysqlPort)...)) // or their agents would acknowledge
			s.wait(500 * time.Millisecond)
			code, said := s.ha("switchover", "--timeout", "10s")
			s.seen("exit %d", code)
			if code == coded.ExitOK {
				s.Errorf("no replica could take over: %s", said)
			}
		}},
	}
}

// locked blocks the appliers of these hosts until end is called.
func (s *scene) locked(hosts ...string) (end func()) {
	s.Helper()
	var ends []func()
	for _, h := range hosts {
		one, err := load.Lock(s.Context(), s.root(h), "app.load_rows")
		s.must(err)
		ends = append(ends, one)
	}
	return func() {
		for _, one := range ends {
			one()
		}
	}
}

// account returns the replication account.
func (s *scene) account(st api.Status) string {
	r := s.replica(st).Name
	for _, n := range st.Nodes {
		if n.Name == r {
			return "ha_r_" + n.ID
		}
	}
	return ""
}

// endDumps kills a server's binlog dump threads.
func (s *scene) endDumps(host string) {
	s.Helper()
	s.must(load.EndDumps(s.Context(), s.root(host)))
}

// holding runs statements and keeps their session open until the test ends.
func (s *scene) holding(host string, stmts ...string) {
	s.Helper()
	c, err := s.root(host).Conn(s.Context())
	s.must(err)
	s.Cleanup(func() { c.Close() })
	for _, stmt := range stmts {
		_, err := c.ExecContext(s.Context(), stmt)
		s.must(err)
	}
}

// ha runs an ha command on a host, as an operator would.
func (s *scene) ha(args ...string) (code int, said string) {
	s.Helper()
	cmd := exec.CommandContext(s.Context(), "sh", "-c", strings.TrimSuffix(s.Hosts[0].Enter(), "bash")+"ha "+strings.Join(args, " "))
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		s.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), strings.TrimSpace(string(out))
}

func (s *scene) switchover(want int) {
	s.Helper()
	code, said := s.ha("switchover", "--timeout", "20s")
	s.seen("exit %d", code)
	if code != want {
		s.Errorf("switchover: exit %d, want %d: %s", code, want, said)
	}
}
