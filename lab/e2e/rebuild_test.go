package e2e

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/lab/load"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/mysqltest"
	"ha/raftfsm"
)

// These tests rebuild real servers under load and inject faults during the rebuild.
// `make suite NAME=copies-all` (HA_COPIES=all) tries each fault at 10, 50 and 90 %.

const (
	// fillMB is the amount of filler data that a clone transfers at slowRate.
	fillMB   = 96
	slowRate = "12MiB"
)

type copies struct{ *e2e }

// newCopies returns a sandbox with filler data to clone.
func newCopies(t *testing.T, base string) copies {
	t.Helper()
	c := copies{newE2E(t, base)}
	c.fill(fillMB)
	return c
}

func (c copies) value(node, query string) string {
	c.Helper()
	var s sql.NullString
	ctx, cancel := context.WithTimeout(c.Context(), 30*time.Second)
	defer cancel()
	if err := c.rootRow(ctx, node, query).Scan(&s); err != nil {
		c.Fatalf("%s on %s: %v", query, node, err)
	}
	return s.String
}

// must runs an ha command that must exit with code.
func (c copies) must(code int, args ...string) string {
	c.Helper()
	got, said := c.try(args...)
	if got != code {
		c.Fatalf("ha %s: exit %d, want %d: %s", strings.Join(args, " "), got, code, said)
	}
	return said
}

// rebuild returns the status of a node's rebuild.
func (c copies) rebuild(node string) api.RebuildStatus {
	code, said := c.try("rebuild", "status", "--node", node, "-o", "json")
	var all api.Rebuilds
	if code != 0 || json.Unmarshal([]byte(said), &all) != nil || len(all.Rebuilds) == 0 {
		return api.RebuildStatus{Phase: "unknown: " + said}
	}
	return all.Rebuilds[0]
}

// copying waits until a rebuild has reached percent.
func (c copies) copying(node string, percent int64) api.RebuildStatus {
	c.Helper()
	var st api.RebuildStatus
	c.eventually(60*time.Second, fmt.Sprintf("%d %% copied", percent), func() (bool, string) {
		st = c.rebuild(node)
		if st.Done {
			c.Fatalf("it ended before: %+v", st)
		}
		return st.Phase == raftfsm.CopyRunning && st.Total > fillMB<<19 && st.Bytes*100 >= st.Total*percent, fmt.Sprintf("%+v", st)
	})
	return st
}

// ended waits for a rebuild to finish.
func (c copies) ended(node string) api.RebuildStatus {
	c.Helper()
	var st api.RebuildStatus
	c.eventually(150*time.Second, "the end of the rebuild of "+node, func() (bool, string) {
		st = c.rebuild(node)
		return st.Done, fmt.Sprintf("%+v", st)
	})
	return st
}

// replicas returns the replicas' names, with the coordinator last.
func (c copies) replicas(st api.Status) (names []string) {
	c.Helper()
	for _, n := range st.Nodes {
		if n.Role == "replica" {
			names = append(names, n.Name)
		}
	}
	slices.SortFunc(names, func(a, b string) int {
		if a == st.Coordinator {
			return 1
		}
		return strings.Compare(a, b)
	})
	return names
}

// awaitClean waits until the cluster is healthy, no lease, process or directory is left over, and
// the node's data matches the primary's.
func (c copies) awaitClean(node string) {
	c.Helper()
	st := c.healthy()
	if n, err := c.Stage.Status(c.Context()); err != nil || len(n.Issues) > 0 && n.Issues[0].Code == "HA-REBUILD" {
		c.Errorf("a rebuild goes on: %+v, %v", n.Issues, err)
	}
	data := filepath.Join(c.NodeDir(node), "data")
	c.eventually(40*time.Second, "nothing left beside "+data, func() (bool, string) {
		left, _ := filepath.Glob(data + ".*")
		return len(left) == 0, fmt.Sprint(left)
	})
	c.eventually(10*time.Second, "no process is left", func() (bool, string) {
		left := scratchServers(data)
		return left == "", left
	})
	var got string
	c.eventually(30*time.Second, "the same rows as the primary", func() (bool, string) {
		got = c.sum(node)
		return got == c.sum(st.Primary), got
	})
}

