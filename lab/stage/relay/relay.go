// Package relay runs `ha router` or HAProxy in front of a benchmark's sandbox. Start with [Relay].
package relay

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"ha/commands/sandbox"
	"ha/internal/polltest"
	"ha/lab/load"
	"ha/lab/manual"
	"ha/lab/stage"
)

// guide has the configuration of HAProxy that the manual recommends.
const guide = "docs/guides/routing.md"

// Relay is a process that forwards connections to the primary.
type Relay struct {
	Addr string // host:port for MySQL clients
	HTTP string // host:port of a router's metrics
	cmd  *exec.Cmd
	log  string
}

// Router starts `ha router` with its default settings, except for flags. It serves HTTP on the next port.
func Router(ctx context.Context, st *stage.Stage, port int, flags ...string) (*Relay, error) {
	credential, err := stage.Output(stage.Command(ctx, st.Binary, "router", "credential", "--secret-file", filepath.Join(st.Sandbox.Dir, "secret")))
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(st.Dir, "router-")
	if err != nil {
		return nil, err
	}
	file := filepath.Join(dir, "credential")
	if err := os.WriteFile(file, []byte(credential), 0o600); err != nil {
		return nil, err
	}
	r := &Relay{Addr: address(st, port), HTTP: address(st, port+1), log: filepath.Join(dir, "log")}
	r.cmd = stage.Command(ctx, st.Binary, append([]string{"router", "--agent", st.Nodes[0].Agent, "--credential-file", file,
		"--listen", r.Addr, "--http", r.HTTP, "--name", fmt.Sprint("bench-", port), "--state-dir", dir}, flags...)...)
	return r, r.start(ctx)
}

// WithHAProxy calls run with a new sandbox behind HAProxy, and then removes both.
func WithHAProxy(ctx context.Context, binary, base string, run func(context.Context, *stage.Stage, *Relay) error) error {
	st, err := stage.Up(ctx, binary, base)
	if err != nil {
		return err
	}
	defer st.Down()
	if err := st.PrintVersion(ctx); err != nil {
		return err
	}
	haproxy, err := startHAProxy(ctx, st)
	if err != nil {
		return err
	}
	defer haproxy.Stop()
	return run(ctx, st, haproxy)
}

// startHAProxy restarts the agents with health checks, and starts HAProxy with the guide's first configuration.
func startHAProxy(ctx context.Context, st *stage.Stage) (*Relay, error) {
	page, err := manual.Read(guide, "")
	if err != nil {
		return nil, fmt.Errorf("%w: run this command in the repository", err)
	}
	configs := page.Code("haproxy")
	if len(configs) == 0 {
		return nil, fmt.Errorf("%s has no configuration for HAProxy", guide)
	}
	config := strings.ReplaceAll(configs[0], "bind 127.0.0.1:", "bind "+host(st.Nodes[0])+":")
	for i, n := range st.Nodes {
		config = strings.ReplaceAll(config, fmt.Sprintf("10.0.0.%d:3306", i+1), n.MySQL)
		if err := enableChecks(ctx, st, n); err != nil {
			return nil, err
		}
	}
	for line := range strings.Lines(config) {
		if f := strings.Fields(line); len(f) > 2 && f[0] == "server" && !strings.HasPrefix(f[2], "127.") {
			return nil, fmt.Errorf("%s names the server %s, for which the sandbox has no node", guide, f[2])
		}
	}
	if _, err := st.HealthyPrimary(ctx); err != nil {
		return nil, err
	}
	file := filepath.Join(st.Dir, "haproxy.cfg")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		return nil, err
	}
	r := &Relay{Addr: address(st, 3307), log: filepath.Join(st.Dir, "haproxy.log")}
	r.cmd = stage.Command(ctx, stage.Dependency("haproxy/bin/haproxy"), "-db", "-f", file)
	if err := r.start(ctx); err != nil {
		return nil, err
	}
	// HAProxy uses every server until it has checked it.
	_, err = polltest.Until(ctx, 30*time.Second, func() error {
		if len(regexp.MustCompile(`mysql-writes/\S+ is DOWN`).FindAllString(r.Log(), -1)) < len(st.Nodes)-1 {
			return errors.New("HAProxy still sends writes to replicas")
		}
		return nil
	})
	if err != nil {
		r.Stop()
	}
	return r, err
}

func enableChecks(ctx context.Context, st *stage.Stage, n sandbox.Node) error {
	file := filepath.Join(st.NodeDir(n.Name), "ha.toml")
	config, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	if err := os.WriteFile(file, fmt.Appendf(config, "\n[http]\nlisten = \"%s:8802\"\n", host(n)), 0o600); err != nil {
		return err
	}
	if _, err := st.Kill(n.Name, sandbox.KillAgent); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	_, err = st.Start(ctx, n.Name)
	return err
}

func host(n sandbox.Node) string {
	h, _, _ := net.SplitHostPort(n.Agent)
	return h
}

func address(st *stage.Stage, port int) string {
	return net.JoinHostPort(host(st.Nodes[0]), strconv.Itoa(port))
}

// start returns when a client can log in.
func (r *Relay) start(ctx context.Context) error {
	log, err := os.Create(r.log)
	if err != nil {
		return err
	}
	defer log.Close()
	r.cmd.Stdout, r.cmd.Stderr = log, log
	if err := r.cmd.Start(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	_, err = polltest.Until(ctx, 30*time.Second, func() error {
		session, err := load.Idle(ctx, stage.App(r.Addr).DSN(), 1)
		if err == nil {
			session.Close()
		}
		return err
	})
	if err != nil {
		r.Stop()
		return fmt.Errorf("log in through %s: %w\n%s", r.cmd.Path, err, r.Log())
	}
	return nil
}

// Used returns the relay's resource usage.
func (r *Relay) Used() (stage.Used, error) { return stage.UsedBy(r.cmd.Process.Pid) }

// Log returns the last lines of the relay's output.
func (r *Relay) Log() string {
	text, _ := os.ReadFile(r.log)
	lines := strings.SplitAfter(string(text), "\n")
	return strings.Join(lines[max(0, len(lines)-40):], "")
}

// LogLines returns the lines of the relay's output that contain text.
func (r *Relay) LogLines(text string) []string {
	all, _ := os.ReadFile(r.log)
	return slices.DeleteFunc(strings.Split(string(all), "\n"), func(line string) bool { return !strings.Contains(line, text) })
}

// Stop kills the relay.
func (r *Relay) Stop() {
	_ = r.cmd.Process.Kill()
	_ = r.cmd.Wait()
}
