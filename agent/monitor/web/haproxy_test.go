package web

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"ha/internal/polltest"
)

// proxied is an agent with a fake mysqld that greets clients with its name.
type proxied struct {
	node      atomic.Pointer[Node]
	stopAgent context.CancelFunc
}

func startProxied(t *testing.T, name, host string, n Node, secure *tls.Config) *proxied {
	t.Helper()
	listen := func(port string) net.Listener {
		l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", host+":"+port)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = l.Close() })
		return l
	}
	ctx, stop := context.WithCancel(t.Context())
	p := &proxied{stopAgent: stop}
	p.node.Store(&n)
	s := New(Config{TLS: secure, Node: func() Node { return *p.node.Load() }, Log: slog.New(slog.DiscardHandler), Metrics: http.NotFoundHandler()})
	web, checks, server := listen("8802"), listen("8803"), listen("3306")
	go func() { _ = s.Serve(ctx, web) }()
	go func() { _ = s.ServeChecks(ctx, checks) }()
	go func() {
		for c, err := server.Accept(); err == nil; c, err = server.Accept() {
			_, _ = io.WriteString(c, name)
			_ = c.Close()
		}
	}()
	return p
}

// awaitServers waits until connections to an address reach exactly these servers.
func awaitServers(t *testing.T, addr string, want ...string) {
	t.Helper()
	polltest.Succeeds(t, 20*time.Second, fmt.Sprintf("%s leads to %q", addr, want), polltest.Described(func() (bool, string) {
		var got []string
		for range 9 {
			if c, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", addr); err == nil {
				_ = c.SetDeadline(time.Now().Add(time.Second))
				name, _ := io.ReadAll(c)
				_ = c.Close()
				got = append(got, string(name))
			}
		}
		slices.Sort(got)
		got = slices.Compact(got)
		return slices.Equal(got, want), fmt.Sprintf("it leads to %q", got)
	}))
}

// Each configuration in docs/guides/routing.md follows the roles, also with a certificate and when
// the primary's agent is gone.
func TestHAProxy(t *testing.T) {
	program := filepath.Join(os.Getenv("HA_DEPS_DIR"), "haproxy/bin/haproxy")
	if _, err := os.Stat(program); err != nil {
		t.Skip("NOT TESTED: no HAProxy in HA_DEPS_DIR; make deps-tests gets it")
	}
	page, err := os.ReadFile("../../../docs/guides/routing.md")
	if err != nil {
		t.Fatal(err)
	}
	configs := regexp.MustCompile("(?s)```haproxy\n(.*?)```").FindAllSubmatch(page, -1)
	if len(configs) != 2 {
		t.Fatalf("the page has %d configurations", len(configs))
	}
	certified := httptest.NewTLSServer(http.NotFoundHandler())
	t.Cleanup(certified.Close)
	for i, name := range []string{"HTTP check", "agent-check"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			network := fmt.Sprintf("127.2.%d.", 40+i)
			db1 := startProxied(t, "db1", network+"1", primary, certified.TLS)
			db2 := startProxied(t, "db2", network+"2", replica, certified.TLS)
			startProxied(t, "db3", network+"3", replica, nil)
			file := filepath.Join(t.TempDir(), "haproxy.cfg")
			text := strings.NewReplacer("10.0.0.", network, "127.0.0.1", network+"9").Replace(string(configs[i][1]))
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			cmd := exec.CommandContext(t.Context(), program, "-db", "-f", file)
			cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
			cmd.Stderr = t.Output()
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = cmd.Wait() })
			awaitServers(t, network+"9:3307", "db1")
			awaitServers(t, network+"9:3308", "db2", "db3")

			db1.stopAgent()
			db2.node.Store(&primary)
			awaitServers(t, network+"9:3307", "db2")
			awaitServers(t, network+"9:3308", "db3")

			// The same port speaks HTTPS.
			transport := certified.Client().Transport.(*http.Transport).Clone()
			transport.TLSClientConfig.ServerName = "example.com"
			defer transport.CloseIdleConnections()
			r, err := (&http.Client{Transport: transport, Timeout: 5 * time.Second}).Get("https://" + network + "2:8802/primary")
			if err != nil {
				t.Fatal(err)
			}
			if _ = r.Body.Close(); r.StatusCode != http.StatusOK {
				t.Errorf("HTTPS: %s", r.Status)
			}
		})
	}
}
