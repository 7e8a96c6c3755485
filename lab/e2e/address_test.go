package e2e

import (
	"bufio"
	"context"
	"database/sql"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"ha/internal/coded"
	"ha/internal/polltest"
	"ha/lab/hosts"
	"ha/mysqlctl/mysqltest"
)

// routed is an address outside every subnet. The hosts can change the router's route to it, and
// the clients run on the router.
const routed = "10.99.0.1"

const routerAPI = "10.77.0.254:7000"

// router serves the hosts' requests to query or change the route.
type router struct {
	l    *lan
	mu   sync.Mutex
	to   string // "" none
	deny bool
	only string // the only host that it serves; "" for all
}

func newRouter(l *lan) *router {
	l.Helper()
	r := &router{l: l}
	listener, err := net.Listen("tcp", routerAPI)
	l.must(err)
	var conns sync.WaitGroup
	conns.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			conns.Go(func() { r.serve(conn) })
		}
	})
	l.Cleanup(func() { _ = listener.Close(); conns.Wait() })
	return r
}

func (r *router) serve(conn net.Conn) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(5 * time.Second))
	line, err := bufio.NewReader(conn).ReadString('\n')
	if err != nil {
		return
	}
	from, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	_, _ = fmt.Fprintln(conn, r.answer(strings.TrimSpace(line), from))
}

func (r *router) answer(order, from string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var err error
	switch {
	case r.deny, r.only != "" && r.only != from:
		return "you may not"
	case order == "take":
		err = r.lead(from)
	case order == "leave" && r.to == from:
		if err = r.l.client.Do(func() error { return netlink.RouteDel(route(r.to)) }); err == nil {
			r.to = ""
		}
	case order == "where":
		return r.to
	}
	if err != nil {
		return err.Error()
	}
	return "ok"
}

// lead changes the route. The caller holds r.mu.
func (r *router) lead(to string) error {
	err := r.l.client.Do(func() error { return netlink.RouteReplace(route(to)) })
	if err == nil {
		r.to = to
	}
	return err
}

func route(to string) *netlink.Route {
	return &netlink.Route{Dst: &net.IPNet{IP: net.ParseIP(routed), Mask: net.CIDRMask(32, 32)}, Gw: net.ParseIP(to)}
}

func (r *router) leadsTo(name string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.to == r.l.hosts[name].Addr
}

// asks returns a command that sends order to the router and expects answer.
func asks(order, answer string) string {
	return fmt.Sprintf(`["bash", "-c", '''exec 3<>/dev/tcp/%s && echo %s >&3 && read -r r <&3 && echo "the router says: $r" && [ "$r" = %s ]''']`,
		strings.Replace(routerAPI, ":", "/", 1), order, answer)
}

// client runs statements through an address as fast as it can.
type client struct {
	addr string
	stop func()
	mu   sync.Mutex
	at   []time.Time // when each was done
	from int
}

const (
	writes = "INSERT INTO t.rows VALUES (?) ON DUPLICATE KEY UPDATE n = n"
	reads  = "SELECT n FROM t.rows WHERE n = ?"
)

// writes starts writing rows, numbered from from.
func (l *lan) writes(addr string, from int) *client { return l.does(writes, addr+":3306", from) }

// does starts running a statement with increasing numbers.
func (l *lan) does(statement, addr string, from int) *client {
	c := &client{addr: addr, from: from}
	ctx, cancel := context.WithCancel(context.Background())
	var done sync.WaitGroup
	done.Go(func() {
		var db *sql.DB
		defer func() {
			if db != nil {
				_ = db.Close()
			}
		}()
		for row := from; ctx.Err() == nil; {
			if db == nil {
				db, _ = sql.Open("mysql", "app:app@lan("+addr+")/?timeout=200ms&readTimeout=500ms")
				db.SetMaxOpenConns(1)
			}
			one, end := context.WithTimeout(ctx, 500*time.Millisecond)
			_, err := db.ExecContext(one, statement, row)
			end()
			if err != nil { // reconnect to find the primary
				_ = db.Close()
				db = nil
				time.Sleep(5 * time.Millisecond)
				continue
			}
			c.mu.Lock()
			c.at = append(c.at, time.Now())
			c.mu.Unlock()
			row++
			time.Sleep(5 * time.Millisecond)
		}
	})
	c.stop = sync.OnceFunc(func() { cancel(); done.Wait() })
	l.Cleanup(c.stop)
	return c
}

func (c *client) count() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.at)
}

// waited returns the longest gap between rows after since.
func (c *client) waited(since time.Time) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	var longest time.Duration
	last := since
	for _, at := range c.at {
		if at.After(since) {
			longest, last = max(longest, at.Sub(last)), at
		}
	}
	return longest
}

// ask runs an ha command as a remote client that may use any agent.
func (l *lan) ask(args ...string) (string, int) {
	l.Helper()
	cmd := exec.Command(l.ha, append(args, "--config", l.clientConfig())...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		l.Fatal(err)
	}
	return string(out), cmd.ProcessState.ExitCode()
}

// killMysqld kills a host's mysqld but not its agent.
func (l *lan) killMysqld(name string) {
	l.Helper()
	text, err := os.ReadFile(filepath.Join(l.hosts[name].dir, "mysqld.pid"))
	l.must(err)
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	l.must(err)
	l.must(unix.Kill(pid, unix.SIGKILL))
}

// cable plugs a host in or out.
func (l *lan) cable(name string, in bool) {
	l.Helper()
	l.must(l.net.SetCarrier(hosts.Cable(name), in))
}

