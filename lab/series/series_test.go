// Package series_test runs ha on the older MySQL series that `make deps-mysql` has installed, and
// upgrades a cluster from one series to the next. Start with series_test.go.
package series_test

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/internal/polltest"
	"ha/lab/load"
	"ha/lab/mycnf"
	"ha/lab/stage"
	"ha/lab/truth"
	"ha/mysqlctl/mysqltest"
)

var (
	binary string
	all    = flag.Bool("all", false, "upgrade a cluster as well")
)

func TestMain(m *testing.M) {
	os.Exit(func() int {
		dir, err := os.MkdirTemp("", "ha-series-")
		if err != nil {
			panic(err)
		}
		defer os.RemoveAll(dir)
		binary = filepath.Join(dir, "ha")
		return m.Run()
	}())
}

// mysqld finds the server of a series that `make deps-mysql` has got.
func mysqld(t *testing.T, series string) string {
	t.Helper()
	if testing.Short() {
		t.Skip("real servers are not for -short")
	}
	deps := os.Getenv("HA_DEPS_DIR")
	if deps == "" {
		deps = "../../.deps"
	}
	path, err := filepath.Abs(filepath.Join(deps, "mysql-"+series, "bin", "mysqld"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(path); err != nil {
		t.Skipf("NOT TESTED: MySQL %s: make deps-mysql MYSQL=%[1]s gets it", series)
	}
	return path
}

// cluster is a sandbox with a writer.
type cluster struct {
	*testing.T
	*sandbox.Sandbox
	servers []load.Server
	load    *load.Load
	epoch   uint64 // when the load began
}

func up(t *testing.T, mysqld, base string, o sandbox.Options) *cluster {
	t.Helper()
	if _, err := os.Stat(binary); err != nil {
		if err := stage.Build(t.Context(), binary, "ha"); err != nil {
			t.Fatal(err)
		}
	}
	dir, err := os.MkdirTemp("", "has") // short: sockets are below it
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	t.Setenv("XDG_STATE_HOME", dir)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	o.Dir, o.Base, o.Binary, o.Mysqld = filepath.Join(dir, "s"), base, binary, mysqld
	if o.DefaultsFile, err = mycnf.Write(dir, ""); err != nil {
		t.Fatal(err)
	}
	s, st, err := sandbox.Up(ctx, o)
	c := &cluster{T: t, Sandbox: s, epoch: st.Epoch}
	if s != nil {
		t.Cleanup(c.down)
	}
	if err != nil {
		t.Fatal(err)
	}
	truth.During(t, &stage.Stage{Sandbox: s})
	var servers []load.Server
	for _, n := range s.Nodes {
		if !n.Witness {
			dsn, err := s.DSN(n.Name)
			if err != nil {
				t.Fatal(err)
			}
			servers = append(servers, load.Server{Name: n.Name, DSN: dsn})
		}
	}
	c.servers = servers
	if err := load.CreateTable(t.Context(), servers); err != nil {
		t.Fatal(err)
	}
	if c.load, err = load.Start(context.WithoutCancel(t.Context()), servers, 4*time.Millisecond); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.load.Stop() })
	polltest.Eventually(t, 30*time.Second, "rows are acknowledged", func() bool { return c.load.Count() >= 100 })
	return c
}

func (c *cluster) down() {
	if err := stage.CheckSandboxKills(c.Sandbox); err != nil {
		c.Error(err)
	}
	if c.Failed() {
		for _, n := range c.Nodes {
			for _, file := range []string{c.AgentLog(n.Name), filepath.Join(c.NodeDir(n.Name), "mysqld.log")} {
				text, _ := os.ReadFile(file)
				c.Logf("%s:\n%s", file, text[max(0, len(text)-5000):])
			}
		}
	}
	for _, n := range c.Nodes { // a clean end takes seconds
		if _, err := c.Kill(n.Name, sandbox.KillHost); err != nil {
			c.Error(err)
		}
	}
	if err := c.Down(context.Background(), true, nil); err != nil {
		c.Errorf("sandbox down: %v", err)
	}
}

