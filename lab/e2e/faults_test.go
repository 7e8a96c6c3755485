package e2e

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ha/api"
	"ha/commands/sandbox"
	"ha/internal/polltest"
	"ha/lab/load"
	"ha/lab/stage"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/mysqltest"
	"ha/mysqlctl/process"
	"ha/raftfsm"
)

// faultSteps are the steps between which a coordinator, a candidate or a replica
// dies while a failover is under way; with " host" its mysqld dies too.
var faultSteps = []string{
	"committed revoke", "sending seal", "stored seal", "done seal", "answered seal",
	"committed promote", "sending promote", "stored promote", "done promote", "answered promote",
	"stored follow", "done follow", "sending barrier", "stored barrier", "done barrier", "committed settle",
	"stored seal host", "done seal host", "stored promote host", "done promote host", "stored follow host", "stored barrier host", "done barrier host",
}

// make suite NAME=faults runs every test in these files that uses a cluster.
//
//ha:run none=test
func TestMakeFaultsPlaysThemAll(t *testing.T) {
	makefile, err := os.ReadFile("../suites.mk")
	if err != nil {
		t.Fatal(err)
	}
	recipe := regexp.MustCompile(`(?m)^\tHA_FAULTS=all HA_LAYOUT=.* go test \./lab/e2e .* -run '(.*)'$`).FindSubmatch(makefile)
	if recipe == nil {
		t.Fatal("suites.mk has no recipe of faults")
	}
	played := regexp.MustCompile(string(recipe[1]))
	for _, file := range []string{"e2e_test.go", "faults_test.go", "faults_restart_test.go", "shutdown_test.go", "switchover_test.go"} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		has := regexp.MustCompile(`(?m)^func (Test\w+)\(t \*testing\.T\) \{\n(?:\tneeds.*\n)?\t.* := new(E2E|Faulty)\(`).FindAllSubmatch(text, -1)
		if len(has) == 0 {
			t.Errorf("%s has no test with a cluster", file)
		}
		for _, one := range has {
			if !played.Match(one[1]) {
				t.Errorf("make suite NAME=faults does not play %s of %s", one[1], file)
			}
		}
	}
}

// newFaulty returns a sandbox whose agents crash at the step named in the returned file.
func newFaulty(t *testing.T, base string) (*e2e, string) {
	t.Helper()
	mysqltest.Mysqld(t)
	dir := t.TempDir()
	if err := stage.Build(t.Context(), dir+"/", "ha", "ha/lab/faulty"); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "fault")
	t.Setenv("HA_FAULT_FILE", file)
	e := loaded(t, up(t, filepath.Join(dir, "faulty"), base))
	e.client = filepath.Join(dir, "ha")
	return e, file
}