func (c copies) sum(node string) string {
	c.Helper()
	ctx, cancel := context.WithTimeout(c.Context(), 5*time.Minute)
	defer cancel()
	sum, err := load.FillSum(ctx, c.root(node))
	if err != nil {
		c.Fatalf("%s: %v", node, err)
	}
	return sum
}

// scratchServers lists the temporary servers still running next to data.
func scratchServers(data string) string {
	return strings.Join(slices.Collect(maps.Values(processes(data+".clone"))), "\n")
}

// processes returns the command lines that contain word, by PID.
func processes(word string) map[int]string {
	found := map[int]string{}
	lines, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, file := range lines {
		line, err := os.ReadFile(file)
		if pid, bad := strconv.Atoi(filepath.Base(filepath.Dir(file))); err == nil && bad == nil && strings.Contains(string(line), word) {
			found[pid] = strings.ReplaceAll(string(line), "\x00", " ")
		}
	}
	return found
}

// Rebuilds a healthy replica and one whose mysqld cannot start, and checks the refusals.
//
//ha:run mysql=long suite=copies-all
//ha:run mariadb=long
func TestCopy(t *testing.T) {
	c := newCopies(t, "127.0.110.0")
	st := c.healthy()
	node := c.replicas(st)[0]
	uuid := c.value(node, "SELECT @@server_uuid")

	said := c.must(coded.ExitRefused, "rebuild", "--node", st.Primary, "--from", "best")
	if !strings.Contains(said, "HA-IS-PRIMARY") {
		t.Errorf("said %s", said)
	}
	if said := c.must(0, "rebuild", "--node", node, "--from", "best", "--dry-run"); !strings.Contains(said, "Nothing was changed") || c.value(node, "SELECT @@server_uuid") != uuid {
		t.Errorf("said %s", said)
	}
	if !c.Flavor.Has(flavor.Clone) {
		if said := c.must(coded.ExitRefused, "rebuild", "--node", node, "--from", "best", "--engine", "clone"); !strings.Contains(said, "has no CLONE") {
			t.Errorf("said %s", said)
		}
	}
	at := time.Now()
	c.keepsPersisted(node, func() { said = c.must(0, "rebuild", "--node", node, "--from", "best", "--wait", "50s") })
	t.Logf("healthy: %s after %s", strings.TrimSpace(said), time.Since(at).Round(10*time.Millisecond))
	c.awaitClean(node)
	if c.value(node, "SELECT @@server_uuid") == uuid {
		t.Error("the copy has the server_uuid of the old data")
	}

	c.garble(node)
	at = time.Now()
	said = c.must(0, "rebuild", "--node", node, "--from", "best", "--wait", "50s")
	t.Logf("garbage: %s after %s", strings.TrimSpace(said), time.Since(at).Round(10*time.Millisecond))
	c.awaitClean(node)

	// A replica whose applier stopped on an error is rebuilt automatically.
	c.exec(st.Primary, "CREATE TABLE missed (id INT PRIMARY KEY)", "INSERT INTO missed VALUES (1)")
	c.eventually(30*time.Second, "the row at "+node, func() (bool, string) {
		return c.value(node, "SELECT COUNT(*) FROM information_schema.tables WHERE table_name = 'missed'") == "1" && c.value(node, "SELECT COUNT(*) FROM missed") == "1", ""
	})
	uuid = c.value(node, "SELECT @@server_uuid")
	c.must(0, "config", "set", "rebuild_broken=2s")
	c.writeOnReplica(node, "SET sql_log_bin = 0", "DELETE FROM missed")
	c.exec(st.Primary, "DELETE FROM missed")
	at = time.Now()
	c.eventually(60*time.Second, "other data at "+node, func() (bool, string) {
		got := "unreachable"
		_ = c.rootRow(c.Context(), node, "SELECT @@server_uuid").Scan(&got)
		return got != "unreachable" && got != uuid, got
	})
	c.healthy()
	c.issue("HA-OLD-DATA", "its replication had stopped", true)
	if err := os.RemoveAll(filepath.Join(c.NodeDir(node), "data.old")); err != nil {
		t.Fatal(err)
	}
	c.awaitClean(node)
	t.Logf("broken: copied again and well after %s", time.Since(at).Round(10*time.Millisecond))
	if said := c.must(0, "events"); !strings.Contains(said, "its applier has been stopped for 2s by this error: ") {
		t.Errorf("said %s", said)
	}

	// The last acker is needed, so its rebuild is refused.
	other := c.replicas(c.healthy())[1]
	c.kill(other, sandbox.KillHost)
	c.eventually(20*time.Second, "the other one has left", func() (bool, string) {
		set := c.status().AckSet
		return len(set) == 1, fmt.Sprint(set)
	})
	if said := c.must(coded.ExitRefused, "rebuild", "--node", node, "--from", st.Primary); !strings.Contains(said, "HA-NEEDED") {
		t.Errorf("said %s", said)
	}
	c.start(other)
	c.awaitClean(node)
	c.check()
}

