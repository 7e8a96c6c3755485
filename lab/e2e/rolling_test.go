package e2e

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ha/api"
	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/lab/stage"
	"ha/mysqlctl/mysqltest"
	"ha/raftfsm"
)

// rollingTimeout allows for a busy machine, where upgrading one data dictionary takes two minutes.
const rollingTimeout = 14 * time.Minute

// rollingCluster is three data hosts under load, each with a my.cnf of its own.
type rollingCluster struct{ *e2e }

func needsRolling(t *testing.T) {
	t.Helper()
	if os.Getenv("HA_ROLLING") == "" || testing.Short() {
		t.Skip("it takes minutes: run make suite NAME=rolling")
	}
}

func newRolling(t *testing.T, base string, zones ...string) rollingCluster {
	t.Helper()
	needsRolling(t)
	st, err := stage.UpWithSettings(t.Context(), "", base, "")
	if err != nil {
		t.Fatal(err)
	}
	e := rollingCluster{loaded(t, st)}
	for i, n := range e.Nodes {
		e.setOptions(n.Name, "")
		old, err := os.ReadFile(e.configOf(n.Name))
		e.must(err)
		text := strings.Replace(string(old), e.sharedCnf(), e.cnf(n.Name), 1)
		if len(zones) > 0 {
			text = fmt.Sprintf("zone = %q\n%s", zones[i], text)
		}
		e.must(os.WriteFile(e.configOf(n.Name), []byte(text), 0o600))
		e.kill(n.Name, sandbox.KillAgent)
		e.start(n.Name)
		e.healthy()
	}
	return e
}

func (e rollingCluster) sharedCnf() string      { return filepath.Join(e.Sandbox.Dir, "my.cnf") }
func (e rollingCluster) cnf(node string) string { return filepath.Join(e.NodeDir(node), "my.cnf") }

func (e rollingCluster) setOptions(node, options string) {
	e.must(os.WriteFile(e.cnf(node), fmt.Appendf(nil, "!include %s\n[mysqld]\n%s\n", e.sharedCnf(), options), 0o600))
}

func (e rollingCluster) setEverywhere(options string) {
	for _, n := range e.Nodes {
		e.setOptions(n.Name, options)
	}
}

// restart runs `ha mysqld restart`, which must exit with exit and print want.
func (e rollingCluster) restart(exit int, want string, args ...string) {
	e.Helper()
	cmd := stage.Command(mysqltest.Ctx(e, rollingTimeout), e.Binary, append([]string{"mysqld", "restart", "--config", e.ClientConfig()}, args...)...)
	out, _ := cmd.CombinedOutput()
	e.Logf("ha mysqld restart %v:\n%s", args, out)
	if got := cmd.ProcessState.ExitCode(); got != exit || !strings.Contains(string(out), want) {
		e.Fatalf("exit code %d, want %d and %q\n%s", got, exit, want, e.ha("events"))
	}
}

// abandon begins a rolling restart, and kills the command while the first server stops.
func (e rollingCluster) abandon(flag string) {
	e.Helper()
	cmd := stage.Command(e.Context(), e.Binary, "mysqld", "restart", flag, "--config", e.ClientConfig())
	cmd.Stderr = e.Output()
	e.must(cmd.Start())
	defer func() { _, _ = cmd.Process.Kill(), cmd.Wait() }()
	e.eventually(time.Minute, "a server stops", func() (bool, string) {
		st := e.status()
		return slices.ContainsFunc(st.Nodes, func(n api.NodeStatus) bool { return n.Mysqld != raftfsm.MysqldRunning }), fmt.Sprint(st.Issues)
	})
	e.awaitIssues(1, coded.CodeRolling, "")
}

func (e rollingCluster) awaitIssues(n int, code, text string) {
	e.Helper()
	e.eventually(time.Minute, fmt.Sprintf("%d issues %s with %q", n, code, text), func() (bool, string) {
		st := e.status()
		seen := fmt.Sprint(st.Issues)
		found := slices.DeleteFunc(st.Issues, func(i api.Issue) bool { return i.Code != code || !strings.Contains(i.Text, text) })
		return st.Cluster != "" && len(found) == n, seen
	})
}

