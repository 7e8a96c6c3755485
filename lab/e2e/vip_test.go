package e2e

import (
	"context"
	"database/sql"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	"golang.org/x/sys/unix"

	"ha/internal/coded"
	"ha/internal/polltest"
	"ha/lab/hosts"
	"ha/lab/hosts/hoststest"
	"ha/lab/mycnf"
	"ha/lab/stage"
	"ha/mysqlctl/mysqltest"
)

// The virtual IP of a whole cluster: hosts are network namespaces on one bridge, the
// agents and servers in them are real ones.

const (
	lanVIP    = "10.77.0.100"
	lanReader = "10.77.0.101"
	// vipLease is the default lease plus the kernel's allowed delay.
	vipLease = 5*time.Second + 1500*time.Millisecond
)

// lan is a network of hosts that share this machine's files. The test's goroutine and the clients run on client.
type lan struct {
	*testing.T
	net    *hosts.Network
	client *hosts.Endpoint
	dir    string
	ha     string
	hosts  map[string]*lanHost
}

type lanHost struct {
	*hosts.Endpoint
	dir   string
	agent *exec.Cmd
}

func newLAN(t *testing.T, names ...string) *lan {
	t.Helper()
	mysqltest.Mysqld(t)
	l := &lan{T: t, net: hoststest.NewNetwork(t), dir: t.TempDir(), hosts: make(map[string]*lanHost)}
	l.ha = filepath.Join(l.dir, "ha")
	l.must(stage.Build(t.Context(), l.ha, "ha"))
	l.must(os.WriteFile(filepath.Join(l.dir, "secret"), []byte("not so secret, in a test\n"), 0o600))
	l.client = hoststest.Connect(t, l.net, "client", "10.77.0.254")
	l.must(l.client.Attach())
	mysql.RegisterDialContext("lan", l.dial)
	t.Cleanup(func() { mysql.DeregisterDialContext("lan") })
	for i, name := range names {
		l.addHost(name, i+1)
	}
	l.must(os.WriteFile(l.clientConfig(), []byte("secret_file = \"secret\"\njoin = [\"10.77.0.1\", \"10.77.0.2\", \"10.77.0.3\"]\n"), 0o600))
	l.watch()
	return l
}

// clientConfig returns the configuration file of a remote client that may use any agent.
func (l *lan) clientConfig() string { return filepath.Join(l.dir, "client.toml") }

func (l *lan) must(err error) {
	l.Helper()
	if err != nil {
		l.Fatal(err)
	}
}

func (l *lan) addHost(name string, i int) {
	l.Helper()
	h := &lanHost{Endpoint: hoststest.Connect(l.T, l.net, name, fmt.Sprint("10.77.0.", i)), dir: filepath.Join(l.dir, name)}
	l.must(os.MkdirAll(h.dir, 0o700))
	l.hosts[name] = h
	l.Cleanup(func() { l.end(h) })
}