// keepsPersisted runs a rebuild, and checks that it keeps the node's SET PERSIST values if the server has that statement.
func (c copies) keepsPersisted(node string, rebuild func()) {
	c.Helper()
	if !c.Flavor.Has(flavor.Persist) {
		rebuild()
		return
	}
	c.asRoot(node, "SET PERSIST max_connect_errors = 177")
	rebuild()
	if got := c.value(node, "SELECT @@max_connect_errors"); got != "177" {
		c.Errorf("a persisted 177 is %s after the rebuild", got)
	}
}

// engine returns the default engine of a rebuild.
func (e *e2e) engine() string {
	if e.Flavor.Has(flavor.Clone) {
		return string(raftfsm.EngineClone)
	}
	return string(raftfsm.EngineMariaDBBackup)
}

// systemFile returns the name of the data file that holds InnoDB's dictionary.
func systemFile(t *testing.T) string {
	t.Helper()
	if mysqltest.OnMariaDB(t) {
		return "ibdata1"
	}
	return "mysql.ibd"
}

// garble stops a node and corrupts its data.
func (c copies) garble(node string) {
	c.Helper()
	c.kill(node, sandbox.KillHost)
	for _, file := range []string{"ibdata1", systemFile(c.T)} {
		f, err := os.OpenFile(filepath.Join(c.NodeDir(node), "data", file), os.O_WRONLY, 0)
		if err == nil {
			_, err = f.WriteAt(make([]byte, 1<<20), 0)
			f.Close()
		}
		if err != nil {
			c.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(c.Context(), 5*time.Second)
	defer cancel()
	_, _ = c.Start(ctx, node) // its agent; mysqld does not come up
	c.eventually(30*time.Second, "its agent says that mysqld does not start", func() (bool, string) {
		for _, n := range c.status().Nodes {
			if n.Name == node {
				return n.Agent == "up" && n.Mysqld != raftfsm.MysqldRunning, fmt.Sprintf("%+v", n)
			}
		}
		return false, ""
	})
}

// copyFault is a fault injected during a rebuild.
type copyFault struct {
	name string
	do   func(c copies, recipient, donor string)
	ok   bool // the rebuild still succeeds
	fast int64
}

var copyFaults = []copyFault{
	{"canceled", func(c copies, to, _ string) { c.must(0, "rebuild", "cancel", "--node", to) }, false, 50},
	{"recipient's agent killed", func(c copies, to, _ string) { c.kill(to, sandbox.KillAgent); c.start(to) }, true, 90},
	{"recipient's mysqld killed", func(c copies, to, _ string) { c.kill(to, sandbox.KillMysqld) }, true, 0},
	{"donor's mysqld killed", func(c copies, _, from string) { c.kill(from, sandbox.KillMysqld) }, true, 50},
	{"donor's agent killed", func(c copies, _, from string) { c.kill(from, sandbox.KillAgent); c.start(from) }, true, 0},
	{"donor becomes primary", func(c copies, _, from string) { c.must(0, "switchover", "--to", from) }, true, 0},
	{"coordinator killed", func(c copies, _, _ string) {
		who := c.status().Coordinator
		c.kill(who, sandbox.KillAgent)
		c.start(who)
	}, true, 10},
	{"another one asks for the donor", func(c copies, _, from string) {
		st := c.status()
		for _, n := range c.replicas(st) {
			if n != from {
				c.must(coded.ExitBusy, "rebuild", "--node", n, "--from", from) // being rebuilt itself
			}
		}
		c.must(coded.ExitBusy, "rebuild", "--node", from, "--from", "best")
		c.must(coded.ExitBusy, "backup", "--to", c.TempDir(), "--from", from)
	}, true, 10},
}

//ha:run mysql=long mariadb=long
//ha:run mysql=release suite=copies-all HA_COPIES=all
func TestCopyFaults(t *testing.T) {
	c := newCopies(t, "127.0.111.0")
	faults := copyFaults
	if os.Getenv("HA_COPIES") != "all" {
		faults = slices.DeleteFunc(slices.Clone(faults), func(f copyFault) bool { return f.fast == 0 })[:2]
	}
	for _, f := range faults {
		points := []int64{10, 50, 90}
		if os.Getenv("HA_COPIES") != "all" {
			points = []int64{f.fast}
		}
		for _, percent := range points {
			if t.Failed() {
				return
			}
			t.Run(fmt.Sprintf("%s at %d %%", f.name, percent), func(one *testing.T) {
				c.T = one
				defer func() { c.T = t }()
				c.fault(f, percent, c.engine())
				c.grow(20)
			})
		}
	}
	c.check()
}

// fault injects f into a rebuild.
func (c copies) fault(f copyFault, percent int64, engine string) {
	c.Helper()
	st := c.healthy()
	rs := c.replicas(st)
	to, from := rs[0], rs[1]
	uuid := c.value(to, "SELECT @@server_uuid")
	at := time.Now()
	c.must(0, "rebuild", "--node", to, "--from", "best", "--engine", engine, "--throttle", slowRate, "--detach")
	if got := c.copying(to, percent); got.Donor != from {
		c.Fatalf("copied from %s, not %s", got.Donor, from)
	}
	f.do(c, to, from)
	end := c.ended(to)
	c.awaitClean(to)
	c.Logf("%s at %d %%: %+v after %s", f.name, percent, end, time.Since(at).Round(100*time.Millisecond))
	same := c.value(to, "SELECT @@server_uuid") == uuid
	if end.OK != f.ok || same == f.ok {
		c.Errorf("%s at %d %%: %+v, old data %v", f.name, percent, end, same)
	}
}

// Of two rebuilds that want the same donor, the second finds it busy and picks another if allowed.
// With five nodes, two of the four ackers can be spared.
//
//ha:run mysql=release suite=copies-all alone HA_COPIES=all
func TestCopyTwoAskForOneDonor(t *testing.T) {
	if os.Getenv("HA_COPIES") != "all" {
		t.Skip("part of make suite NAME=copies-all")
	}
	c := copies{newE2E(t, "127.0.113.0")}
	c.added()
	c.added()
	c.healthy()
	c.fill(fillMB)
	for _, percent := range []int64{10, 50, 90} {
		st := c.healthy()
		rs := c.replicas(st)
		one, two, donor := rs[0], rs[1], rs[2]
		c.must(0, "rebuild", "--node", one, "--from", donor, "--throttle", slowRate, "--detach")
		c.copying(one, percent)
		if said := c.must(coded.ExitBusy, "rebuild", "--node", two, "--from", donor); !strings.Contains(said, "HA-DONOR-BUSY") {
			t.Errorf("said %s", said)
		}
		c.must(0, "rebuild", "--node", two, "--from", "best", "--detach")
		for _, node := range []string{one, two} {
			end := c.ended(node)
			t.Logf("at %d %%: %s from %s, %d ms", percent, node, end.Donor, end.TookMS)
			if !end.OK || (end.Donor == donor) != (node == one) || end.Donor == st.Primary {
				t.Errorf("%s: %+v", node, end)
			}
		}
		c.awaitClean(one)
		c.awaitClean(two)
	}
	c.check()
}
