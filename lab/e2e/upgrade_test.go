package e2e

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/lab/load"
	"ha/lab/stage"
	"ha/mysqlctl/mysqltest"
)

// The releases whose agents can run in one cluster with this version.
const (
	firstRelease  = "d7daf90"
	secondRelease = "05f16fe"
	thirdRelease  = "2eed7a99"
	lastRelease   = "cb30f977"
)

func TestUpgrade(t *testing.T) { testUpgrade(t, firstRelease) }

func TestUpgradeFromSecondRelease(t *testing.T) { testUpgrade(t, secondRelease) }

func TestUpgradeFromThirdRelease(t *testing.T) { testUpgrade(t, thirdRelease) }

//ha:run mysql=ci mariadb=long alone
func TestUpgradeFromLastRelease(t *testing.T) { testUpgrade(t, lastRelease) }

// testUpgrade upgrades a cluster agent by agent under load, rolls back halfway, and upgrades in the
// opposite order. The primary stays, clients get no error, and new features activate only once all agents have them.
// TestBubbleDeadlines in package agent checks how long clients wait.
func testUpgrade(t *testing.T, release string) {
	mysqltest.Mysqld(t)
	early := release == firstRelease || release == secondRelease
	if early {
		mysqltest.SkipOnMariaDB(t, "the earlier releases do not support it")
	}
	old, today := stage.BuildRelease(t, release), filepath.Join(t.TempDir(), "ha")
	if err := stage.Build(t.Context(), today, "ha"); err != nil {
		t.Fatal(err)
	}
	store := t.TempDir() // removed after the agents have stopped
	st, err := stage.Up(t.Context(), old, "127.0.68.0")
	if err != nil {
		t.Fatal(err)
	}
	e := loaded(t, st)
	checkSettings := func() {}
	if release == lastRelease { // the others have no cluster-wide backups
		checkSettings = e.keepSettings(store)
	}
	e.client = today
	first := e.healthy()
	checkRouters := func() {}
	if !early { // those have no router
		checkRouters = e.keepRouters()
	}
	exchange := func(node, binary, what string) {
		t.Helper()
		e.Binary = binary
		at := time.Now()
		e.kill(node, sandbox.KillAgent)
		e.start(node)
		restarted := len(e.load.Acks())
		e.eventually(30*time.Second, "commits go on", func() (bool, string) { return len(e.load.Acks()) > restarted+100, "" })
		e.Logf("%s %s: longest gap %v", what, node, load.Gap(e.load.Acks(), at, time.Now()).Round(time.Millisecond))
		if now := e.healthy(); now.Epoch != first.Epoch || now.Primary != first.Primary {
			t.Fatalf("%s %s: epoch %d with %s became %d with %s", what, node, first.Epoch, first.Primary, now.Epoch, now.Primary)
		}
	}
	var names []string // the primary last
	for _, n := range first.Nodes {
		if n.Name != first.Primary {
			names = append(names, n.Name)
		}
	}
	names = append(names, first.Primary)

	for _, n := range names[:2] {
		exchange(n, today, "upgrading")
	}
	for _, n := range names[:2] {
		exchange(n, old, "taking back")
	}
	slices.Reverse(names)
	for i, n := range names {
		if i > 0 && e.inForce() {
			t.Errorf("with %s of the older release, what is new is in force", strings.Join(names[i:], ", "))
		}
		if i == 1 && release == firstRelease {
			e.Binary = today
			if exit, said := e.rotate(""); exit != coded.ExitRefused || !strings.Contains(said, "HA-OLD-AGENT") || strings.Contains(said, "1 of 3") {
				t.Errorf("ha secret rotate with agents of the first release: exit %d\n%s", exit, said)
			}
		}
		exchange(n, today, "upgrading")
	}
	e.eventually(40*time.Second, "what is new in force", func() (bool, string) { return e.inForce(), "" })
	if release == lastRelease {
		e.eventually(3*time.Minute, "an extra backup after the upgrade", func() (bool, string) { return len(e.whole(store)) > 1, "none" })
	}
	checkRouters()
	checkSettings()
	e.check()
}

// keepSettings has the installed release set an option and a policy for the whole cluster, and take a backup. The function
// that it returns checks that they still apply, and that this backup can be rolled forward to the present.
func (e *e2e) keepSettings(store string) (check func()) {
	e.healthy()
	e.ha("config", "set", "mysql.options.long_query_time=7")
	e.ha("config", "set", "max_rebuilds=3")
	e.ha("backup", "config", "to="+store, "verify=never", "interval=1s")
	e.eventually(3*time.Minute, "a backup", func() (bool, string) { return len(e.whole(store)) > 0, "none" })
	oldBackup := e.whole(store)[0].Name
	return func() {
		st := e.healthy()
		e.holds("@@global.long_query_time = 7", append(replicasOf(st), st.Primary)...)
		if policy := e.ha("config", "show"); !regexp.MustCompile(`max_rebuilds\W+3\b`).MatchString(policy) {
			e.Errorf("the policy has changed:\n%s", policy)
		}
		moment := mysqltest.Moment(e)
		e.eventually(2*time.Minute, "the recovery point reaches the present", func() (bool, string) {
			point := e.status().RecoveryPoint
			return point != nil && point.Time != nil && point.Time.After(moment), fmt.Sprint(point)
		})
		restorer := archiving{e2e: e, archiver: st.Primary}
		if said := restorer.restoresMoment(moment, filepath.Join(store, oldBackup)); !strings.Contains(said, oldBackup) {
			e.Errorf("the restore did not use the backup %s", oldBackup)
		}
	}
}