// arm names the next step to die at.
func arm(t *testing.T, file, step string) {
	t.Helper()
	_ = os.Remove(file + ".taken")
	if err := os.WriteFile(file+".new", []byte(step), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(file+".new", file); err != nil {
		t.Fatal(err)
	}
}

// died waits for an agent to crash and returns its node, or "" if none reached the step.
func (e *e2e) died(file string, bound time.Duration) string {
	e.Helper()
	var node string
	if _, err := polltest.Until(e.Context(), bound, polltest.Described(func() (bool, string) {
		text, err := os.ReadFile(file + ".taken")
		node = string(text)
		return err == nil && node != "" && !strings.Contains(node, " "), node
	})); err != nil {
		_ = os.Remove(file)
		return ""
	}
	e.eventually(10*time.Second, "the end of its agent", func() (bool, string) { return len(e.PIDs(node, "agent")) == 0, node })
	return node
}

// During a failover, a second agent crashes between two steps, with or without its mysqld. The
// next coordinator finishes with one primary and no lost row. HA_FAULTS=all tries every step.
//
//ha:run mysql=long mariadb=long
//ha:run mysql=release HA_FAULTS=all
func TestDeathBetweenTwoSteps(t *testing.T) {
	e, file := newFaulty(t, "127.0.55.0")
	steps := faultSteps
	if os.Getenv("HA_FAULTS") != "all" { // a few of each kind
		steps = []string{"committed revoke", "answered seal", "committed promote", "stored promote host", "done follow", "done barrier"}
	}
	for _, step := range steps {
		before := e.healthy()
		at := time.Now()
		arm(t, file, step)
		e.kill(before.Primary, sandbox.KillMysqld)
		who := e.died(file, 15*time.Second)
		if who == "" {
			t.Errorf("%s: no agent reached the step", step)
		}
		since := time.Now()
		if who != "" {
			e.start(who)
		}
		e.grow(20)
		first := "none"
		for _, a := range e.load.Acks() {
			if a.At.After(at.Add(5*time.Millisecond)) && a.Server != before.Primary {
				first = a.Server + " after " + a.At.Sub(at).Round(time.Millisecond).String()
				break
			}
		}
		after := e.healthy()
		t.Logf("%s: %s died, %s took over; well again after %s, epoch %d", step, who, first, time.Since(since).Round(10*time.Millisecond), after.Epoch)
		if after.Epoch <= before.Epoch {
			t.Errorf("%s: epoch %d after %d", step, after.Epoch, before.Epoch)
		}
	}
	e.check()
}

// root connects to a node's server as its root.
func (e *e2e) root(node string) *sql.DB {
	e.Helper()
	db, err := e.Root(node)
	if err != nil {
		e.Fatal(err)
	}
	e.Cleanup(func() { db.Close() })
	return db
}

// rootRow queries one row as root. Scan closes the connection, so that a caller that polls does not use them all up.
func (e *e2e) rootRow(ctx context.Context, node, query string, args ...any) *sql.Row {
	e.Helper()
	db := e.root(node)
	db.SetMaxIdleConns(0)
	return db.QueryRowContext(ctx, query, args...)
}

// frozen stops a process until the test's end, or until it is thawed.
func (e *e2e) frozen(node, kind string) (thaw func()) {
	e.Helper()
	thaw = sync.OnceFunc(func() {
		for _, pid := range e.PIDs(node, kind) {
			_ = syscall.Kill(pid, syscall.SIGCONT)
		}
	})
	e.Cleanup(thaw)
	e.signal(node, kind, unix.SIGSTOP)
	return thaw
}

// writeOnReplica makes a replica writable and runs statements in one session. It suspends the agent,
// which would make the server read-only and kill the session.
func (e *e2e) writeOnReplica(node string, statements ...string) {
	e.Helper()
	one, err := e.root(node).Conn(e.Context())
	if err != nil {
		e.Fatal(err)
	}
	defer one.Close()
	defer e.frozen(node, "agent")()
	if e.Flavor.Has(flavor.SuperReadOnly) { // otherwise root can write already, and turning read_only off would let the load in
		statements = slices.Concat([]string{"SET GLOBAL super_read_only = OFF"}, statements, []string{"SET GLOBAL super_read_only = ON"})
	}
	for _, s := range statements {
		if _, err := one.ExecContext(e.Context(), s); err != nil {
			e.Fatalf("%s on %s: %v", s, node, err)
		}
	}
}

// endDumps kills a server's binlog dump threads.
func (e *e2e) endDumps(db *sql.DB) {
	e.Helper()
	if err := load.EndDumps(e.Context(), db); err != nil {
		e.Fatal(err)
	}
}

// loggedNotCommitted counts the transactions in the server's last binary log that are
// not committed. A thread that waits need not have written its own yet: it would be
// rolled back, not cut off.
func loggedNotCommitted(ctx context.Context, db *sql.DB) (int, error) {
	var executed, uuid string
	if err := db.QueryRowContext(ctx, "SELECT @@gtid_executed, @@server_uuid").Scan(&executed, &uuid); err != nil {
		return 0, err
	}
	committed, err := gtid.Parse(executed)
	if err != nil {
		return 0, err
	}
	_, file, err := logRange(ctx, db)
	if err != nil {
		return 0, err
	}
	var ignored any
	events, err := db.QueryContext(ctx, "SHOW BINLOG EVENTS IN '"+file+"'")
	if err != nil {
		return 0, err
	}
	defer events.Close()
	n := 0
	for events.Next() {
		var info string
		if err := events.Scan(&ignored, &ignored, &ignored, &ignored, &ignored, &info); err != nil {
			return 0, err
		}
		_, number, ok := strings.Cut(info, "GTID_NEXT= '"+uuid)
		if !ok {
			continue
		}
		one, err := gtid.Parse(uuid + strings.TrimSuffix(number, "'"))
		if err != nil {
			return 0, err
		}
		if !committed.Contains(one) {
			n++
		}
	}
	return n, events.Err()
}

// committing counts the INSERTs that are in their commit.
func committing(ctx context.Context, db *sql.DB) (n int, err error) {
	err = db.QueryRowContext(ctx, "SELECT COUNT(*) FROM information_schema.processlist"+
		" WHERE INFO LIKE 'INSERT%' AND (STATE = 'Commit' OR STATE LIKE 'Waiting for semi-sync%')").Scan(&n)
	return n, err
}

// logRange returns the names of a server's oldest and newest binary logs.
func logRange(ctx context.Context, db *sql.DB) (oldest, newest string, err error) {
	logs, err := load.Table(ctx, db, "SHOW BINARY LOGS")
	if err != nil {
		return "", "", err
	}
	return logs[0]["Log_name"], logs[len(logs)-1]["Log_name"], nil
}

// truncated matches the agent's message after it has truncated the binary log, or has let the server do so.
var truncated = regexp.MustCompile(`unacknowledged transactions cut off|binary log truncated`)

// A primary that dies with any number of unacknowledged commits rejoins as an acker within
// seconds, without a rebuild, even if one replica answers late.
func TestOldPrimaryComesBackWithATail(t *testing.T) {
	needsTwoReplicas(t)
	e := newE2E(t, "127.0.56.0")
	e.ha("config", "set", "availability=strict") // so that commits wait indefinitely
	e.ha("config", "set", "lease=1m")            // so that the primary does not fence itself while the other agents are frozen
	waiting := loggedNotCommitted
	if mysqltest.OnMariaDB(t) { // it logs only two groups of commits while the first one waits
		waiting = committing
	}
	for _, tail := range []int{1, 1000} {
		st := e.healthy()
		db := e.root(st.Primary)
		ctx := t.Context()
		if _, err := db.ExecContext(ctx, "SET GLOBAL max_connections = 1500"); err != nil {
			t.Fatal(err)
		}
		conns := make([]*sql.Conn, tail)
		for i := range conns {
			c, err := db.Conn(ctx)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			conns[i] = c
		}
		// No commit may be under way, or else it could reach a replica's socket and keep the later ones out of the log.
		if _, err := conns[0].ExecContext(ctx, "FLUSH TABLES WITH READ LOCK"); err != nil {
			t.Fatal(err)
		}
		var thaw []func()
		for _, n := range st.Nodes {
			if n.Role == "replica" {
				mysqld, agent := e.frozen(n.Name, "mysqld"), e.frozen(n.Name, "agent")
				thaw = append(thaw, func() { mysqld(); agent() })
			}
		}
		e.endDumps(db) // frozen servers would still receive what is in their sockets
		if _, err := conns[0].ExecContext(ctx, "UNLOCK TABLES"); err != nil {
			t.Fatal(err)
		}
		writer := time.Now().UnixNano()
		var sent sync.WaitGroup
		for i, c := range conns {
			sent.Add(1)
			go func() {
				sent.Done()
				_, _ = c.ExecContext(ctx, fmt.Sprintf("INSERT INTO load_rows VALUES (%d, %d)", writer, i))
			}()
		}
		sent.Wait()
		e.eventually(30*time.Second, "all commits wait", func() (bool, string) {
			n, err := waiting(ctx, db)
			return err == nil && n > tail, fmt.Sprint(n, err) // the load's own writer waits, too
		})
		e.eventually(30*time.Second, "a logged commit waits for its acknowledgement", func() (bool, string) {
			const query = "SELECT COUNT(*) FROM information_schema.processlist WHERE STATE LIKE 'Waiting for semi-sync%'"
			var n int
			err := db.QueryRowContext(ctx, query).Scan(&n)
			return err == nil && n > 0, fmt.Sprint(n, err)
		})
		at := time.Now()
		e.kill(st.Primary, sandbox.KillMysqld)
		for _, f := range thaw {
			f()
			if tail == 1 { // the second replica answers only after the dead primary's binary log was read
				time.Sleep(600 * time.Millisecond)
			}
		}
		e.takenOver(st.Primary, at, 20*time.Second)
		up := time.Now()
		after := e.healthy()
		t.Logf("%d unacknowledged transactions: %s follows again %s after the kill, %s after %s took over", tail, st.Primary,
			time.Since(at).Round(10*time.Millisecond), time.Since(up).Round(10*time.Millisecond), after.Primary)
		log, err := os.ReadFile(e.AgentLog(st.Primary))
		if err != nil {
			t.Fatal(err)
		}
		if !truncated.Match(log) {
			t.Errorf("nothing was cut off %s", st.Primary)
		}
		if strings.Contains(string(log), "rebuild") {
			t.Errorf("%s was rebuilt", st.Primary)
		}
		if took := time.Since(up); took > 15*time.Second { // half of it is the start of mysqld on a busy machine
			t.Errorf("%s follows again after %s", st.Primary, took)
		}
		var n int
		if err := e.rootRow(ctx, after.Primary, "SELECT COUNT(*) FROM load_rows WHERE writer = ?", writer).Scan(&n); err != nil {
			t.Fatal(err)
		}
		if n > 0 {
			t.Logf("%d of the %d were received before the replicas froze", n, tail)
		}
	}
	e.check()
}

// startOrders are the orders in which three hosts restart. The last host is late.
var startOrders = [][]int{{0, 1, 2}, {2, 0, 1}, {1, 2, 0}, {0, 2, 1}, {2, 1, 0}, {1, 0, 2}}

// allDied counts the runs of TestAllDieAtEachPhase, so that -count varies each phase's order.
var allDied int

// startOrder returns a phase's order. Successive rounds cycle through all orders.
func startOrder(phase, round int) []int { return startOrders[(phase+round)%len(startOrders)] }

//ha:run none=test
func TestStartOrdersDiffer(t *testing.T) {
	for phase := range 6 {
		seen := map[string]bool{}
		for round := range startOrders {
			seen[fmt.Sprint(startOrder(phase, round))] = true
		}
		if len(seen) != 3*2*1 {
			t.Errorf("phase %d: %v", phase, seen)
		}
	}
}

// All hosts die in a phase of a failover and restart in some order, one of them late. Either the
// new primary has every row, or the status names the host that the cluster waits for.
//
//ha:run mysql=long mariadb=long
//ha:run mysql=release HA_FAULTS=all
func TestAllDieAtEachPhase(t *testing.T) {
	e, file := newFaulty(t, "127.0.57.0")
	round := allDied
	allDied++
	steps := []string{"committed revoke host", "done seal host", "committed promote host", "done promote host", "done barrier host", "committed settle host"}
	if os.Getenv("HA_FAULTS") != "all" {
		steps = steps[1:4]
	}
	for i, step := range steps {
		before := e.healthy()
		e.grow(50)
		arm(t, file, step)
		e.kill(before.Primary, sandbox.KillMysqld)
		who := e.died(file, 15*time.Second)
		e.killAll()
		if who == "" {
			t.Errorf("%s: no agent reached the step", step)
		}
		order := startOrder(i, round)
		late := e.Nodes[order[2]].Name
		e.start(e.Nodes[order[0]].Name)
		e.start(e.Nodes[order[1]].Name)
		reported := ""
		since := time.Now()
		e.eventually(30*time.Second, step+": rows, or status names whom it waits for", func() (bool, string) {
			acks := e.load.Acks()
			if acks[len(acks)-1].At.After(since) {
				reported = "opens"
				return true, ""
			}
			st := e.status()
			reported = fmt.Sprint(st.Health, " ", st.Doing, st.Issues)
			return st.Health == api.HealthNoPrimary && time.Since(since) > 8*time.Second && strings.Contains(reported, late), reported
		})
		took := time.Since(since)
		e.start(late)
		e.grow(20)
		after := e.healthy()
		t.Logf("%s: %s died, started %v, without %s after %s: %s; epoch %d to %d", step, who, order[:2], late, took.Round(10*time.Millisecond), reported, before.Epoch, after.Epoch)
	}
	e.check()
}

// Both ackers freeze for ten seconds under load. With the policy available writes
// go on after a moment without acknowledgements, and status says so; with strict
// they wait, and status says that. Nothing that was acknowledged is lost.
func TestAckersFrozen(t *testing.T) {
	needsTwoReplicas(t)
	e := newE2E(t, "127.0.58.0")
	e.byMysqld()
	for _, availability := range []string{"available", "strict"} {
		if availability == "strict" {
			e.ha("config", "set", "availability=strict")
		}
		st := e.healthy()
		var thaw []func()
		at := time.Now()
		for _, n := range st.Nodes {
			if n.Role == "replica" {
				thaw = append(thaw, e.frozen(n.Name, "mysqld"))
			}
		}
		stand := time.Now()
		said, saidAfter := "", time.Duration(0)
		for time.Since(at) < 10*time.Second {
			now := e.status()
			if said == "" && (availability == "available" && now.Acks == 0 || availability == "strict" && strings.Contains(fmt.Sprint(now.Doing, now.Issues), "strict")) {
				said, saidAfter = fmt.Sprint(now.Health, " ", now.Doing, " ", now.Issues), time.Since(at)
			}
			time.Sleep(50 * time.Millisecond)
		}
		during := 0
		for _, a := range e.load.Acks() {
			if a.Sent.After(stand) && a.At.Before(at.Add(10*time.Second)) {
				during++
			}
		}
		gap := load.Gap(e.load.Acks(), at, time.Now())
		for _, f := range thaw {
			f()
		}
		e.grow(100)
		after := e.healthy()
		t.Logf("%s: %d rows acknowledged meanwhile, longest gap %s, status after %s: %s", availability, during, gap.Round(time.Millisecond), saidAfter.Round(10*time.Millisecond), said)
		switch {
		case said == "" || saidAfter > 3*time.Second:
			t.Errorf("%s: status said nothing of it within 3 s", availability)
		case availability == "strict" && during > 0:
			t.Errorf("strict: %d rows acknowledged that no acker had", during)
		case availability == "available" && (during < 100 || gap > 3*time.Second):
			t.Errorf("available: %d rows, gap %s", during, gap)
		}
		if after.Epoch != st.Epoch || after.Acks != 1 {
			t.Errorf("%s: epoch %d to %d, acks %d", availability, st.Epoch, after.Epoch, after.Acks)
		}
	}
	e.check()
}

// ha runs the command line against the sandbox.
func (e *e2e) ha(args ...string) string {
	e.Helper()
	ctx, cancel := context.WithTimeout(e.Context(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, cmp.Or(e.client, e.Binary), append(args, "--addr", e.Nodes[0].Agent, "--config", e.ClientConfig())...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		e.Fatalf("ha %v: %v\n%s", args, err, out)
	}
	return string(out)
}

// fault is a failure injected under load, and the expected outcome.
type fault struct {
	name string
	// inject injects the fault, may check its effects, and undoes it.
	inject func(e *e2e, st api.Status)
	moves  moves // whether the primary must change
}

type moves int

const (
	stays moves = iota // the same primary
	moved              // another one
	maybe
)

// replicaOf returns a replica, preferably not the coordinator.
func replicaOf(st api.Status) (name string) {
	for _, n := range st.Nodes {
		if n.Role == "replica" && (name == "" || n.Name != st.Coordinator) {
			name = n.Name
		}
	}
	return name
}

var faults = []fault{
	{"mysqld of the primary frozen and thawed later", func(e *e2e, st api.Status) {
		at := time.Now()
		thaw := e.frozen(st.Primary, "mysqld")
		e.takenOver(st.Primary, at, 20*time.Second)
		thaw()
	}, moved},
	{"agent of the primary frozen for 3 s", func(e *e2e, st api.Status) {
		thaw := e.frozen(st.Primary, "agent")
		e.wait(3 * time.Second)
		thaw()
	}, stays},
	{"agent of the primary frozen until another took over", func(e *e2e, st api.Status) {
		at := time.Now()
		thaw := e.frozen(st.Primary, "agent")
		first := e.takenOver(st.Primary, at, 30*time.Second)
		if took := first.At.Sub(at); took < 4*time.Second {
			e.Errorf("it took over after %s, before the lease was over", took)
		}
		thaw()
	}, moved},
	{"host of the primary frozen and thawed later", func(e *e2e, st api.Status) {
		at := time.Now()
		one, two := e.frozen(st.Primary, "mysqld"), e.frozen(st.Primary, "agent")
		e.takenOver(st.Primary, at, 30*time.Second)
		one()
		two()
	}, moved},
	{"mysqld of the primary killed and started without the agent", func(e *e2e, st api.Status) { e.startUnmanaged(st, 0) }, moved},
	{"mysqld of the primary killed, and an unmanaged one starts after 1 s", func(e *e2e, st api.Status) { e.startUnmanaged(st, time.Second) }, moved},
	{"mysqld of the primary killed, and an unmanaged one starts after 2.5 s", func(e *e2e, st api.Status) { e.startUnmanaged(st, 2500*time.Millisecond) }, moved},
	{"mysqld of the primary killed, and an unmanaged one starts before the other nodes notice", func(e *e2e, st api.Status) {
		for _, n := range st.Nodes {
			if n.Name != st.Primary {
				defer e.frozen(n.Name, "agent")()
			}
		}
		at := time.Now()
		args := e.restarted(st.Primary, time.Second)
		e.wait(time.Until(at.Add(3 * time.Second))) // before the lease is over
		e.endLoser(st.Primary, args)
	}, maybe},
	{"mysqld of the primary killed, and the failover needs the seal of an unmanaged one", func(e *e2e, st api.Status) {
		var thaw []func()
		for _, n := range st.Nodes {
			if n.Name != st.Primary {
				thaw = append(thaw, e.frozen(n.Name, "agent"))
			}
		}
		defer thaw[1]()
		e.restarted(st.Primary, time.Second)
		e.wait(2 * time.Second)
		thaw[0]()
		e.grow(50)
	}, maybe},
	{"mysqld of the primary dies again and again", func(e *e2e, st api.Status) {
		at := time.Now()
		for range 50 { // ten seconds
			for _, pid := range e.PIDs(st.Primary, "mysqld") {
				_ = syscall.Kill(pid, syscall.SIGKILL)
			}
			e.wait(200 * time.Millisecond)
		}
		e.takenOver(st.Primary, at, 20*time.Second)
	}, moved},
	{"the others purged what a replica lacks", func(e *e2e, st api.Status) {
		r := replicaOf(st)
		e.kill(r, sandbox.KillHost)
		e.grow(200)
		for _, n := range st.Nodes {
			if n.Name == r || n.Role == "witness" {
				continue
			}
			e.awaitRowsOf(st.Primary, n.Name) // a lagging replica would log the missing rows after its purge, and pass them on
			e.purge(n.Name)
		}
		e.start(r)
		e.eventually(60*time.Second, "it is copied again", func() (bool, string) {
			text := e.ha("events", "-n", "5")
			return strings.Contains(text, r+" was rebuilt"), text
		})
	}, stays},
	{"an acker's mysqld frozen for 6 s", func(e *e2e, st api.Status) {
		thaw := e.frozen(replicaOf(st), "mysqld")
		e.grow(100)
		e.wait(6 * time.Second)
		thaw()
	}, stays},
	{"errant transaction on a replica", func(e *e2e, st api.Status) {
		e.writeOnReplica(replicaOf(st), fmt.Sprintf("INSERT INTO load_rows VALUES (%d, 7)", -time.Now().UnixNano()))
		e.eventually(60*time.Second, "it is seen", func() (bool, string) {
			text := fmt.Sprint(e.status().Issues, e.status().Doing)
			return strings.Contains(text, "HA-ERRANT") || strings.Contains(text, "HA-DIVERGED") || strings.Contains(text, "rebuil"), text
		})
	}, stays},
	{"replication account dropped", func(e *e2e, st api.Status) {
		db := e.root(st.Primary)
		var id string
		for _, n := range st.Nodes {
			if n.Name == replicaOf(st) {
				id = n.ID
			}
		}
		if _, err := db.ExecContext(e.Context(), "DROP USER 'ha_r_"+id+"'@'%'"); err != nil {
			e.Fatal(err)
		}
		e.endDumps(db)
		e.grow(50)
	}, stays},
	{"replication password changed", func(e *e2e, st api.Status) {
		db := e.root(st.Primary)
		var id string
		for _, n := range st.Nodes {
			if n.Name == replicaOf(st) {
				id = n.ID
			}
		}
		if _, err := db.ExecContext(e.Context(), "ALTER USER 'ha_r_"+id+"'@'%' IDENTIFIED BY 'another'"); err != nil {
			e.Fatal(err)
		}
		e.endDumps(db)
		e.grow(50)
	}, stays},
	{"a replica's threads stopped by hand", func(e *e2e, st api.Status) {
		if _, err := e.root(replicaOf(st)).ExecContext(e.Context(), "STOP REPLICA"); err != nil {
			e.Fatal(err)
		}
		e.grow(100)
	}, stays},
	{"semi-sync switched off by hand", func(e *e2e, st api.Status) {
		if _, err := e.root(st.Primary).ExecContext(e.Context(), "SET GLOBAL rpl_semi_sync_source_enabled=OFF"); err != nil {
			e.Fatal(err)
		}
		e.grow(100)
		e.eventually(20*time.Second, "it is on again", func() (bool, string) {
			var on bool
			err := e.rootRow(e.Context(), st.Primary, "SELECT @@global.rpl_semi_sync_source_enabled").Scan(&on)
			return err == nil && on, fmt.Sprint(on, err)
		})
	}, stays},
}

// startUnmanaged kills the primary's mysqld and later starts it without its agent, while another
// server takes over.
func (e *e2e) startUnmanaged(st api.Status, after time.Duration) {
	e.Helper()
	at := time.Now()
	args := e.restarted(st.Primary, after)
	e.takenOver(st.Primary, at, 20*time.Second)
	e.endLoser(st.Primary, args)
}

// restarted kills a node's mysqld and, after a delay, starts it without its agent.
func (e *e2e) restarted(node string, after time.Duration) (args []string) {
	e.Helper()
	args, err := process.CommandLine(e.PIDs(node, "mysqld")[0])
	if err != nil {
		e.Fatal(err)
	}
	args = slices.DeleteFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "--init-file=") }) // the agent has removed that file
	e.kill(node, sandbox.KillMysqld)
	e.wait(after)
	unmanaged := exec.Command(args[0], args[1:]...)
	if err := unmanaged.Start(); err != nil {
		e.Fatal(err)
	}
	go func() { _ = unmanaged.Wait() }()
	return args
}

