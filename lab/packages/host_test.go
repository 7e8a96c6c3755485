package packages_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/lab/hosts"
	"ha/lab/hosts/hoststest"
)

const (
	stepTimeout    = 3 * time.Minute
	commandTimeout = 15 * time.Minute
)

// linkMySQL puts the server and its client where a package would. The server may have the path of its plugins compiled in.
const linkMySQL = `mkdir -p ".$(dirname "$mysql")"
[[ -e .$mysql ]] || ln -s /opt ".$mysql"
ln -s /opt/bin/mysqld usr/sbin/mysqld
ln -s /opt/bin/mysql usr/bin/mysql`

var must = hoststest.Must

// host is a machine with systemd.
type host struct{ *hoststest.Host }

// cgroup creates a control group for the test, which systemd treats as a machine's root.
func cgroup(t *testing.T, name string) *os.File {
	t.Helper()
	at, err := exec.Command("findmnt", "-n", "-t", "cgroup2", "-o", "TARGET").Output()
	mounted, _, _ := strings.Cut(strings.TrimSpace(string(at)), "\n")
	if err != nil || mounted == "" {
		t.Skip("no cgroup2 here, which systemd needs")
	}
	dir := filepath.Join(mounted, fmt.Sprintf("ha-%d-%s", os.Getpid(), name))
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Skip("no control group can be made here:", err)
	}
	t.Cleanup(func() {
		polltest.Eventually(t, 20*time.Second, dir+" is removed", func() bool {
			// The groups of its services are inside it, and must go first.
			return exec.Command("find", dir, "-depth", "-type", "d", "-exec", "rmdir", "{}", "+").Run() == nil
		})
	})
	f, err := os.Open(dir)
	must(t, err)
	t.Cleanup(func() { _ = f.Close() })
	return f
}

// newHost boots a host and waits until systemd has started its units.
func newHost(t *testing.T, n *hosts.Network, name, addr string) *host {
	t.Helper()
	server, err := filepath.Abs(mysqld(t))
	must(t, err)
	h := &host{hoststest.Boot(t, n, hosts.Config{Name: name, Addr: addr, Root: *root, Mysqld: server, Setup: linkMySQL, Cgroup: cgroup(t, name)}, commandTimeout)}
	h.until("it is up", time.Minute, func() bool {
		out, _ := h.Try("systemctl is-system-running")
		return strings.HasPrefix(out, "running") || strings.HasPrefix(out, "degraded")
	})
	h.Exec("useradd --system mysql")
	return h
}

// says checks that the commands' output contains want.
func (h *host) says(want, text string) {
	h.Helper()
	if out := h.Exec(text); !strings.Contains(out, want) {
		h.Errorf("%s: %s does not say %q", h.Name, text, want)
	}
}

func (h *host) until(what string, bound time.Duration, is func() bool) {
	h.Helper()
	polltest.Eventually(h.T, bound, h.Name+": "+what, is)
}