// keepRouters starts two routers of the installed release, with sessions that must get no error. The function that it
// returns checks that the same processes move those sessions in a switchover, and follow a failover.
func (e *e2e) keepRouters() (check func()) {
	busy, idle := e.router(1), e.router(2)
	stopWriters, session := busy.writers(2), e.sessionAt(idle.write, "SET @kept = 7")
	return func() {
		e.ha("switchover")
		primary := e.healthy().Primary
		stopWriters()
		session.isOn(primary)
		if kept := session.number("SELECT @kept"); kept != 7 {
			e.Errorf("the moved session's variable is %d", kept)
		}
		at := time.Now()
		e.kill(primary, sandbox.KillMysqld)
		primary = e.takenOver(primary, at, routerTimeout).Server
		for _, r := range []*testRouter{busy, idle} {
			e.sessionAt(r.write, routedInsert).isOn(primary)
		}
	}
}

// inForce reports whether the cluster has activated features newer than the first release.
func (e *e2e) inForce() bool {
	e.Helper()
	return strings.Contains(e.ha("events", "-n", "30"), "is in force")
}

// calm compares client waits during an event that should be invisible with those in quiet periods,
// because the machine is shared and its disk latency varies.
type calm struct {
	e       *e2e
	stretch time.Duration
	quiet   []time.Duration // the longest gap of each stretch
}

// calm starts by measuring a quiet period.
func (e *e2e) calm(stretch time.Duration) *calm {
	e.Helper()
	c := &calm{e: e, stretch: stretch}
	c.quiet = append(c.quiet, c.from(time.Now()))
	return c
}

// from returns the longest gap in the period that starts at the given time.
func (c *calm) from(at time.Time) time.Duration {
	c.e.Helper()
	c.e.eventually(2*c.stretch, "the stretch", func() (bool, string) { return time.Since(at) > c.stretch, "" })
	return load.Gap(c.e.load.Acks(), at, time.Now())
}

// beside returns the longest gap while an unrelated agent starts.
func (c *calm) beside() time.Duration {
	c.e.Helper()
	dir := c.e.TempDir()
	unrelated := exec.CommandContext(c.e.Context(), c.e.Binary, "agent", "--witness", "--name", "unrelated", "--listen", "127.0.250.1", "--data-dir", dir, "--runtime-dir", dir)
	if err := unrelated.Start(); err != nil {
		c.e.Fatal(err)
	}
	defer func() { _ = unrelated.Process.Kill(); _ = unrelated.Wait() }()
	return c.from(time.Now())
}

// unnoticed fails if the event at the given time stalled clients. The disk causes gaps too, so the bound is wide.
func (c *calm) unnoticed(what string, at time.Time) {
	c.e.Helper()
	gap := c.from(at)
	c.quiet = append(c.quiet, c.beside())
	c.e.Logf("%s: longest gap %v (without: %v)", what, gap.Round(time.Millisecond), c.quiet[len(c.quiet)-1].Round(time.Millisecond))
	if bound := max(time.Second, 3*slices.Max(c.quiet)); gap > bound {
		c.e.Errorf("%s: clients waited %v, more than %v", what, gap, bound)
	}
}

// systemd must restart a crashed agent. Exit codes 2 and 3 prevent a restart, and Go's default
// for a panic is 2.
func TestCrashedAgentIsStartedAgain(t *testing.T) {
	if testing.Short() {
		t.Skip("builds the binary")
	}
	dir := t.TempDir()
	binary := filepath.Join(dir, "ha")
	if err := stage.Build(t.Context(), binary, "ha"); err != nil {
		t.Fatal(err)
	}
	agent := exec.CommandContext(t.Context(), binary, "agent", "--witness", "--name", "w", "--listen", "127.0.49.2", "--data-dir", dir+"/w", "--runtime-dir", dir+"/w")
	log, err := agent.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := agent.Start(); err != nil {
		t.Fatal(err)
	}
	text := make([]byte, 100)
	if _, err := log.Read(text); err != nil { // its first line: it runs
		t.Fatal(err)
	}
	if err := agent.Process.Signal(syscall.SIGQUIT); err != nil { // ends it as a panic does
		t.Fatal(err)
	}
	go func() { // drain the log, or the agent blocks
		for err == nil {
			_, err = log.Read(text)
		}
	}()
	var exit *exec.ExitError
	if err := agent.Wait(); !errors.As(err, &exit) {
		t.Fatalf("it ended with %v", err)
	}
	if how, _ := exit.Sys().(syscall.WaitStatus); !how.Signaled() || how.Signal() != syscall.SIGABRT {
		t.Errorf("it ended with %v, not with SIGABRT", exit)
	}
}