// purge rotates a server's binary log and purges the older files.
func (e *e2e) purge(node string) {
	e.Helper()
	db := e.root(node)
	_, err := db.ExecContext(e.Context(), "FLUSH BINARY LOGS")
	var name string
	if err == nil {
		_, name, err = logRange(e.Context(), db)
	}
	if err != nil {
		e.Fatalf("purge %s: %v", node, err)
	}
	e.eventually(10*time.Second, "older logs of "+node+" are purged: MySQL keeps those that a replica still reads", func() (bool, string) {
		var oldest string
		_, err := db.ExecContext(e.Context(), "PURGE BINARY LOGS TO '"+name+"'")
		if err == nil {
			oldest, _, err = logRange(e.Context(), db)
		}
		return err == nil && oldest == name, fmt.Sprint(oldest, " ", err)
	})
}

func (e *e2e) wait(d time.Duration) {
	select {
	case <-time.After(d):
	case <-e.Context().Done():
	}
}

// settings checks the semi-sync and read-only settings of every server.
func (e *e2e) settings(st api.Status) {
	e.Helper()
	for _, n := range st.Nodes {
		if n.Mysqld != "running" {
			continue
		}
		db, primary := e.root(n.Name), n.Name == st.Primary
		// An acker that a fault has thrown out may be leaving the ack set, to enter it again.
		e.eventually(10*time.Second, fmt.Sprintf("the settings of %s (primary: %v)", n.Name, primary), func() (bool, string) {
			var ro, source, replica, noReplica bool
			var k int
			err := db.QueryRowContext(e.Context(), "SELECT @@global.super_read_only, @@global.rpl_semi_sync_source_enabled, @@global.rpl_semi_sync_replica_enabled, "+
				"@@global.rpl_semi_sync_source_wait_no_replica, @@global.rpl_semi_sync_source_wait_for_replica_count").Scan(&ro, &source, &replica, &noReplica, &k)
			seen := fmt.Sprintf("super_read_only %v, source %v, replica %v, wait_no_replica %v, count %d, %v", ro, source, replica, noReplica, k, err)
			if err != nil || ro == primary || source != primary || primary && (!noReplica || k != 1) {
				e.Fatalf("settings of %s (primary: %v): %s", n.Name, primary, seen)
			}
			return replica == (!primary && strings.Contains(os.Getenv("HA_LAYOUT"), "mysqld")), seen
		})
	}
}

