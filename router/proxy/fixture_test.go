package proxy_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-mysql-org/go-mysql/client"
	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/internal/catalog"
	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
	"ha/router/proxy"
)

const (
	password = "a password of more than 20 bytes"
	timeout  = 30 * time.Second
)

// TestOnServers runs all tests that share a pair of servers.
//
//ha:run mysql=ci mariadb=ci mysql-8.0=long mysql-9=long mariadb-11.8=long
func TestOnServers(t *testing.T) {
	servers := startPair(t)
	for _, test := range []struct {
		name string
		run  func(*testing.T, pair)
	}{
		{"State", testState}, {"PreparedStatements", testPreparedStatements}, {"Recovery", testRecovery}, {"Locks", testLocks},
		{"Packets", testPackets}, {"Kill", testKill}, {"Logins", testLogins}, {"Switchover", testSwitchover},
		{"Limits", testLimits}, {"ReadPort", testReadPort}, {"Replacement", testReplacement}, {"Probe", testProbe},
		{"InitConnect", testInitConnect}, {"UntrackedServer", testUntrackedServer},
		{"Crash", testCrash}, // kills a server
	} {
		t.Run(test.name, func(t *testing.T) { test.run(t, servers) })
	}
}

// pair is two writable servers with the same schemas and accounts, but with different defaults. They do not replicate, so
// a row shows where its statement ran.
type pair []*mysqltest.Node

func startPair(t *testing.T) pair {
	servers := pair(mysqltest.Start(t, 2, func(c *mysqlctl.Config) {
		c.Options = append(c.Options, "--max-allowed-packet=64M", "--local-infile=ON", "--loose-mysql-native-password=ON")
	}))
	for _, n := range servers {
		mysqltest.Primary(t, 0, n)
	}
	servers[1].Exec("SET GLOBAL time_zone = '+07:00', GLOBAL sql_mode = 'NO_UNSIGNED_SUBTRACTION'")
	servers.exec("CREATE DATABASE a", "CREATE DATABASE b CHARACTER SET latin1", "CREATE DATABASE c", "CREATE DATABASE `ä`",
		"CREATE TABLE a.t (id INT AUTO_INCREMENT PRIMARY KEY, v VARCHAR(40))", "CREATE TABLE a.audited (v INT)",
		"CREATE TABLE a.name AS SELECT 'a' AS v", "CREATE TABLE b.name AS SELECT 'b' AS v", "CREATE TABLE c.name AS SELECT 'c' AS v",
		"CREATE PROCEDURE a.two() BEGIN SELECT 1; SELECT 2; END",
		"CREATE PROCEDURE a.found() SELECT FOUND_ROWS()",
		"CREATE PROCEDURE a.zone() SET time_zone = '+03:00'",
		"CREATE PROCEDURE a.zone_then_fail() BEGIN SET time_zone = '+04:00'; SIGNAL SQLSTATE '45000'; END",
		"CREATE PROCEDURE a.begin_then_fail() BEGIN START TRANSACTION; SIGNAL SQLSTATE '45000'; END",
		"CREATE PROCEDURE a.variable() SELECT 7 INTO @hidden",
		"CREATE PROCEDURE a.temp() CREATE TEMPORARY TABLE a.hidden (v INT) ENGINE=MEMORY",
		"CREATE PROCEDURE a.prep() PREPARE hidden FROM 'SELECT 1'",
		"CREATE PROCEDURE a.untrack() SET session_track_system_variables = '', time_zone = '+05:00'",
		"CREATE FUNCTION a.take() RETURNS INT NO SQL RETURN GET_LOCK(HEX(CONNECTION_ID()), 0)",
		"CREATE VIEW a.taking AS SELECT a.take() AS v",
		"CREATE TRIGGER a.audit BEFORE INSERT ON a.audited FOR EACH ROW SET @audited = NEW.v, @parent = LAST_INSERT_ID()",
		"CREATE TABLE a.quiet (v INT)", "CREATE TRIGGER a.quiet BEFORE INSERT ON a.quiet FOR EACH ROW DO @quiet := NEW.v",
		"CREATE TABLE a.scratch (v INT) ENGINE=MyISAM",
		"CREATE ROLE reader", "GRANT SELECT ON c.* TO reader")
	servers.createUser("u", "IDENTIFIED BY '"+password+"'")
	servers.exec("GRANT ALL ON b.* TO u", "GRANT ALL ON `ä`.* TO u", "GRANT RELOAD ON *.* TO u", "GRANT reader TO u")
	return servers
}

