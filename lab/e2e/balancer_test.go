package e2e

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"ha/commands/sandbox"
	"ha/lab/load"
	"ha/lab/manual"
)

// checkEvery is how often the configuration in docs/guides/routing.md makes HAProxy check.
const checkEvery = 500 * time.Millisecond

// answering enables HTTP on all agents and returns their addresses. The text that more returns
// is appended to each node's configuration.
func (e *e2e) answering(more func(node, host string) string) (addr map[string]string) {
	e.Helper()
	addr = map[string]string{}
	for _, n := range e.Nodes {
		host, _, err := net.SplitHostPort(n.Agent)
		if err != nil {
			e.Fatal(err)
		}
		addr[n.Name] = host + ":8802"
		f, err := os.OpenFile(filepath.Join(e.NodeDir(n.Name), "ha.toml"), os.O_APPEND|os.O_WRONLY, 0)
		if err == nil {
			_, err = fmt.Fprintf(f, "\n[http]\nlisten = %q\n%s", addr[n.Name], more(n.Name, host))
			_ = f.Close()
		}
		if err != nil {
			e.Fatal(err)
		}
		e.kill(n.Name, sandbox.KillAgent)
		e.start(n.Name)
	}
	return addr
}

// beside runs a program until the test ends. Its output is logged if the test fails.
func beside(t *testing.T, program string, args ...string) {
	t.Helper()
	cmd := exec.Command(program, args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	said := &strings.Builder{}
	cmd.Stdout, cmd.Stderr = said, said
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("%s:\n%s", filepath.Base(program), said)
		}
	})
}

// haproxy starts HAProxy at an address, with the configuration in docs/guides/routing.md for the nodes of a
// network.
func haproxy(t *testing.T, network, at string) {
	t.Helper()
	program := filepath.Join(os.Getenv("HA_DEPS_DIR"), "haproxy/bin/haproxy")
	if _, err := os.Stat(program); err != nil {
		t.Skip("no HAProxy: make deps-tests gets it")
	}
	page, err := manual.Read("docs/guides/routing.md", "")
	if err != nil {
		t.Fatal(err)
	}
	configs := page.Code("haproxy")
	if len(configs) == 0 {
		t.Fatal("the page has no configuration")
	}
	text := strings.ReplaceAll(strings.ReplaceAll(configs[0], "10.0.0.", network+"."), "bind 127.0.0.1:", "bind "+at+":")
	file := filepath.Join(t.TempDir(), "haproxy.cfg")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	beside(t, program, "-db", "-f", file)
}

// The health checks follow the primary and never report two. Clients of HAProxy wait for a
// failover and two of its checks at most.
func TestBalancer(t *testing.T) {
	const network = "127.0.124"
	e := newE2E(t, network+".0")
	e.healthy()
	addr := e.answering(func(_, host string) string { return fmt.Sprintf("agent_check = \"%s:8803\"\n", host) })
	before := e.healthy()
	client := http.Client{Timeout: time.Second}
	takes := func(path string) (names []string) {
		for _, n := range e.Nodes {
			r, err := client.Get("http://" + addr[n.Name] + path)
			if err != nil {
				continue // its agent is being started
			}
			if _ = r.Body.Close(); r.StatusCode == http.StatusOK {
				names = append(names, n.Name)
			}
		}
		return names
	}
	e.eventually(10*time.Second, "one takes writes, two readers", func() (bool, string) {
		w, r := takes("/primary"), takes("/replica")
		return len(w) == 1 && w[0] == before.Primary && len(r) == 2, fmt.Sprint(w, r)
	})

	haproxy(t, network, network+".9")
	dsn := regexp.MustCompile(`tcp\([^)]*\)`).ReplaceAllString(e.Servers[0].DSN, "tcp("+network+".9:3307)")
	through, err := load.Roam(context.Background(), []load.Server{{Name: "haproxy", DSN: dsn}}, 4, 20*time.Millisecond)
	if err != nil {
		t.Fatal(err)
	}
	defer through.Stop()
	e.eventually(10*time.Second, "writes through HAProxy", func() (bool, string) { return through.Count() > 100, fmt.Sprint(through.Count()) })

	for _, fault := range []string{"killed", "switched over"} {
		before, at := e.healthy(), time.Now()
		if fault == "killed" {
			e.kill(before.Primary, sandbox.KillMysqld)
		} else {
			e.ha("switchover")
		}
		var noticed time.Duration
		e.eventually(20*time.Second, "another one takes writes", func() (bool, string) {
			w := takes("/primary")
			if len(w) > 1 {
				t.Errorf("two take writes: %s", w)
			}
			noticed = time.Since(at)
			return len(w) == 1 && w[0] != before.Primary, strings.Join(w, " ")
		})
		rows := through.Count()
		e.eventually(10*time.Second, "writes through HAProxy again", func() (bool, string) { return through.Count() > rows+100, fmt.Sprint(through.Count()) })
		own, _ := load.LongestGap(e.load.Acks(), at, time.Now())
		gap, _ := load.LongestGap(through.Acks(), at, time.Now())
		t.Logf("%s: balancers see the change after %s; clients of HAProxy waited %s, others %s", fault, noticed.Round(time.Millisecond), gap.Round(time.Millisecond), own.Round(time.Millisecond))
		if gap > own+2*checkEvery+500*time.Millisecond { // and a busy machine
			t.Errorf("%s: clients of HAProxy waited %s, others %s", fault, gap, own)
		}
	}
	through.Stop() // servers are compared while no client writes
	e.healthy()
	e.check()
}
