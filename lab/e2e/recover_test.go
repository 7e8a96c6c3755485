package e2e

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"ha/api"
	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/lab/load"
	"ha/lab/stage"
	"ha/mysqlctl/mysqltest"
)

// A majority of hosts is lost under load, and a survivor recovers the cluster. Writes resume, and no
// guaranteed row is lost. If the lost hosts return together with their old directories, they exit
// although they would be a majority of the old cluster. They can join as new nodes.
func TestRecover(t *testing.T) {
	for _, c := range []struct {
		name, base  string
		nodes, lost int
		primary     bool // the primary is lost, so data loss must be accepted
	}{
		{"two of three, with the primary", "127.0.242.0", 3, 2, true},
		{"three of five replicas", "127.0.187.0", 5, 3, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			e := newWide(t, c.base, c.nodes)
			before := e.healthy()
			lost, up := e.split(before, c.lost, c.primary)
			died := time.Now()
			for _, n := range lost {
				e.kill(n, sandbox.KillHost)
			}
			e.eventually(30*time.Second, "nothing can be decided", func() (bool, string) {
				st := e.status()
				return st.Health == api.HealthNoQuorum, string(st.Health)
			})
			e.eventually(20*time.Second, "the lease is over", func() (bool, string) { return time.Since(died) > 8*time.Second, "" })
			count := e.load.Count()

			on := e.recovers(up, lost)
			code, said := e.local(append(e.recoverArgs(on, lost), "--allow-data-loss")...)
			if code != 0 || !strings.Contains(said, "recovered: ") {
				t.Fatalf("exit code %d: %s", code, said)
			}
			took := time.Now()
			e.grow(200)
			t.Logf("recovered on %s: %s", on, said)
			if code, said := e.local(append(e.recoverArgs(on, lost), "--dry-run")...); code != coded.ExitRefused || !strings.Contains(said, "HA-QUORUM") {
				t.Errorf("once more: exit code %d: %s", code, said)
			}

			e.comeBack(lost)
			e.grow(200)
			for _, a := range e.load.Acks() {
				if a.At.After(took) && slices.Contains(lost, a.Server) {
					t.Fatalf("%s acknowledged %v after it was given up", a.Server, a.Row)
				}
			}

			for _, n := range lost {
				e.joinAsNew(n, up)
			}
			if c.primary { // it may hold rows that were given up, and is then rebuilt only on request
				rebuild := []string{"rebuild", "--config", e.configOf(on), "--node", before.Primary, "--from", on}
				e.eventually(time.Minute, "the former primary can be rebuilt", func() (bool, string) {
					code, said := e.local(append(rebuild, "--dry-run")...)
					return code == 0, said
				})
				if code, said := e.local(append(rebuild, "--wait", "50s")...); code != 0 {
					t.Fatalf("ha rebuild: exit code %d: %s", code, said)
				}
			}
			after := e.healthy()
			if len(after.Nodes) != c.nodes || slices.Contains(lost, after.Primary) {
				t.Errorf("%d nodes, primary %s", len(after.Nodes), after.Primary)
			}
			promised := slices.DeleteFunc(e.load.Stop(), func(a load.Ack) bool {
				return c.primary && a.At.After(died.Add(-time.Second)) && a.At.Before(took) // that loss was accepted
			})
			v, err := load.Check(e.Context(), e.Servers, promised, -1, 60*time.Second)
			if err != nil {
				t.Fatal(err)
			}
			if !v.OK() || int64(len(promised)) < count/2 {
				t.Errorf("rows were lost: %s", v)
			}
			t.Log(v)
		})
	}
}

// newWide is newE2E with more nodes.
func newWide(t *testing.T, base string, nodes int) *e2e {
	t.Helper()
	mysqltest.Mysqld(t)
	st, err := stage.Up(t.Context(), "", base)
	if err != nil {
		t.Fatal(err)
	}
	for len(st.Nodes) < nodes && err == nil {
		var n sandbox.Node
		if n, err = st.Add(t.Context()); err == nil {
			var dsn string
			dsn, err = st.DSN(n.Name)
			st.Servers = append(st.Servers, load.Server{Name: n.Name, DSN: dsn})
		}
	}
	if err == nil {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		_, err = st.AwaitHealthy(ctx, nil)
	}
	if err != nil {
		st.Down()
		t.Fatal(err)
	}
	return loaded(t, st)
}

