package proxy_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/go-mysql-org/go-mysql/client"

	"ha/internal/polltest"
	"ha/mysqlctl/mysqltest"
	"ha/router/protocol"
	"ha/router/proxy"
)

func testSwitchover(t *testing.T, servers pair) {
	t.Run("open transactions finish and new ones wait", func(t *testing.T) {
		r := startRouter(t, servers)
		open, next := connect(t, r.write), connect(t, r.write)
		expect(t, open, "BEGIN", "")
		held := make(chan struct{})
		go func() {
			r.Hold(mysqltest.Ctx(t, timeout))
			close(held)
		}()
		polltest.Eventually(t, timeout, "the hold begins", r.Holding)
		result := inBackground(next, "INSERT INTO t (v) VALUES ('held')")
		r.awaitWaiting(t, 1)
		id := run(open, "INSERT INTO t (v) VALUES ('open'); SELECT LAST_INSERT_ID()")
		expect(t, open, "COMMIT", "")
		<-held
		equal(t, "closed", r.failOver(t), "")
		equal(t, "result", <-result, "")
		expect(t, open, "SELECT LAST_INSERT_ID()", id)
		const rows = "SELECT GROUP_CONCAT(v) FROM a.t WHERE v IN ('open', 'held')"
		equal(t, "rows", servers[0].Value(rows)+" "+servers[1].Value(rows), "open held")
		equal(t, "moved", r.Stats().LastChange.Moved, 2)
	})
	t.Run("sessions log in ahead", func(t *testing.T) {
		servers.createUser("early", "")
		r := startRouter(t, servers)
		c, err := logIn(t, r.write, "early", "")
		must(t, err)
		for _, kill := range []bool{false, true} {
			next := servers[1-r.primary]
			r.Prepare(mysqltest.Ctx(t, timeout), new(r.server(1-r.primary)))
			id := next.Value("SELECT MAX(ID) FROM information_schema.PROCESSLIST WHERE USER = 'early'")
			if kill {
				next.Exec("KILL " + id)
			}
			equal(t, "closed", r.failOver(t), "")
			r.onPrimary(t, c)
			equal(t, "the early connection is used", run(c, "SELECT CONNECTION_ID()") == id, !kill)
		}
	})
	t.Run("given up", func(t *testing.T) {
		r := startRouter(t, servers)
		c := connect(t, r.write)
		expect(t, c, "DO GET_LOCK('kept', 0); CREATE TEMPORARY TABLE x AS SELECT 5; BEGIN", "")
		r.Hold(mysqltest.Ctx(t, 50*time.Millisecond))
		routes := r.Routes()
		r.SetRoutes(proxy.Routes{Epoch: r.epoch})
		result := inBackground(c, "SELECT *, RELEASE_LOCK('kept') FROM x")
		r.awaitWaiting(t, 1)
		r.SetRoutes(routes)
		r.Release()
		equal(t, "result", <-result, "5 1")
	})
	t.Run("a client that has given up", func(t *testing.T) {
		r := startRouter(t, servers)
		c := connect(t, r.write)
		r.Hold(mysqltest.Ctx(t, timeout))
		send(t, c, protocol.Query("INSERT INTO t (v) VALUES ('late')")...)
		r.awaitWaiting(t, 1)
		c.Close()
		polltest.Eventually(t, timeout, "the session ends", func() bool { return r.Stats().Sessions[proxy.Write] == 0 })
		r.failOver(t)
		equal(t, "rows", servers[1].Value("SELECT COUNT(*) FROM a.t WHERE v = 'late'"), "0")
	})
	t.Run("a session that is killed during the hold", func(t *testing.T) {
		r := startRouter(t, servers)
		id := run(connect(t, r.write), "SELECT CONNECTION_ID()")
		r.Hold(mysqltest.Ctx(t, timeout))
		servers[0].Exec("KILL " + id)
		polltest.Eventually(t, timeout, "the session ends", func() bool { return r.Stats().Sessions[proxy.Write] == 0 })
	})
	t.Run("a statement that is killed during the hold", func(t *testing.T) {
		r := startRouter(t, servers)
		killer, c := connect(t, r.write), connect(t, r.write)
		expect(t, killer, "BEGIN", "")
		go r.Hold(mysqltest.Ctx(t, timeout))
		polltest.Eventually(t, timeout, "the hold begins", r.Holding)
		result := inBackground(c, "DO 0")
		r.awaitWaiting(t, 1)
		expect(t, killer, fmt.Sprint("KILL QUERY ", c.GetConnectionID()), "")
		contains(t, <-result, "ERROR 1317")
	})
	t.Run("a client that gives up during its move", func(t *testing.T) {
		r := startRouter(t, servers)
		c := connect(t, r.write)
		servers[1].Freeze()
		defer servers[1].Thaw()
		r.Hold(mysqltest.Ctx(t, timeout))
		send(t, c, protocol.Query("INSERT INTO t (v) VALUES ('late')")...)
		r.awaitWaiting(t, 1)
		r.SetRoutes(proxy.Routes{Epoch: r.epoch + 1, Primary: new(r.server(1))})
		r.Release()
		r.awaitWaiting(t, 0) // it is connecting
		c.Close()
		polltest.Eventually(t, timeout, "the router notices", func() bool { return !r.HasClients() })
		servers[1].Thaw()
		polltest.Eventually(t, timeout, "the session ends", func() bool { return r.Stats().Sessions[proxy.Write] == 0 })
		equal(t, "rows", servers[1].Value("SELECT COUNT(*) FROM a.t WHERE v = 'late'"), "0")
	})
	t.Run("without a survey only clean sessions move", func(t *testing.T) {
		mysqltest.SkipOnMariaDB(t, "it needs no survey")
		r := startRouter(t, servers, func(c *proxy.Config) {
			c.Survey = func(context.Context, string, []uint32) (map[uint32]proxy.HiddenState, error) {
				return nil, errors.New("no agent")
			}
		})
		clean := connect(t, r.write)
		expect(t, clean, "DO LAST_INSERT_ID(3)", "")
		expect(t, connect(t, r.write), "CALL variable()", "")
		equal(t, "closed", r.switchOver(t), "state unknown")
		expect(t, clean, "SELECT LAST_INSERT_ID()", "3")
	})
	t.Run("FLUSH STATUS hides no temporary table", func(t *testing.T) {
		r := startRouter(t, servers)
		runAll(connect(t, r.write), "CALL temp()|FLUSH LOCAL STATUS|DO 0; DO 0; DO 0; DO 0")
		equal(t, "closed", r.switchOver(t), "state unknown")
	})
	t.Run("slow and broken clients", func(t *testing.T) {
		r := startRouter(t, servers)
		for _, garbage := range []string{"", "\xff\xff\xff\x01x", "\x01\x00\x00\x01x"} {
			conn, err := net.Dial("tcp", r.write)
			must(t, err)
			defer conn.Close()
			fmt.Fprint(conn, garbage)
			fmt.Fprint(connect(t, r.write).Conn.Conn, garbage)
		}
		const unread = "SELECT REPEAT('x', 50000000)"
		slow := connect(t, r.write)
		send(t, slow, protocol.Query(unread)...)
		_, err := slow.ReadPacket()
		must(t, err)
		c := connect(t, r.write)
		r.Hold(mysqltest.Ctx(t, 200*time.Millisecond))
		equal(t, "closed", r.failOver(t), "statement in flight")
		r.onPrimary(t, c)
	})
}