// expectRestarts returns a function that checks how many servers have been replaced since.
func (e rollingCluster) expectRestarts() func(want int) {
	before := map[string][]int{}
	for _, n := range e.Servers {
		before[n.Name] = e.PIDs(n.Name, sandbox.KillMysqld)
	}
	return func(want int) {
		e.Helper()
		got := 0
		for name, pids := range before {
			if !slices.ContainsFunc(e.PIDs(name, sandbox.KillMysqld), func(pid int) bool { return slices.Contains(pids, pid) }) {
				got++
			}
		}
		if got != want {
			e.Fatalf("%d servers were restarted, want %d", got, want)
		}
	}
}

func (e rollingCluster) events() (all api.Events) {
	e.must(json.Unmarshal([]byte(e.ha("events", "-n", "200", "-o", "json")), &all))
	return all
}

// reader keeps a transaction open on the read port nearly all the time. Any error fails the test.
func (e rollingCluster) reader(r *testRouter) (stop func()) {
	session := e.sessionAt(r.read)
	var wg sync.WaitGroup
	var stopped atomic.Bool
	wg.Go(func() {
		for !stopped.Load() {
			if err := session.run("BEGIN", "SELECT SLEEP(0.2)", "COMMIT"); err != nil {
				e.Errorf("a reader: %v", err)
				return
			}
		}
	})
	return func() { stopped.Store(true); wg.Wait() }
}

// unnoticed checks that roll restarts every server with one switchover, that commits always wait for an
// acknowledgement, and that clients of a router get no error.
func (e rollingCluster) unnoticed(roll func()) {
	e.Helper()
	e.Setenv("HA_ROUTER_READ_FALLBACK", "true") // on a busy machine, the one remaining replica can exceed the lag limit
	router := e.router(1)
	stop, stopReader := router.writers(2), e.reader(router)
	defer stopReader()
	restarted, earlier := e.expectRestarts(), e.events().Events
	roll()
	stop()
	restarted(len(e.Servers))
	var causes []raftfsm.Cause
	for _, event := range e.events().After(earlier[len(earlier)-1].Index) {
		e.Log(event.Text)
		if event.Acks != nil && event.Acks.K == 0 {
			e.Errorf("commits did not wait for acknowledgements: %s", event.Text)
		}
		if event.Kind == raftfsm.CmdRevoke {
			causes = append(causes, event.Cause)
		}
	}
	if !slices.Equal(causes, []raftfsm.Cause{raftfsm.CauseSwitchover}) {
		e.Errorf("changes of primary: %v, want one switchover", causes)
	}
	e.awaitIssues(0, coded.CodeRestartPending, "")
}

func (e rollingCluster) everywhere(condition string) {
	e.Helper()
	for _, n := range e.Nodes {
		if e.number(n.Name, "SELECT "+condition) != 1 {
			e.Errorf("not true on %s: %s", n.Name, condition)
		}
	}
}

//ha:run mysql=long suite=rolling alone HA_ROLLING=1
//ha:run mariadb=long alone HA_ROLLING=1
func TestRollingBufferPool(t *testing.T) {
	e := newRolling(t, "127.40.1.0")
	primary, restarted := e.healthy().Primary, e.expectRestarts()
	e.restart(coded.ExitOK, "no restart is pending", "--pending")

	e.setEverywhere("innodb_buffer_pool_size=96M")
	e.awaitIssues(3, coded.CodeRestartPending, "innodb_buffer_pool_size 64M -> 96M")
	e.healthy()
	e.restart(coded.ExitOK, "3. switch over from "+primary, "--pending", "--dry-run")
	e.setOptions(primary, "innodb_bufer_pool_size=96M") // on the node that would be last
	e.restart(coded.ExitRefused, "innodb_bufer_pool_size", "--all")
	restarted(0)

	e.setEverywhere("innodb_buffer_pool_size=96M")
	e.unnoticed(func() {
		e.abandon("--pending")
		e.restart(coded.ExitBusy, "is in progress", "--all")
		e.restart(coded.ExitOK, "is complete", "--watch")
	})
	e.everywhere("@@innodb_buffer_pool_size = 96 << 20")

	if text, found := e.doctor(primary)[coded.CodeSettingsDiffer]; found {
		t.Errorf("with equal settings: %s", text)
	}
	restarted = e.expectRestarts()
	e.setOptions(primary, "innodb_buffer_pool_size=96M\nwait_timeout=7777")
	e.restart(coded.ExitOK, `"state": "done"`, "--pending", "-o", "json")
	restarted(1)
	if _, found := e.doctor(primary)[coded.CodeSettingsDiffer]; !found {
		t.Error("ha doctor does not report that wait_timeout differs")
	}
	e.check()
}

