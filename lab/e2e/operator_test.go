package e2e

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"ha/commands/sandbox"
	"ha/health/status/explain"
	"ha/internal/coded"
	"ha/lab/load"
	"ha/raftfsm"
)

// After a crash of the primary, `ha explain` gives the cause and the successor, a drill switches
// over and back, and `ha connect` finds the primary. A client follows the events throughout.
func TestHands(t *testing.T) {
	e := newE2E(t, "127.0.186.0")
	followed := e.followed()
	before := e.healthy()
	at := time.Now()
	e.kill(before.Primary, sandbox.KillMysqld)
	e.takenOver(before.Primary, at, 20*time.Second)
	e.grow(50)
	gap := load.Gap(e.load.Acks(), at, time.Now())
	after := e.healthy()

	var explanation explain.Explanation
	e.eventually(10*time.Second, "what the coordinator saw", func() (bool, string) {
		explanation = explain.Explanation{}
		code, out := e.try("explain", "-o", "json")
		err := json.Unmarshal([]byte(out), &explanation)
		return code == 0 && err == nil && explanation.Change != nil && explanation.Change.Seen != nil, out
	})
	c := explanation.Change
	if c.Before != before.Primary || c.Primary != after.Primary || c.Epoch != after.Epoch || c.SeenBy != "the agent of "+before.Primary || c.Chosen == "" || c.Need != 2 || len(c.Seen.Nodes) < 2 {
		t.Errorf("%s crashed, and the explanation is %+v, seen %+v", before.Primary, c, c.Seen)
	}
	if waited := time.Duration(c.OutageMS) * time.Millisecond; waited == 0 || waited > gap+100*time.Millisecond {
		t.Errorf("writes waited %s, and the explanation says %s", gap, waited)
	}
	if now := explanation.Now; now == nil || now.Primary != after.Primary || len(now.Mysqld.Next) == 0 || len(now.Host.Next) == 0 {
		t.Errorf("what would follow: %+v", now)
	}
	_, text := e.try("explain")
	t.Logf("writes waited %s:\n%s", gap.Round(time.Millisecond), text)

	e.kill(after.Coordinator, sandbox.KillAgent) // another agent must serve the events
	// An agent can restart between two polls of the client, so this one stays down until it is replaced.
	e.awaitOtherCoordinator(after.Coordinator, 20*time.Second)
	e.start(after.Coordinator)
	e.drilled(e.healthy().Primary)
	e.connected()

	e.healthy() // the former primary follows a moment later than the drill ends
	if code, out := e.try("pause"); code != 0 {
		t.Fatal(out)
	}
	if code, out := e.try("drill", "--yes"); code != coded.ExitRefused || !strings.Contains(out, "HA-PAUSED") {
		t.Errorf("a drill while failover is paused: exit %d: %s", code, out)
	}
	followed(int(e.status().Epoch - before.Epoch))
	e.check()
}

// drilled runs a drill with a measuring client.
func (e *e2e) drilled(primary string) {
	e.Helper()
	login := filepath.Join(e.TempDir(), "my.cnf")
	text := fmt.Sprintf("[client]\nuser=%s\npassword=%q\ndatabase=%s\n", sandbox.AppUser, sandbox.AppPassword, sandbox.AppSchema)
	if err := os.WriteFile(login, []byte(text), 0o600); err != nil {
		e.Fatal(err)
	}
	at := time.Now()
	code, out := e.try("drill", "--yes", "--login", login, "--timeout", "50s")
	e.grow(20)
	e.Logf("exit %d, the load waited %s:\n%s", code, load.Gap(e.load.Acks(), at, time.Now()).Round(time.Millisecond), out)
	if code != 0 || strings.Count(out, "writes waited") < 2 || strings.Count(out, "the client waited") != 2 || !strings.Contains(out, primary+" is the primary, as before") {
		e.Errorf("the drill: exit %d: %s", code, out)
	}
	var left int
	if err := e.rootRow(e.Context(), primary, "SELECT COUNT(*) FROM information_schema.tables WHERE table_name LIKE 'ha\\_drill%'").Scan(&left); err != nil || left != 0 {
		e.Errorf("%d tables of the drill are left, %v", left, err)
	}
}