// start starts a host's agent, with more appended to its configuration.
func (l *lan) start(name, more string) {
	l.Helper()
	h := l.hosts[name]
	join := ""
	if name != "n1" && name != "alone" {
		join = `join = ["10.77.0.1", "10.77.0.2"]`
	}
	config := filepath.Join(h.dir, "ha.toml")
	l.must(os.WriteFile(config, fmt.Appendf(nil, "name = %q\nlisten = %q\n%s\nsecret_file = \"../secret\"\ndata_dir = \"agent\"\nruntime_dir = \"agent\"\n%s",
		name, h.Addr, join, more), 0o600))
	l.must(os.WriteFile(filepath.Join(h.dir, "my.cnf"), []byte(mycnf.Text), 0o600))
	log, err := os.OpenFile(filepath.Join(h.dir, "agent.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	l.must(err)
	defer log.Close()
	h.agent = exec.Command(l.ha, "agent", "--config", config)
	h.agent.Stdout, h.agent.Stderr = log, log
	l.must(h.Do(h.agent.Start))
}

// end kills a host's agent and mysqld.
func (l *lan) end(h *lanHost) {
	if h.agent != nil && h.agent.Process != nil {
		_ = h.agent.Process.Kill()
		_ = h.agent.Wait()
	}
	polltest.Eventually(l.T, 10*time.Second, "mysqld of "+h.Name+" is gone", func() bool {
		left := h.servers()
		for _, pid := range left {
			_ = unix.Kill(pid, unix.SIGKILL)
		}
		return len(left) == 0
	})
	if l.Failed() {
		text, _ := os.ReadFile(filepath.Join(h.dir, "agent.log"))
		l.Logf("agent of %s:\n%s", h.Name, text[max(0, len(text)-5000):])
	}
}

// servers are the mysqlds on the host's data. One that is just starting has no pid file yet.
func (h *lanHost) servers() []int { return processesWith("--datadir=" + h.dir + "/") }

// processesWith returns the processes whose command line contains a text.
func processesWith(text string) (pids []int) {
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, file := range files {
		line, err := os.ReadFile(file)
		if err != nil || !strings.Contains(string(line), text) {
			continue
		}
		if pid, err := strconv.Atoi(filepath.Base(filepath.Dir(file))); err == nil {
			pids = append(pids, pid)
		}
	}
	return pids
}

// data is the configuration of a host with a mysqld.
func data(vips string) string {
	return "[mysql]\nmysqld = \"" + os.Getenv("HA_MYSQLD") + "\"\ndata_dir = \"data\"\ndefaults_file = \"my.cnf\"\n" +
		"options = [\"--innodb-buffer-pool-size=32M\", \"--loose-innodb-redo-log-capacity=16M\"]\n" + vips
}

const bothVIPs = "[[vip]]\naddress = \"" + lanVIP + "\"\n[[vip]]\naddress = \"" + lanReader + "\"\ninterface = \"eth0\"\nrole = \"reader\"\n"

// has reports whether a host has an address.
func (l *lan) has(name, addr string) bool {
	l.Helper()
	list, err := l.hosts[name].Addresses()
	l.must(err)
	return slices.Contains(list, addr)
}

// cli runs a command of ha on this network.
func (l *lan) cli(args ...string) (string, int) {
	l.Helper()
	cmd := exec.Command(l.ha, append(args, "--config", filepath.Join(l.hosts["n1"].dir, "ha.toml"))...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		l.Fatal(err)
	}
	return string(out), cmd.ProcessState.ExitCode()
}

// dial connects from this network, whatever thread the caller is on.
func (l *lan) dial(ctx context.Context, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return l.client.Dial(ctx, addr)
}

// insert writes a row through the virtual IP, on a new connection.
func (l *lan) insert(row int) error {
	db, err := sql.Open("mysql", "app:app@lan("+lanVIP+":3306)/?timeout=1s&readTimeout=2s")
	if err != nil {
		return err
	}
	defer db.Close()
	ctx, cancel := context.WithTimeout(l.Context(), 2*time.Second)
	defer cancel()
	_, err = db.ExecContext(ctx, "INSERT INTO t.rows VALUES (?)", row)
	return err
}

//ha:run mysql=ci mariadb=long alone
func TestVirtualIP(t *testing.T) {
	l := newLAN(t, "n1", "n2", "w", "alone")

	l.start("n1", data("[[vip]]\naddress = \""+lanVIP+"\"\ninterface = \"eth7\"\n"))
	if err := l.hosts["n1"].agent.Wait(); err == nil || l.hosts["n1"].agent.ProcessState.ExitCode() != coded.ExitFailed {
		t.Errorf("an agent without the interface: %v", err)
	}
	if log, _ := os.ReadFile(filepath.Join(l.hosts["n1"].dir, "agent.log")); !strings.Contains(string(log), "HA-VIP-INTERFACE") {
		t.Errorf("it says %s", log)
	}

	// One hook prints its environment. The other hangs, which must block nothing.
	hooks := "[hooks]\non_promote = \"echo $HA_EVENT $HA_NODE $HA_ROLE $HA_EPOCH $HA_VIP\"\non_demote = [\"sleep\", \"100\"]\ntimeout = \"3s\"\n"
	l.start("n1", data(bothVIPs+hooks))
	l.start("n2", data(bothVIPs+hooks))
	l.start("w", "witness = true\n")
	polltest.Eventually(t, 2*time.Minute, "healthy", func() bool { _, code := l.cli("status"); return code == coded.ExitOK })
	polltest.Eventually(t, 5*time.Second, "the virtual IPs are where they belong", func() bool {
		return l.has("n1", lanVIP) && !l.has("n2", lanVIP) && l.has("n2", lanReader) && !l.has("n1", lanReader)
	})
	l.prepare()
	if err := l.insert(1); err != nil {
		t.Fatal("through the virtual IP:", err)
	}
	if out, _ := l.cli("status"); !strings.Contains(out, lanVIP+"  primary  n1") || !strings.Contains(out, lanReader+"  reader   n2") {
		t.Errorf("status:\n%s", out)
	}

	// A new host without a join list does not bootstrap a second cluster on the same addresses.
	l.start("alone", data(bothVIPs))
	if err := l.hosts["alone"].agent.Wait(); err == nil || l.hosts["alone"].agent.ProcessState.ExitCode() != coded.ExitRefused {
		t.Errorf("a second founder: %v", err)
	}
	if log, _ := os.ReadFile(filepath.Join(l.hosts["alone"].dir, "agent.log")); !strings.Contains(string(log), "HA-VIP-ANSWERS") || !l.has("n1", lanVIP) {
		t.Errorf("n1 has the virtual IP: %v; the second founder says %s", l.has("n1", lanVIP), log)
	}

	// An agent that is back within its lease changes nothing.
	l.must(l.hosts["n1"].agent.Process.Kill())
	_ = l.hosts["n1"].agent.Wait()
	l.start("n1", data(bothVIPs+hooks))
	for began := time.Now(); time.Since(began) < 6*time.Second; {
		if !l.has("n1", lanVIP) {
			t.Fatal("the virtual IP left a primary whose agent was started again")
		}
	}

	// Planned: the address goes with the primary.
	began := time.Now()
	if out, code := l.cli("switchover", "--to", "n2"); code != coded.ExitOK {
		t.Fatalf("switchover: %s", out)
	}
	polltest.Eventually(t, 2*time.Second, "moved", func() bool { return l.has("n2", lanVIP) && !l.has("n1", lanVIP) })
	polltest.Eventually(t, 5*time.Second, "writes through it", func() bool { return l.insert(2) == nil })
	t.Logf("written through the virtual IP %s after a switchover was asked for", time.Since(began).Round(time.Millisecond))
	polltest.Eventually(t, 10*time.Second, "the readers' goes to the replica", func() bool { return l.has("n1", lanReader) && !l.has("n2", lanReader) })

	// The agent stays down: the address expires and moves to the next primary.
	polltest.Eventually(t, time.Minute, "healthy", func() bool { _, code := l.cli("status"); return code == coded.ExitOK })
	l.must(l.hosts["n2"].agent.Process.Kill())
	took := polltest.Eventually(t, vipLease, "gone from n2", func() bool { return !l.has("n2", lanVIP) })
	t.Logf("gone from n2 %s after its agent was killed", took.Round(time.Millisecond))
	took = polltest.Eventually(t, 20*time.Second, "writes through n1", func() bool { return l.has("n1", lanVIP) && l.insert(3) == nil })
	t.Logf("written through it %s later", took.Round(time.Millisecond))
	var out string
	defer func() {
		if t.Failed() {
			t.Logf("events:\n%s", out)
		}
	}()
	polltest.Eventually(t, 5*time.Second, "the events tell it all", func() bool {
		out, _ = l.cli("events", "--number", "100")
		return strings.Count(out, "virtual IP "+lanVIP+" (primary) is here, on eth0") == 3 &&
			strings.Count(out, ": promote n1 primary 1 "+lanVIP) == 1 && strings.Count(out, ": promote n2 primary 2 "+lanVIP) == 1 &&
			strings.Count(out, ": promote n1 primary 3 "+lanVIP) == 1 &&
			strings.Count(out, "n1: on_demote for epoch 1 failed after 3") == 1
	})
}

// prepare makes a table, and an account that may connect from elsewhere.
func (l *lan) prepare() {
	l.Helper()
	db, err := sql.Open(mysqltest.Driver, "root@unix("+filepath.Join(l.hosts["n1"].dir, "mysqld.sock")+")/")
	l.must(err)
	defer db.Close()
	for _, stmt := range []string{"CREATE DATABASE t", "CREATE TABLE t.rows (n INT PRIMARY KEY)",
		"CREATE USER app@'%' IDENTIFIED WITH caching_sha2_password BY 'app'", "GRANT ALL ON t.* TO app@'%'"} {
		_, err := db.Exec(stmt)
		l.must(err)
	}
}