// primary returns the primary according to `ha status`.
func (l *lan) primary() string {
	out, _ := l.ask("status")
	_, after, _ := strings.Cut(out, "primary ")
	name, _, _ := strings.Cut(after, " ")
	return strings.TrimSpace(name)
}

// global reads a variable of a host's server.
func (l *lan) global(name, variable string) (value string) {
	db, err := sql.Open(mysqltest.Driver, "root@unix("+filepath.Join(l.hosts[name].dir, "mysqld.sock")+")/")
	if err != nil {
		return err.Error()
	}
	defer db.Close()
	if err := db.QueryRow("SELECT @@global." + variable).Scan(&value); err != nil {
		return err.Error()
	}
	return value
}

// Clients reach the primary through a route that a command changes, however the old primary fails.
// A virtual IP serves as the baseline.
func TestRoutedAddress(t *testing.T) {
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("NOT TESTED: the commands of this test need bash")
	}
	l := newLAN(t, "n1", "n2", "n3")
	r := newRouter(l)
	more := "[mysql.primary_variables]\nmax_connections = 333\nno_such_variable = 1\n[mysql.replica_variables]\nmax_connections = 222\n" +
		"[[vip]]\naddress = \"" + lanVIP + "\"\n" +
		"[[address]]\nname = \"" + routed + "\"\ncheck_every = \"1s\"\n" +
		"command = " + asks("take", "ok") + "\nrelease = " + asks("leave", "ok") + "\ncheck = " + asks("where", "$HA_MYSQL_HOST") + "\n"
	for _, name := range []string{"n1", "n2", "n3"} {
		l.must(l.hosts[name].AddAddress("lo", routed+"/32"))
		l.start(name, data(more))
	}
	healthy := func() {
		t.Helper()
		// The only issue is the unknown variable.
		polltest.Eventually(t, 3*time.Minute, "healthy", func() bool {
			out, code := l.ask("status")
			return code == coded.ExitOK && strings.Count(out, "HA-VARIABLE") == 1 && strings.Count(out, " running ") == 3 && !strings.Contains(out, "HA-ADDRESS")
		})
	}
	healthy()
	polltest.Eventually(t, 5*time.Second, "the route leads to n1", func() bool { return r.leadsTo("n1") })
	l.prepare()
	byRoute, byVIP := l.writes(routed, 0), l.writes(lanVIP, 1_000_000)
	more100 := func() {
		t.Helper()
		n, v := byRoute.count(), byVIP.count()
		polltest.Eventually(t, 30*time.Second, "100 more rows by each way", func() bool { return byRoute.count() > n+100 && byVIP.count() > v+100 })
	}
	more100()

	for _, c := range []struct {
		what string
		do   func(primary string)
		back func(was string)
	}{
		{"its mysqld is killed", func(p string) { l.killMysqld(p) }, nil},
		{"a switchover", func(string) {
			if out, code := l.ask("switchover"); code != coded.ExitOK {
				t.Fatalf("switchover: %s", out)
			}
		}, nil},
		{"its cable is pulled", func(p string) { l.cable(p, false) }, func(p string) { l.cable(p, true) }},
	} {
		before := l.primary()
		began := time.Now()
		c.do(before)
		more100() // do nothing else meanwhile, which would distort the timing
		now := l.primary()
		if now == before || l.hosts[now] == nil || !r.leadsTo(now) {
			t.Fatalf("%s: %s is the primary after %s, and the route leads to %s", c.what, now, before, r.to)
		}
		t.Logf("%s: clients waited %s by the route, %s by the virtual IP", c.what,
			byRoute.waited(began).Round(time.Millisecond), byVIP.waited(began).Round(time.Millisecond))
		if c.back != nil {
			c.back(before)
		}
		healthy()
		polltest.Eventually(t, 15*time.Second, "the variables are those of the roles", func() bool {
			return l.global(now, "max_connections") == "333" && l.global(before, "max_connections") == "222"
		})
	}

	// The primary restores a route that was changed externally.
	now := l.primary()
	r.mu.Lock()
	l.must(r.lead("10.77.0.99"))
	r.mu.Unlock()
	polltest.Eventually(t, 10*time.Second, "mended", func() bool { return r.leadsTo(now) })
	more100()

	// If the router refuses, the primary still becomes writable, reports the problem and retries.
	r.mu.Lock()
	r.deny = true
	r.mu.Unlock()
	if out, code := l.ask("switchover"); code != coded.ExitOK {
		t.Fatalf("switchover: %s", out)
	}
	polltest.Eventually(t, 30*time.Second, "an issue", func() bool {
		out, _ := l.ask("status")
		return strings.Contains(out, "HA-ADDRESS-NOT-MOVED") && strings.Contains(out, "the router says: you may not")
	})
	r.mu.Lock()
	r.deny = false
	r.mu.Unlock()
	polltest.Eventually(t, 60*time.Second, "the route leads to the new primary", func() bool { return r.leadsTo(l.primary()) })
	more100()
	healthy()

	l.hasRows(byRoute, byVIP)
}

// hasRows stops the writers and checks their rows.
func (l *lan) hasRows(clients ...*client) {
	l.Helper()
	db, err := sql.Open(mysqltest.Driver, "root@unix("+filepath.Join(l.hosts[l.primary()].dir, "mysqld.sock")+")/")
	l.must(err)
	defer db.Close()
	for _, c := range clients {
		c.stop()
		var rows int
		l.must(db.QueryRow("SELECT COUNT(*) FROM t.rows WHERE n >= ? AND n < ?", c.from, c.from+c.count()).Scan(&rows))
		if rows != c.count() {
			l.Errorf("by %s: %d rows were acknowledged, %d are there", c.addr, c.count(), rows)
		}
	}
}