// quickFaults selects the default sample, with faults of each kind. make suite NAME=faults runs all of them.
const quickFaults = "^mysqld of the primary frozen|until another took over|starts after 1 s|needs the seal|others purged|errant|account dropped|threads stopped by hand|switched off by hand|ack is dropped|commits wait"

// replicasOnly matches the faults that require the replicas' servers to be the only ackers.
var replicasOnly = regexp.MustCompile("^an ack is dropped|^switchover while commits wait")

// TestFaults injects faults under load: a sample, all of them (HA_FAULTS=all), or those whose
// names match HA_FAULT_ONLY.
//
//ha:run mysql=long mariadb=long
//ha:run mysql=release HA_FAULTS=all
func TestFaults(t *testing.T) {
	e := newE2E(t, "127.0.59.0")
	choice := os.Getenv("HA_FAULT_ONLY")
	if choice == "" && os.Getenv("HA_FAULTS") != "all" {
		choice = quickFaults
	}
	only, err := regexp.Compile(choice)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range slices.Concat(faults, replicationFaults) {
		if !only.MatchString(f.name) || strings.Contains(os.Getenv("HA_LAYOUT"), "witness") && replicasOnly.MatchString(f.name) {
			continue
		}
		switched := replicasOnly.MatchString(f.name) && os.Getenv("HA_LAYOUT") == ""
		if switched {
			e.byMysqld()
		}
		before := e.healthy()
		at := time.Now()
		f.inject(e, before)
		e.grow(50)
		struck := time.Now()
		after := e.healthy()
		t.Logf("%s: %s then %s, epoch %d to %d, longest gap %s, well %s later", f.name, before.Primary, after.Primary, before.Epoch, after.Epoch,
			load.Gap(e.load.Acks(), at, time.Now()).Round(time.Millisecond), time.Since(struck).Round(10*time.Millisecond))
		if is := after.Primary != before.Primary; f.moves != maybe && is != (f.moves == moved) {
			t.Errorf("%s: the primary was %s and is %s", f.name, before.Primary, after.Primary)
		}
		if switched {
			e.must(e.AcksBy(t.Context(), raftfsm.AcksByAgent))
		}
		e.settings(after)
	}
	e.check()
}