// The installation is replaced under the running servers, as a package upgrade does.
//
//ha:run mysql=release suite=rolling alone HA_ROLLING=1
func TestRollingUpgrade(t *testing.T) {
	needsRolling(t)
	link := filepath.Join(t.TempDir(), "mysql")
	install := func(series string) {
		dir, err := filepath.Abs(filepath.Join(cmp.Or(os.Getenv("HA_DEPS_DIR"), "../../.deps"), "mysql-"+series))
		if err := cmp.Or(err, os.Symlink(dir, link+".new"), os.Rename(link+".new", link)); err != nil {
			t.Fatal(err)
		}
	}
	install("8.0")
	t.Setenv("HA_MYSQLD", filepath.Join(link, "bin", "mysqld"))
	e := newRolling(t, "127.40.2.0")
	e.everywhere("@@version LIKE '8.0.%'")
	install("8.4")
	e.awaitIssues(3, coded.CodeRestartPending, " -> 8.4.")
	e.setOptions("n3", "expire_logs_days=7") // valid in 8.0 only
	e.restart(coded.ExitRefused, "expire_logs_days", "--pending")
	e.setOptions("n3", "")
	e.unnoticed(func() { e.restart(coded.ExitOK, "is complete", "--pending") })
	e.everywhere("@@version LIKE '8.4.%'")
	install("8.0")
	e.restart(coded.ExitRefused, "cannot open its data", "--pending")
	e.check()
}

// The only acker is restarted too, so the spare in the primary's zone has to replace it.
//
//ha:run mysql=release suite=rolling alone HA_ROLLING=1
func TestRollingWithSpare(t *testing.T) {
	e := newRolling(t, "127.40.3.0", "a", "a", "b")
	e.eventually(time.Minute, "one acker", func() (bool, string) { st := e.status(); return len(st.AckSet) == 1, fmt.Sprint(st.AckSet) })
	e.unnoticed(func() { e.restart(coded.ExitOK, "is complete", "--all") })
	e.check()
}

//ha:run mysql=release suite=rolling alone HA_ROLLING=1
func TestRollingInterrupted(t *testing.T) {
	e := newRolling(t, "127.40.4.0")

	t.Log("the coordinator's agent is killed")
	e.unnoticed(func() {
		e.abandon("--all")
		coordinator := e.status().Coordinator
		e.kill(coordinator, sandbox.KillAgent)
		e.start(coordinator)
		e.restart(coded.ExitOK, "is complete", "--watch")
	})

	t.Log("the restart is cancelled")
	restarted := e.expectRestarts()
	e.abandon("--all")
	e.restart(coded.ExitOK, "is cancelled", "--cancel")
	e.restart(coded.ExitFailed, "was cancelled", "--watch")
	e.eventually(time.Minute, "the first node is back", func() (bool, string) {
		exit, out := e.try("mysqld", "restart", "--all", "--dry-run")
		return exit == coded.ExitOK, out
	})
	restarted(1)

	t.Log("a valid option keeps the first replica from acknowledging")
	restarted = e.expectRestarts()
	e.setEverywhere("innodb_doublewrite=0")
	e.restart(coded.ExitFailed, "does not acknowledge", "--pending", "--wait", "15s")
	e.awaitIssues(1, coded.CodeRollingStopped, "does not acknowledge")
	e.restart(coded.ExitRefused, "asynchronous", "--pending")
	restarted(1)
	e.setEverywhere("")
	e.restart(coded.ExitOK, "is complete", "--pending")
	e.awaitIssues(0, coded.CodeRollingStopped, "")

	t.Log("the primary crashes")
	primary := e.healthy().Primary
	e.abandon("--all")
	e.kill(primary, sandbox.KillMysqld)
	e.restart(coded.ExitFailed, "a failover", "--watch")
	e.healthy()
	e.check()
}
