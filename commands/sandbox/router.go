package sandbox

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"ha/internal/coded"
	"ha/internal/fsutil"
	"ha/internal/wait"
)

// RouterName names the router where a node's name is expected. It is also the router's subdirectory, and the kind
// of its process.
const RouterName = "router"

const routerStartTimeout = 10 * time.Second

// Router holds the addresses of a sandbox's router.
type Router struct {
	Write string `json:"write"` // host:port
	Read  string `json:"read"`
}

// planRouter uses the usual ports, 6446 and 6447, with MySQL's default port. Another MySQL port gives other ports,
// so that sandboxes can share their addresses.
func planRouter(ip netip.Addr, mysqlPort int) *Router {
	port := 6446 + 2*(uint16(mysqlPort-DefaultMySQLPort)%10000)
	return &Router{Write: netip.AddrPortFrom(ip, port).String(), Read: netip.AddrPortFrom(ip, port+1).String()}
}

// DSN returns the go-sql-driver DSN for the application account on the write port.
func (r *Router) DSN() string { return appDSN(r.Write) }

// routerProcess starts, watches and kills the router of a sandbox that has one.
type routerProcess struct{ box *Sandbox }

func (r routerProcess) file(name string) string {
	return filepath.Join(r.box.NodeDir(RouterName), name)
}

func (r routerProcess) procs() []proc { return r.box.find(RouterName, RouterName) }

func (r routerProcess) running() bool { return len(r.procs()) > 0 }

func (r routerProcess) checkPorts() error {
	if r.running() {
		return nil
	}
	if err := portFree(r.box.Router.Write, false); err != nil {
		return err
	}
	return portFree(r.box.Router.Read, false)
}

// start starts the router unless it is running, and waits a while for it to find the primary. If it finds none,
// for example because the servers have no TLS, the rest of the sandbox is still usable, so that is not an error.
func (r routerProcess) start(ctx context.Context) (note string, err error) {
	if err := r.writeCredential(ctx); err != nil {
		return "", coded.Failed("write the router's credential: %w", err)
	}
	if r.running() {
		return "the router is already running", nil
	}
	if err := r.launch(); err != nil {
		return "", coded.Failed("start the router: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, routerStartTimeout)
	defer cancel()
	if err = r.await(ctx); errors.Is(err, context.DeadlineExceeded) {
		return "the router " + r.withoutPrimary(), nil
	}
	return "the router runs", err
}

func (r routerProcess) withoutPrimary() string {
	return "runs, but has no primary; the reason is in " + r.file("router.log")
}

func (r routerProcess) launch() error {
	s, dir := r.box, r.box.NodeDir(RouterName)
	// classify expects --state-dir first.
	args := []string{"router", "--state-dir", dir, "--name", "sandbox", "--credential-file", r.file("credential"),
		"--listen", s.Router.Write, "--read-listen", s.Router.Read, "--read-fallback", "--http", r.file("http.sock")}
	for _, n := range s.Nodes {
		args = append(args, "--agent", n.Agent)
	}
	return s.spawn(r.file("router.log"), args...)
}

// writeCredential replaces the credential, because the cluster's secret may have been rotated. A running
// router picks it up.
func (r routerProcess) writeCredential(ctx context.Context) error {
	if err := os.MkdirAll(r.box.NodeDir(RouterName), 0o700); err != nil {
		return err
	}
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, r.box.Binary, "router", "credential", "--secret-file", filepath.Join(r.box.Dir, "secret"))
	cmd.Stderr = &stderr
	credential, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("ha router credential: %w: %s", err, &stderr)
	}
	return fsutil.Replace(r.file("credential"), credential, 0o600)
}

func (r routerProcess) await(ctx context.Context) error {
	log := r.file("router.log")
	for !r.healthy(ctx) {
		if !r.running() {
			text, _ := os.ReadFile(log)
			return coded.Failed("the router has exited; its log ends with:\n%s", exitReason(text)).WithHint("Its log: %s", log)
		}
		if err := wait.For(ctx, pollEvery); err != nil {
			return err
		}
	}
	return nil
}

func (r routerProcess) healthy(ctx context.Context) bool {
	client := http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", r.file("http.sock"))
		},
	}}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://localhost/health", nil)
	if err != nil {
		return false
	}
	resp, err := client.Do(req)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}

func (r routerProcess) kill(what string) (int, error) {
	if what != KillHost {
		return 0, coded.Usage("the router has no %s", what).WithHint("Use: ha sandbox kill router host")
	}
	procs := r.procs()
	return len(procs), r.box.terminate(procs, unix.SIGKILL, 10*time.Second)
}