// split chooses the hosts to lose and those that survive.
func (e *e2e) split(st api.Status, lost int, primary bool) (gone, up []string) {
	for _, n := range st.Nodes {
		if n.Name == st.Primary == primary {
			gone = append([]string{n.Name}, gone...)
		} else {
			up = append(up, n.Name)
		}
	}
	for len(gone) > lost {
		up, gone = append(up, gone[len(gone)-1]), gone[:len(gone)-1]
	}
	for len(gone) < lost {
		gone, up = append(gone, up[0]), up[1:]
	}
	return gone, up
}

func (e *e2e) configOf(node string) string { return filepath.Join(e.NodeDir(node), "ha.toml") }

func (e *e2e) recoverArgs(on string, lost []string) []string {
	args := []string{"recover", "--config", e.configOf(on), "--yes"}
	for _, n := range lost {
		args = append(args, "--lost", n)
	}
	return args
}

// recovers returns the surviving host on which ha recover must run.
func (e *e2e) recovers(up, lost []string) string {
	e.Helper()
	on := up[0]
	for range up {
		out, _ := exec.CommandContext(e.Context(), e.Binary, "recover", "--config", e.configOf(on), "--dry-run", "-o", "json").Output()
		var r api.Recovery
		if err := json.Unmarshal(out, &r); err != nil {
			e.Fatalf("%v: %s", err, out)
		}
		if r.Code == "HA-NEWER-LOG" {
			on, _, _ = strings.Cut(r.Text, " ")
			continue
		}
		if r.Exit != 0 || len(r.Lost) != len(lost) || len(r.Survivors) != len(up) || r.LastMajority == nil {
			e.Fatalf("on %s: %s", on, out)
		}
		return on
	}
	e.Fatal("each host sends to another one")
	return ""
}

// comeBack starts the lost hosts' agents with their old state. All must exit and stop their servers.
func (e *e2e) comeBack(lost []string) {
	e.Helper()
	ctx, cancel := context.WithTimeout(e.Context(), time.Minute)
	defer cancel()
	for try := range 2 { // the second start ends at once
		ended := map[string]*exec.Cmd{}
		began := time.Now()
		for _, n := range lost {
			log, err := os.OpenFile(e.AgentLog(n), os.O_WRONLY|os.O_APPEND, 0o600)
			if err != nil {
				e.Fatal(err)
			}
			defer log.Close()
			cmd := exec.CommandContext(ctx, e.Binary, "agent", "--config", e.configOf(n))
			cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = e.NodeDir(n), log, log, &syscall.SysProcAttr{Setsid: true}
			if err := cmd.Start(); err != nil {
				e.Fatal(err)
			}
			ended[n] = cmd
		}
		for n, cmd := range ended {
			_ = cmd.Wait()
			text, _ := os.ReadFile(e.AgentLog(n))
			if code := cmd.ProcessState.ExitCode(); code != coded.ExitRefused || !strings.Contains(string(text), coded.CodeLeftBehind) {
				e.Errorf("the agent of %s ended with exit code %d, start %d", n, code, try+1)
			}
			if pids := e.PIDs(n, "mysqld"); len(pids) > 0 {
				e.Errorf("mysqld of %s runs: %v", n, pids)
			}
		}
		e.Logf("start %d: %v ended within %v", try+1, lost, time.Since(began).Round(time.Millisecond))
	}
}

// joinAsNew joins a lost host as a new node, as the hint describes. MySQL's data is kept.
func (e *e2e) joinAsNew(node string, up []string) {
	e.Helper()
	if err := os.RemoveAll(filepath.Join(e.NodeDir(node), "agent")); err != nil {
		e.Fatal(err)
	}
	text, err := os.ReadFile(e.configOf(node))
	if err != nil {
		e.Fatal(err)
	}
	if !strings.Contains(string(text), "\njoin = ") { // this node bootstrapped the cluster
		var seeds []string
		for _, n := range e.Nodes {
			if slices.Contains(up, n.Name) {
				seeds = append(seeds, `"`+n.Agent+`"`)
			}
		}
		text = []byte("join = [" + strings.Join(seeds, ", ") + "]\n" + string(text))
		if err := os.WriteFile(e.configOf(node), text, 0o600); err != nil {
			e.Fatal(err)
		}
	}
	e.start(node)
}
