package e2e

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	"golang.org/x/sys/unix"

	"ha/api"
	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/mysqlctl/mysqltest"
)

// shutDown sends SHUTDOWN (as `mysqladmin shutdown` does) or RESTART to all nodes at once.
func (e *e2e) shutDown(how string, nodes ...string) {
	e.Helper()
	done := make(chan error, len(nodes))
	for _, n := range nodes {
		db := e.root(n)
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
			defer cancel()
			_, err := db.ExecContext(ctx, how)
			if errors.Is(err, mysql.ErrInvalidConn) { // killed before it could answer
				err = nil
			}
			done <- err
		}()
	}
	for range nodes {
		if err := <-done; err != nil {
			e.Error(err)
		}
	}
}

// Shuts down each mysqld in turn, then the replicas, then all. A shutdown is never mistaken for a
// hang, the servers restart automatically, and no acknowledged row is lost.
func TestMysqldStopped(t *testing.T) {
	e := newE2E(t, "127.0.77.0")
	replicas := func(st api.Status) (names []string) {
		for _, n := range st.Nodes {
			if n.Name != st.Primary {
				names = append(names, n.Name)
			}
		}
		return names
	}
	before, at := e.healthy(), time.Now()
	for _, pid := range e.PIDs(before.Primary, sandbox.KillMysqld) {
		if err := unix.Kill(pid, unix.SIGTERM); err != nil {
			t.Fatal(err)
		}
	}
	first := e.takenOver(before.Primary, at, 20*time.Second)
	t.Logf("%s took over after %v", first.Server, first.At.Sub(at).Round(time.Millisecond))
	if events := e.ha("events"); strings.Contains(events, "hangs") {
		t.Errorf("it is taken for a hang:\n%s", events)
	}
	if !slices.ContainsFunc(e.status().Issues, func(i api.Issue) bool { return i.Code == coded.CodeStopped && i.Node == before.Primary }) {
		t.Errorf("status does not say that an operator stopped it: %+v", e.status().Issues)
	}

	e.eventually(10*time.Second, "the kill is an event", func() (bool, string) {
		events := e.ha("events")
		return strings.Contains(events, before.Primary+": mysqld was killed (shutdown)"), events
	})

	before = e.healthy()
	restart := "RESTART"
	if mysqltest.OnMariaDB(t) { // it has no such statement
		restart = "SHUTDOWN"
	}
	old := map[string][]int{}
	for _, n := range replicas(before) {
		old[n] = e.PIDs(n, sandbox.KillMysqld)
	}
	e.shutDown(restart, replicas(before)...)
	for n, pids := range old { // the status is ok until the next report
		e.eventually(time.Minute, n+" runs a new mysqld", func() (bool, string) {
			now := e.PIDs(n, sandbox.KillMysqld)
			return len(now) > 0 && !slices.Contains(pids, now[0]), fmt.Sprint(now)
		})
	}
	if after := e.healthy(); after.Epoch != before.Epoch {
		t.Errorf("the replicas were stopped, and the primary changed: epoch %d became %d", before.Epoch, after.Epoch)
	}
	e.grow(50)

	before = e.healthy()
	e.shutDown("SHUTDOWN", replicas(before)...)
	e.shutDown("SHUTDOWN", before.Primary)
	e.eventually(60*time.Second, "another epoch", func() (bool, string) { return e.status().Epoch > before.Epoch, "" })
	e.healthy()
	e.grow(50)
	e.check()
}

// `ha mysqld stop` switches over first. mysqld then stays down, even across a restart of its
// agent, until `ha mysqld start`.
func TestMysqldCommand(t *testing.T) {
	e := newE2E(t, "127.0.78.0")
	before := e.healthy()
	name := before.Primary
	at := time.Now()
	if code, said := e.try("mysqld", "stop", name); code != coded.ExitOK || !strings.Contains(said, "is stopped") {
		t.Fatalf("exit code %d: %s", code, said)
	}
	if len(e.PIDs(name, sandbox.KillMysqld)) > 0 {
		t.Error("it runs")
	}
	t.Logf("another primary after %v", e.takenOver(name, at, 10*time.Second).At.Sub(at).Round(time.Millisecond))
	e.kill(name, sandbox.KillAgent)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	if _, err := e.Start(ctx, name); err == nil || len(e.PIDs(name, sandbox.KillAgent)) == 0 { // it waits for mysqld
		t.Errorf("its agent is to run, and its mysqld is not: %v", err)
	}
	if len(e.PIDs(name, sandbox.KillMysqld)) > 0 {
		t.Errorf("the next agent has started it; %s", filepath.Join(e.NodeDir(name), "agent.log"))
	}
	if !slices.ContainsFunc(e.status().Issues, func(i api.Issue) bool { return i.Code == coded.CodeKeptDown && i.Node == name }) {
		t.Errorf("status does not say why it is down: %+v", e.status().Issues)
	}
	for _, tc := range []struct {
		args []string
		code int
		says string
	}{
		{[]string{"mysqld", "stop", name}, coded.ExitOK, "is stopped"}, // it is already
		{[]string{"mysqld", "stop", "unknown"}, coded.ExitUsage, "no node"},
		{[]string{"mysqld", "stop"}, coded.ExitUsage, "NODE is missing"},
		{[]string{"mysqld", "start", name}, coded.ExitOK, "runs"},
		{[]string{"mysqld", "restart", name}, coded.ExitOK, "runs"},
	} {
		began := time.Now()
		if code, said := e.try(tc.args...); code != tc.code || !strings.Contains(said, tc.says) {
			t.Errorf("%v: exit code %d: %s", tc.args, code, said)
		}
		if tc.says == "runs" && !slices.Contains(e.status().AckSet, name) {
			t.Errorf("%v has returned before %s acknowledges", tc.args, name)
		}
		t.Logf("%v: %v", tc.args, time.Since(began).Round(time.Millisecond))
	}
	if after := e.healthy(); after.Epoch != before.Epoch+1 {
		t.Errorf("epoch %d became %d", before.Epoch, after.Epoch)
	}
	e.check()
}