// ha runs a command that must exit with want, and returns its output.
func (c *cluster) ha(want int, args ...string) string {
	c.Helper()
	ctx, cancel := context.WithTimeout(c.Context(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, binary, append(args, "--config", c.ClientConfig())...)
	out, _ := cmd.CombinedOutput()
	if got := cmd.ProcessState.ExitCode(); got != want {
		c.Fatalf("ha %v: exit code %d, want %d\n%s", args, got, want, out)
	}
	return string(out)
}

func (c *cluster) healthy() api.Status {
	c.Helper()
	ctx, cancel := context.WithTimeout(c.Context(), 90*time.Second)
	defer cancel()
	st, err := c.AwaitHealthy(ctx, nil)
	if err != nil {
		c.Fatal(err)
	}
	return st
}

// catchUp holds the writers back until every server has applied their rows. A switchover to a
// replica with a backlog of more than a second is given up.
func (c *cluster) catchUp() {
	c.Helper()
	c.healthy()
	c.load.Pause()
	defer c.load.Resume()
	if err := load.AwaitCaughtUp(mysqltest.Ctx(c, time.Minute), c.servers, c.load); err != nil {
		c.Fatal(err)
	}
}

// check looks for every acknowledged row on every server.
func (c *cluster) check() {
	c.Helper()
	acks := c.load.Stop()
	st := c.healthy()
	v, err := load.Check(c.Context(), c.servers, acks, int(st.Epoch-c.epoch), time.Minute)
	if err != nil {
		c.Fatal(err)
	}
	if !v.OK() || len(acks) == 0 {
		c.Errorf("rows were lost, or two servers acknowledged: %s", v)
	}
	c.Log(v)
}

// A failover, a rebuild, a switchover and a backup on each series, under load.
//
//ha:run mysql=long
func TestSeries(t *testing.T) {
	for i, series := range []string{"8.0", "8.4"} {
		t.Run(series, func(t *testing.T) {
			c := up(t, mysqld(t, series), fmt.Sprintf("127.0.%d.0", 70+i), sandbox.Options{Nodes: 3})
			old, at := c.healthy().Primary, time.Now()
			if _, err := c.Kill(old, sandbox.KillMysqld); err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			first, err := c.load.AwaitOther(ctx, old, at)
			if err != nil {
				t.Fatal(err)
			}
			t.Logf("%s took over after %v", first.Server, first.At.Sub(at).Round(time.Millisecond))
			c.healthy()
			c.ha(coded.ExitOK, "rebuild", "--node", old, "--from", "best", "--wait", "50s")
			c.catchUp()
			c.ha(coded.ExitOK, "switchover", "--to", old)
			if now := c.healthy().Primary; now != old {
				t.Errorf("the primary is %s after a switchover to %s", now, old)
			}
			c.backUpAndRestore(mysqld(t, series))
			c.check()
		})
	}
}

// backUpAndRestore takes a backup, restores it, and looks for the rows that were acknowledged before.
func (c *cluster) backUpAndRestore(mysqld string) {
	c.Helper()
	dir, acked := c.TempDir(), c.load.Count()
	c.ha(coded.ExitOK, "backup", "--from", c.healthy().Primary, "--to", filepath.Join(dir, "backups"))
	manifests, err := filepath.Glob(filepath.Join(dir, "backups", "*", "manifest.json"))
	if err != nil || len(manifests) != 1 {
		c.Fatalf("backups: %v, %v", manifests, err)
	}
	c.Setenv("HA_MYSQLD", mysqld)
	config := mysqltest.Config(c, dir)
	restore := exec.CommandContext(c.Context(), binary, "restore", filepath.Dir(manifests[0]), "--listen", "127.0.0.1",
		"--mysqld", mysqld, "--mysql-data-dir", config.DataDir, "--data-dir", filepath.Join(dir, "agent"))
	if out, err := restore.CombinedOutput(); err != nil {
		c.Fatalf("ha restore: %v\n%s", err, out)
	}
	restored := mysqltest.Wrap(c, config)
	if err := restored.Start(mysqltest.Ctx(c, time.Minute)); err != nil {
		c.Fatal(err)
	}
	if restored.Value("SELECT COUNT(*) >= ? FROM app.load_rows", acked) != "1" {
		c.Errorf("the restored backup lacks some of the %d rows that were acknowledged before it", acked)
	}
}

// upgrade gives a node the mysqld of another series, as an upgrade of its package does.
func (c *cluster) upgrade(node, from, to string) {
	c.Helper()
	c.ha(coded.ExitOK, "mysqld", "stop", node)
	file := filepath.Join(c.NodeDir(node), "ha.toml")
	text, err := os.ReadFile(file)
	if err != nil || !strings.Contains(string(text), from) {
		c.Fatalf("%s does not name %s: %v", file, from, err)
	}
	if err := os.WriteFile(file, []byte(strings.ReplaceAll(string(text), from, to)), 0o600); err != nil {
		c.Fatal(err)
	}
	if _, err := c.Kill(node, sandbox.KillAgent); err != nil {
		c.Fatal(err)
	}
	// The restarted agent keeps mysqld stopped until `ha mysqld start`.
	c.again(node)
	c.ha(coded.ExitOK, "mysqld", "start", node)
}

func (c *cluster) again(node string) {
	c.Helper()
	ctx, cancel := context.WithTimeout(c.Context(), 10*time.Second)
	defer cancel()
	_, _ = c.Start(ctx, node) // waits for its mysqld as well, which stays down
}

// mixed returns the status's message about a MySQL upgrade.
func (c *cluster) mixed() string {
	c.Helper()
	st := c.healthy()
	i := slices.IndexFunc(st.Issues, func(i api.Issue) bool { return i.Code == "HA-MIXED-MYSQL" })
	if i < 0 {
		return ""
	}
	return st.Issues[i].Text + "; next: " + st.Issues[i].Next
}

// A cluster is upgraded from one series to the next under load: the replicas first, then the
// role moves, then the former primary. No server is promoted that an older one would have to
// follow.
//
//ha:run mysql=release suite=upgrade-mysql alone -all
func TestUpgradeMySQL(t *testing.T) {
	if !*all {
		t.Skip("it takes minutes: make suite NAME=upgrade-mysql plays it")
	}
	from, to := mysqld(t, "8.0"), mysqld(t, "8.4")
	c := up(t, from, "127.0.72.0", sandbox.Options{Nodes: 3})
	st := c.healthy()
	var replicas []string
	for _, n := range st.Nodes {
		if n.Name != st.Primary {
			replicas = append(replicas, n.Name)
		}
	}
	want := func(said string, words ...string) {
		t.Helper()
		t.Log(said)
		for _, w := range words {
			if !strings.Contains(said, w) {
				t.Errorf("%q does not say %q", said, w)
			}
		}
	}
	if said := c.mixed(); said != "" {
		t.Errorf("with one series: %s", said)
	}
	c.upgrade(replicas[0], from, to)
	want(c.mixed(), "on "+replicas[0], "next: upgrade "+replicas[1]+", one at a time; upgrade "+st.Primary+" last")
	want(c.ha(coded.ExitRefused, "switchover", "--to", replicas[0]), "HA-NEWER")
	c.upgrade(replicas[1], from, to)
	want(c.mixed(), "next: ha switchover, then upgrade "+st.Primary)
	c.ha(coded.ExitOK, "switchover", "--to", replicas[0])
	want(c.mixed(), "next: upgrade "+st.Primary+" now")
	c.upgrade(st.Primary, from, to)
	if said := c.mixed(); said != "" {
		t.Errorf("with one series again: %s", said)
	}
	c.check()
}
