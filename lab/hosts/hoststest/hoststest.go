// Package hoststest ties the hosts of package hosts to a test: they stop when the test ends, their commands are
// logged, and errors fail the test. Start with [NewNetwork] and [Boot]. [Watch] checks the cluster on such hosts.
package hoststest

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"ha/lab/hosts"
)

// NewNetwork creates a network until the test ends. It skips the test if this machine cannot run hosts.
func NewNetwork(t *testing.T) *hosts.Network {
	t.Helper()
	if m := hosts.Missing(); m != "" {
		t.Skip("NOT TESTED: cannot create hosts: " + m)
	}
	n, err := hosts.NewNetwork()
	Must(t, err)
	t.Cleanup(func() { n.Close() })
	return n
}

// Connect adds an endpoint until the test ends.
func Connect(t *testing.T, n *hosts.Network, name, addr string) *hosts.Endpoint {
	t.Helper()
	e, err := n.Connect(name, addr)
	Must(t, err)
	t.Cleanup(func() { e.Close() })
	return e
}

// Must ends the test if err is not nil.
func Must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Host is a booted host in a test.
type Host struct {
	*testing.T
	*hosts.Host
	Name  string // the host's, not the test's
	limit time.Duration
}

// diagnostics is the script whose output is logged for each host of a failed test.
const diagnostics = `timeout 5 ha status; [ ! -d /run/systemd/system ] || { systemctl --no-pager status ha; journalctl --no-pager -n 40 -u ha; }
	tail -n 40 /var/log/{ha,xenon,mysql/error}.log /var/lib/*.log /var/lib/ha/*.log; ls -la /run/mysqld /var/lib /var/lib/ha; ip -br address`

// Boot boots a host, by default in a temporary directory, until the test ends. Each of its scripts may run for limit.
func Boot(t *testing.T, n *hosts.Network, c hosts.Config, limit time.Duration) *Host {
	t.Helper()
	if c.Dir == "" {
		c.Dir = t.TempDir()
	}
	booted, err := n.Boot(t.Context(), c)
	Must(t, err)
	h := &Host{t, booted, c.Name, limit}
	t.Cleanup(func() {
		select {
		case <-h.Exited(): // another host may have its name or its process id by now
			return
		default:
		}
		if t.Failed() {
			console, readErr := os.ReadFile(c.Dir + "/console")
			out, err := h.Try(diagnostics)
			t.Logf("%s (%v):\n%s\n%s", h.Name, errors.Join(readErr, err), console, out)
		}
		h.Stop()
	})
	return h
}

// Try runs a script and returns its output.
func (h *Host) Try(script string) (string, error) { return h.TryWithin(h.limit, script) }

// TryWithin is like Try with another time limit.
func (h *Host) TryWithin(limit time.Duration, script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit) // the test's context ends before its cleanup
	defer cancel()
	out, err := h.Shell(ctx, script).CombinedOutput()
	if errors.Is(err, exec.ErrWaitDelay) { // a background process holds the pipe open
		err = nil
	}
	return string(out), err
}

// Exec runs a script that must succeed, logs it, and returns its output without surrounding space.
func (h *Host) Exec(script string) string {
	h.Helper()
	began := time.Now()
	out, err := h.Try(script)
	h.Logf("%s (%s)# %s\n%s", h.Name, time.Since(began).Round(100*time.Millisecond), strings.TrimSpace(script), out)
	if err != nil {
		h.Fatalf("%s: %v", h.Name, err)
	}
	return strings.TrimSpace(out)
}

// Write writes a file that only root can read.
func (h *Host) Write(path, text string) {
	h.Helper()
	Must(h.T, h.WriteFile(h.Context(), path, []byte(text), 0o600))
}

// CopyTo copies a file of the host to the same path on others, where only root can read it.
func (h *Host) CopyTo(path string, others ...*Host) {
	h.Helper()
	text, err := h.Shell(h.Context(), "cat "+path).Output()
	Must(h.T, err)
	for _, other := range others {
		other.Write(path, string(text))
	}
}