// connected checks which server the mysql client, found next to mysqld, connects to.
func (e *e2e) connected() {
	e.Helper()
	if _, err := os.Stat(filepath.Join(filepath.Dir(os.Getenv("HA_MYSQLD")), "mysql")); err != nil {
		e.Log("not tried: there is no mysql client beside this mysqld")
		return
	}
	run := func(config string, flags []string, more ...string) (string, int) {
		e.Helper()
		ctx, cancel := context.WithTimeout(e.Context(), 20*time.Second)
		defer cancel()
		args := append([]string{"connect", "--config", config}, flags...)
		cmd := exec.CommandContext(ctx, cmp.Or(e.client, e.Binary), append(append(args, "--", "--no-defaults", "-N"), more...)...)
		out, err := cmd.Output()
		var exit *exec.ExitError
		if err != nil && !errors.As(err, &exit) {
			e.Fatal(err)
		}
		return strings.TrimSpace(string(out)), cmd.ProcessState.ExitCode()
	}
	app := func(statement string, flags ...string) (string, int) {
		return run(e.ClientConfig(), flags, "-u"+sandbox.AppUser, "-p"+sandbox.AppPassword, "-e", statement)
	}
	if out, code := app("SELECT @@global.super_read_only"); out != "0" || code != 0 {
		e.Errorf("ha connect: super_read_only is %q, exit %d", out, code)
	}
	if out, code := app("SELECT @@global.super_read_only", "--replica"); out != "1" || code != 0 {
		e.Errorf("ha connect --replica: super_read_only is %q, exit %d", out, code)
	}
	if _, code := app("SELECT nothing"); code != 1 {
		e.Errorf("the client's exit code is 1, and ha connect gave %d", code)
	}
	// With the configuration of the primary's agent, the client connects locally.
	own := filepath.Join(e.NodeDir(e.status().Primary), "ha.toml")
	if out, code := run(own, nil, "-uroot", "-e", "SELECT CURRENT_USER()"); out != "root@localhost" || code != 0 {
		e.Errorf("ha connect on the primary's host: %q, exit %d", out, code)
	}
}

// followed follows the events until the returned function is called, which checks the number of
// changes of primary and that no event was repeated.
func (e *e2e) followed() func(changes int) {
	e.Helper()
	file := filepath.Join(e.TempDir(), "events")
	out, err := os.Create(file)
	if err != nil {
		e.Fatal(err)
	}
	defer out.Close()
	var talk bytes.Buffer
	cmd := exec.Command(cmp.Or(e.client, e.Binary), "events", "--follow", "-n", "1", "-o", "json", "--addr", e.Nodes[0].Agent, "--config", e.ClientConfig())
	cmd.Stdout, cmd.Stderr = out, &talk
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		e.Fatal(err)
	}
	e.Cleanup(func() {
		if cmd.ProcessState == nil {
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
		}
	})
	return func(changes int) {
		e.Helper()
		var text []byte
		e.eventually(10*time.Second, fmt.Sprintf("%d changes among the events", changes), func() (bool, string) {
			text, _ = os.ReadFile(file)
			return bytes.Count(text, []byte(`"kind":"settle"`)) >= changes, string(text)
		})
		_ = cmd.Process.Signal(os.Interrupt)
		_ = cmd.Wait()
		if code := cmd.ProcessState.ExitCode(); code != coded.ExitInterrupted || !strings.Contains(talk.String(), "now reading events from") {
			e.Errorf("ha events --follow: exit %d: %s", code, talk.String())
		}
		last := uint64(0)
		for line := range bytes.Lines(text) {
			var ev raftfsm.Event
			if err := json.Unmarshal(line, &ev); err != nil || ev.Index <= last {
				e.Errorf("after event %d: %s: %v", last, line, err)
			}
			last = ev.Index
		}
	}
}
