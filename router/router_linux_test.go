package router

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ha/internal/sdnotify"
	"ha/internal/wire"
)

// A router whose agent does not answer starts, says that it is unhealthy, and stops. The sandbox's tests run a
// router with a cluster.
func TestRunWithoutCluster(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(t.TempDir())
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	must(os.WriteFile("credential", []byte(wire.DeriveKeys(wire.NewSecret()).RouterCredential()), 0o600))
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	defer silent.Close()
	systemd, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: "notify"})
	must(err)
	defer systemd.Close()
	t.Setenv(sdnotify.SocketVariable, "notify")
	notified := func(want string) {
		t.Helper()
		must(systemd.SetDeadline(time.Now().Add(30 * time.Second)))
		got := make([]byte, 100)
		if n, err := systemd.Read(got); string(got[:n]) != want {
			t.Fatalf("systemd got %q, %v; want %s", got[:n], err, want)
		}
	}

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan error, 1)
	go func() {
		ended <- Run(ctx, Options{
			Name: "app1", Agents: []string{silent.Addr().String()}, CredentialFile: "credential", Listen: []string{"./mysql"}, HTTP: "./http",
			Wait: time.Second, MaxLag: time.Second, MaxConnections: 7, MaxPacket: maxPacket, Threads: 1,
		}, slog.New(slog.NewTextHandler(t.Output(), nil)), "v1")
	}()
	notified("READY=1")
	if dumpable, err := unix.PrctlRetInt(unix.PR_GET_DUMPABLE, 0, 0, 0, 0); dumpable != 0 || err != nil {
		t.Errorf("core dumps are possible: %d, %v", dumpable, err)
	}
	if n := runtime.GOMAXPROCS(0); n != 1 {
		t.Errorf("%d threads", n)
	}
	if status, body := get(t, "/health"); status != http.StatusServiceUnavailable {
		t.Errorf("/health: %d %s", status, body)
	}
	_, metrics := get(t, "/metrics")
	for _, want := range []string{
		`ha_router_info{router="app1",version="v1"} 1`, "ha_router_agents 0", "ha_router_primary_known 0",
		"ha_router_sessions_limit 7", `ha_router_sessions{port="read"} 0`, "# TYPE ha_router_sessions_moved_total counter",
	} {
		if !strings.Contains(metrics, "\n"+want+"\n") {
			t.Errorf("no %s in\n%s", want, metrics)
		}
	}

	stop()
	notified("STOPPING=1")
	select {
	case err := <-ended:
		must(err)
	case <-time.After(30 * time.Second):
		t.Fatal("the router does not stop")
	}
	if _, err := os.Stat("mysql"); err == nil {
		t.Error("the socket was left behind")
	}
}

// get requests a path from the socket named http in the current directory.
func get(t *testing.T, path string) (status int, body string) {
	t.Helper()
	client := http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{
		DialContext: func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", "http") },
	}}
	resp, err := client.Get("http://localhost" + path)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(text)
}