func testLimits(t *testing.T, servers pair) {
	t.Run("no primary", func(t *testing.T) {
		r := startRouter(t, servers, func(c *proxy.Config) { c.Wait = 50 * time.Millisecond })
		r.SetRoutes(proxy.Routes{Why: "the failover is blocked"})
		_, err := logIn(t, r.write, "u", password)
		contains(t, err, "there is no primary: the failover is blocked")
	})
	t.Run("connections and packets", func(t *testing.T) {
		r := startRouter(t, servers, func(c *proxy.Config) { c.MaxConnections, c.MaxPacket = 1, 1000 })
		c := connect(t, r.write)
		_, err := logIn(t, r.write, "u", password)
		contains(t, err, "too many connections")
		contains(t, run(c, "DO 0"+strings.Repeat(" ", 1000)), "ERROR 1153")
	})
	t.Run("graceful stop", func(t *testing.T) {
		r := startRouter(t, servers)
		open := connect(t, r.write)
		connect(t, r.write)
		expect(t, open, "BEGIN", "")
		go r.Shutdown(mysqltest.Ctx(t, time.Minute))
		for _, left := range []int{1, 0} {
			polltest.Eventually(t, timeout, "sessions end", func() bool { return r.Stats().Sessions[proxy.Write] == left })
			equal(t, "COMMIT succeeds", run(open, "COMMIT") == "", left == 1)
		}
	})
}

func testReadPort(t *testing.T, servers pair) {
	r := startRouter(t, servers, func(c *proxy.Config) { c.ReadFallback = true })
	routes := r.Routes()
	routes.Replicas = []proxy.Server{r.server(0), r.server(1)}
	r.SetRoutes(routes)
	const serverID = "SELECT @@server_id"
	byServer := map[string][]*client.Conn{}
	for range 4 {
		c := connect(t, r.read)
		byServer[run(c, serverID)] = append(byServer[run(c, serverID)], c)
	}
	replica := servers[1].Value(serverID)
	equal(t, "sessions on one of two servers", len(byServer[replica]), 2)
	clean, bound := byServer[replica][0], byServer[replica][1]
	expect(t, bound, "SET @a = 1", "")
	routes.Replicas = nil
	r.SetRoutes(routes)
	r.onPrimary(t, clean)
	expect(t, bound, serverID, replica)

	_, err := logIn(t, startRouter(t, servers, func(c *proxy.Config) { c.Wait = 0 }).read, "u", password)
	contains(t, err, "no replica is within the lag limit")
}

func testCrash(t *testing.T, servers pair) {
	const insert = "INSERT INTO t (v) SELECT 'unknown' FROM name WHERE SLEEP(60) = 0"
	r := startRouter(t, servers)
	idle, busy, open := connect(t, r.write), connect(t, r.write), connect(t, r.write)
	expect(t, idle, "USE b", "")
	expect(t, open, "BEGIN", "")
	expect(t, open, "SELECT v FROM name", "a")
	result := inBackground(busy, insert)
	awaitRunning(t, servers[0], insert)
	servers[0].Signal(syscall.SIGKILL)
	contains(t, <-result, "connection was bad")
	login := make(chan error, 1)
	go func() {
		_, err := logIn(t, r.write, "u", password)
		login <- err
	}()
	r.awaitWaiting(t, 1)
	r.failOver(t)
	must(t, <-login)
	expect(t, idle, "SELECT v FROM name", "b")
	contains(t, run(open, "COMMIT"), "ERROR 1213")
	equal(t, "repetitions", servers[1].Value("SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE INFO = ?", insert), "0")
}