func (p pair) exec(statements ...string) {
	for _, n := range p {
		n.Exec(statements...)
	}
}

func (p pair) createUser(name, identified string) {
	p.exec("CREATE USER "+name+" "+identified, "GRANT ALL ON a.* TO "+name)
}

func (p pair) address(i int) string { return fmt.Sprintf("%s:%d", p[i].Config.Host, p[i].Config.Port) }

func (p pair) survey(ctx context.Context, server string, sessions []uint32) (map[uint32]proxy.HiddenState, error) {
	found, err := p[server[0]-'0'].Primary.SurveySessions(ctx, sessions...)
	all := map[uint32]proxy.HiddenState{}
	for _, id := range slices.AppendSeq(slices.Clip(found.Locks), maps.Keys(found.Variables)) {
		all[id] = proxy.HiddenState{Locks: slices.Contains(found.Locks, id), Variables: found.Variables[id]}
	}
	return all, err
}

var clientTLS = sync.OnceValue(func() *tls.Config {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	return &tls.Config{Certificates: server.TLS.Certificates}
})

// router is a proxy in front of a pair. The test plays the part of the agents.
type router struct {
	*proxy.Proxy
	t           *testing.T
	servers     pair
	write, read string
	primary     int
	epoch       uint64
	serverTLS   *tls.Config
}

func startRouter(t *testing.T, servers pair, edit ...func(*proxy.Config)) *router {
	config := proxy.Config{Wait: timeout, MaxConnections: 1000, MaxPacket: 1 << 30, ClientTLS: clientTLS(),
		HideCrashes: true, Survey: servers.survey, Log: mysqltest.Logger(t)}
	for _, f := range edit {
		f(&config)
	}
	p, err := proxy.New(config)
	must(t, err)
	t.Cleanup(func() { p.Shutdown(t.Context()) })
	listen := func(port proxy.Port) string {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		must(t, err)
		t.Cleanup(func() { l.Close() })
		go func() { _ = p.Serve(l, port) }()
		return l.Addr().String()
	}
	r := &router{Proxy: p, t: t, servers: servers, write: listen(proxy.Write), read: listen(proxy.Read)}
	r.promote(0)
	return r
}

func (r *router) server(i int) proxy.Server {
	return proxy.Server{Name: fmt.Sprint(i), Address: r.servers.address(i), TLS: r.serverTLS}
}

func (r *router) promote(i int) {
	r.primary, r.epoch = i, r.epoch+1
	objects, err := r.servers[i].Primary.Catalog(r.t.Context())
	must(r.t, err)
	r.SetCatalog(catalog.Catalog{Epoch: r.epoch, Objects: objects})
	r.SetRoutes(proxy.Routes{Epoch: r.epoch, Primary: new(r.server(i))})
}

// failOver promotes the other server without asking the old one anything, and returns the reasons for closing sessions.
func (r *router) failOver(t *testing.T) string {
	t.Helper()
	r.promote(1 - r.primary)
	r.Release()
	polltest.Eventually(t, timeout, "all sessions are moved or closed", func() bool { return r.Stats().LastChange.Pending == 0 })
	return strings.Join(slices.Sorted(maps.Keys(r.Stats().LastChange.Closed)), ", ")
}

func (r *router) switchOver(t *testing.T) string {
	t.Helper()
	r.Prepare(mysqltest.Ctx(t, timeout), new(r.server(1-r.primary)))
	r.Hold(mysqltest.Ctx(t, timeout))
	return r.failOver(t)
}

// onPrimary fails the test unless the session works and is on the primary.
func (r *router) onPrimary(t *testing.T, c *client.Conn) {
	t.Helper()
	expect(t, c, "SELECT @@server_id", r.servers[r.primary].Value("SELECT @@server_id"))
}

