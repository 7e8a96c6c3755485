package secret

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"ha/agent"
	"ha/api"
	"ha/config"
	"ha/internal/coded"
	"ha/internal/polltest"
	"ha/internal/porttest"
	"ha/internal/wire"
)

// cluster is three witnesses on this machine, each with a secret file of its own.
type cluster struct {
	t     *testing.T
	addrs []string
	files []string
}

func start(t *testing.T, secret string) *cluster {
	t.Helper()
	c := &cluster{t: t}
	ctx, stop := context.WithCancel(context.Background())
	t.Cleanup(stop)
	var agents sync.WaitGroup
	for i := range 3 {
		dir := t.TempDir()
		t.Cleanup(func() { stop(); agents.Wait() }) // before the directory is removed
		addr := porttest.Address(t, "127.0.0.1")
		file := filepath.Join(dir, "secret")
		if err := os.WriteFile(file, []byte(secret+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(file, 0o640); err != nil {
			t.Fatal(err)
		}
		cfg := config.Config{Name: fmt.Sprintf("n%d", i+1), Listen: addr, Witness: true, SecretFile: file,
			DataDir: filepath.Join(dir, "data"), RuntimeDir: filepath.Join(dir, "run"), Join: append([]string(nil), c.addrs...)}
		a, err := agent.New(cfg, slog.New(slog.DiscardHandler), "test")
		if err != nil {
			t.Fatal(err)
		}
		agents.Go(func() {
			if err := a.Run(ctx); err != nil {
				t.Errorf("%s: %v", cfg.Name, err)
			}
		})
		c.addrs, c.files = append(c.addrs, addr), append(c.files, file)
	}
	c.await(secret)
	return c
}

func (c *cluster) client(secret string) api.Client {
	c.t.Helper()
	id, err := wire.NewIdentity(wire.DeriveKeys(secret), "client")
	if err != nil {
		c.t.Fatal(err)
	}
	client := api.Client{HTTP: wire.HTTPClient(id), Addrs: c.addrs}
	c.t.Cleanup(client.HTTP.CloseIdleConnections)
	return client
}

// await waits until all agents are members and can reach each other. It authenticates with a secret.
func (c *cluster) await(secret string) {
	c.t.Helper()
	client := c.client(secret)
	polltest.Succeeds(c.t, time.Minute, "three agents see each other", polltest.Described(func() (bool, string) {
		var st api.Status
		ctx, cancel := context.WithTimeout(c.t.Context(), 5*time.Second)
		_, err := client.Get(ctx, api.PathStatus, &st)
		cancel()
		up := 0
		for _, n := range st.Nodes {
			if n.Agent == "up" {
				up++
			}
		}
		return err == nil && up == 3 && st.Coordinator != "", fmt.Sprintf("%v %+v", err, st.Nodes)
	}))
}

// secrets returns the contents of the secret files.
func (c *cluster) secrets() []string {
	c.t.Helper()
	var out []string
	for _, f := range c.files {
		text, err := os.ReadFile(f)
		if err != nil {
			c.t.Fatal(err)
		}
		if info, err := os.Stat(f); err != nil || info.Mode().Perm() != 0o640 {
			c.t.Errorf("the mode of %s has changed: %v %v", f, info.Mode(), err)
		}
		out = append(out, strings.TrimSpace(string(text)))
	}
	return out
}

// agents lists the agents from the status, as the command does.
func (c *cluster) agents(context.Context, wire.Secrets) ([]Agent, error) {
	var out []Agent
	for i, addr := range c.addrs {
		out = append(out, Agent{fmt.Sprintf("n%d", i+1), addr})
	}
	return out, nil
}

// Rotation works on running agents, resumes after any step, and invalidates the old secret.
func TestRotate(t *testing.T) {
	const old = "the secret of a test, long enough"
	c := start(t, old)
	var printed []string
	r := Rotation{Secret: old, Agents: c.agents, Progress: func(s string) { printed = append(printed, s) }}

	withDeadAgent := r
	withDeadAgent.Agents = func(ctx context.Context, s wire.Secrets) ([]Agent, error) {
		all, err := c.agents(ctx, s)
		return append(all, Agent{"n4", "127.0.0.1:1"}), err
	}
	_, err := withDeadAgent.Run(t.Context())
	var own *coded.Error
	if !errors.As(err, &own) || own.Exit != coded.ExitUnreachable || !strings.Contains(own.Hint, "ha remove n4 --gone") {
		t.Errorf("with an agent that is down: %v", err)
	}
	if got := c.secrets(); got[0] != old || got[2] != old {
		t.Fatalf("something was begun without it: %q", got)
	}
	thief := c.client(old) // keeps its connection open
	if _, err := thief.Get(t.Context(), api.PathPing, &api.Ping{}); err != nil {
		t.Fatal(err)
	}

	for step := 1; step <= 2; step++ { // interrupted after the first step, and after the second
		ctx, cancel := context.WithCancel(t.Context())
		r.Progress = func(s string) {
			if printed = append(printed, s); strings.HasPrefix(s, fmt.Sprint(step)) {
				cancel()
			}
		}
		r.Agents = func(ctx context.Context, s wire.Secrets) ([]Agent, error) {
			if ctx.Err() != nil {
				return nil, ctx.Err()
			}
			return c.agents(ctx, s)
		}
		if _, err := r.Run(ctx); err == nil {
			t.Error("an interrupted rotation returned no error")
		}
		r.Secret = c.secrets()[0] // as a command on an agent's host reads it
		c.await(r.Secret)
	}
	began := wire.ReadSecrets(c.secrets()[0])
	if began.Last != old || began.Uses == old {
		t.Fatalf("after two steps: %+v", began)
	}
	states, err := r.Run(t.Context())
	if err != nil {
		t.Fatal(err, printed)
	}
	for i, s := range c.secrets() {
		if s != began.Uses || states[i].Uses != s || states[i].File != c.files[i] {
			t.Errorf("%s has %q, not the secret that was begun with", c.files[i], s)
		}
	}
	c.await(began.Uses)
	r.Secret = old
	if _, err := r.Run(t.Context()); coded.ExitCode(err) != coded.ExitRefused {
		t.Errorf("the old secret: %v", err)
	}
	if _, err := thief.Get(t.Context(), api.PathPing, &api.Ping{}); err == nil {
		t.Error("a connection that the old secret had opened is still of use")
	}
	if len(printed) == 0 || printed[len(printed)-1] != "3 of 3: no agent accepts the old secret any more" {
		t.Errorf("it printed %q", printed)
	}
}

// An interrupted rotation is detected at any step, and each agent gets a secret that it accepts.
func TestPendingChange(t *testing.T) {
	type secrets = wire.Secrets
	before, accepts, uses, ended := secrets{Uses: "a"}, secrets{Uses: "a", Next: "b"}, secrets{Uses: "b", Last: "a"}, secrets{Uses: "b"}
	for _, c := range []struct {
		own    secrets
		agents []secrets
		want   change
		begun  bool
	}{
		{before, []secrets{before, before}, change{}, false},
		{before, []secrets{accepts, before}, change{"a", "b"}, true},
		{accepts, []secrets{accepts, before}, change{"a", "b"}, true},
		{accepts, []secrets{uses, accepts}, change{"a", "b"}, true},
		{uses, []secrets{uses, accepts}, change{"a", "b"}, true},
		{ended, []secrets{ended, uses}, change{"a", "b"}, true},
		{uses, []secrets{ended, uses}, change{"a", "b"}, true},
		{ended, []secrets{ended, ended}, change{}, false},
	} {
		states := map[string]api.SecretState{}
		for i, s := range c.agents {
			states[fmt.Sprint(i)] = api.SecretState{Uses: s.Uses, Next: s.Next, Last: s.Last}
		}
		got, begun := pendingChange(c.own, states)
		if got != c.want || begun != c.begun {
			t.Errorf("%+v and %+v: %+v %v", c.own, c.agents, got, begun)
		}
		for i, s := range c.agents {
			shown := got.credentials(states[fmt.Sprint(i)])
			if begun && shown.Uses != s.Uses && shown.Uses != s.Next && shown.Uses != s.Last {
				t.Errorf("%+v is asked with %+v", s, shown)
			}
		}
	}
}