// oldProtocol makes a client use EOF packets and no trackers, and newProtocol does the opposite.
func oldProtocol(c *client.Conn) error {
	c.UnsetCapability(mysql.CLIENT_DEPRECATE_EOF)
	c.UnsetCapability(mysql.CLIENT_SESSION_TRACK)
	return nil
}

func newProtocol(c *client.Conn) error { return c.SetCapability(mysql.CLIENT_SESSION_TRACK) }

func logIn(t *testing.T, address, user, password string, options ...client.Option) (*client.Conn, error) {
	return logInFrom(t, nil, address, user, password, options...)
}

var lastAddress atomic.Uint32

// ownAddress returns a loopback address for a client that shares no named locks with others.
func ownAddress() net.Addr {
	n := lastAddress.Add(1)
	return &net.TCPAddr{IP: net.IPv4(127, 1, byte(n>>8), byte(n))}
}

func logInFrom(t *testing.T, from net.Addr, address, user, password string, options ...client.Option) (*client.Conn, error) {
	dialer := net.Dialer{LocalAddr: from, Timeout: timeout}
	c, err := client.ConnectWithDialer(t.Context(), "", address, user, password, "a", dialer.DialContext, append(options, func(c *client.Conn) error {
		c.ReadTimeout = timeout
		_ = c.SetCapability(mysql.CLIENT_MULTI_STATEMENTS)
		_ = c.SetCapability(mysql.CLIENT_MULTI_RESULTS)
		c.UnsetCapability(mysql.CLIENT_QUERY_ATTRIBUTES)
		return c.SetCollation("utf8mb4_general_ci")
	})...)
	if err == nil {
		t.Cleanup(func() { c.Close() })
	}
	return c, err
}

func connect(t *testing.T, address string, options ...client.Option) *client.Conn {
	t.Helper()
	return connectFrom(t, nil, address, options...)
}

func connectFrom(t *testing.T, from net.Addr, address string, options ...client.Option) *client.Conn {
	t.Helper()
	c, err := logInFrom(t, from, address, "u", password, options...)
	must(t, err)
	return c
}

// show returns the values of a result, or its error.
func show(result *mysql.Result, err error) string {
	if err != nil {
		return err.Error()
	}
	var values []string
	if result.HasResultset() {
		for _, row := range result.Values {
			for _, value := range row {
				values = append(values, strings.Trim(value.String(), "'"))
			}
		}
	}
	return strings.Join(values, " ")
}

func run(c *client.Conn, sql string) string {
	var all []string
	if _, err := c.ExecuteMultiple(sql, func(r *mysql.Result, err error) { all = append(all, show(r, err)) }); err != nil {
		return err.Error()
	}
	return strings.TrimSpace(strings.Join(all, " "))
}

func expect(t *testing.T, c *client.Conn, sql, want string) {
	t.Helper()
	if got := run(c, sql); got != want {
		t.Fatalf("%s: got %q, want %q", sql, got, want)
	}
}

// inBackground runs a statement and delivers its result.
func inBackground(c *client.Conn, sql string) <-chan string {
	result := make(chan string, 1)
	go func() { result <- run(c, sql) }()
	return result
}

// awaitRunning waits until a server runs the statement.
func awaitRunning(t *testing.T, n *mysqltest.Node, sql string) {
	t.Helper()
	polltest.Eventually(t, timeout, sql+" runs", func() bool {
		return n.Value("SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE INFO = ?", sql) == "1"
	})
}

func (r *router) awaitWaiting(t *testing.T, sessions int) {
	t.Helper()
	polltest.Eventually(t, timeout, "sessions wait", func() bool { return r.Stats().Waiting == sessions })
}

// send writes a command that the client library has no method for.
func send(t *testing.T, c *client.Conn, command ...byte) {
	t.Helper()
	c.ResetSequence()
	must(t, c.WritePacket(append(make([]byte, 4), command...)))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func contains(t *testing.T, got any, want string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(got), want) {
		t.Fatalf("got %q, want %q in it", fmt.Sprint(got), want)
	}
}

func equal[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: got %#v, want %#v", what, got, want)
	}
}
