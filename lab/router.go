package lab

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/go-sql-driver/mysql"
	"golang.org/x/sys/unix"

	"ha/lab/stage"
)

// Router is an application's machine that runs `ha router`. Its methods must not be called concurrently.
type Router struct {
	Client

	lab     *Lab
	process *os.Process   // nil after Stop
	exited  chan struct{} // closed when process has exited
}

// AddRouter adds a machine named r1, r2, … and starts its router, which is configured with one agent only.
func (l *Lab) AddRouter(ctx context.Context) (*Router, error) {
	i := len(l.Routers) + 1
	machine, err := l.net.Connect(fmt.Sprintf("r%d", i), fmt.Sprintf("%s%d", network, 150+i))
	if err != nil {
		return nil, err
	}
	r := &Router{lab: l, Client: Client{machine}}
	l.Routers = append(l.Routers, r)
	mysql.RegisterDialContext(l.dialName(r.Name), r.Dial)
	credential, err := stage.Output(stage.Command(ctx, l.Binary, "router", "credential", "--secret-file", l.Hosts[0].Path(secretFile)))
	if err != nil {
		return nil, err
	}
	if err := os.WriteFile(r.file("credential"), []byte(credential), 0o600); err != nil {
		return nil, err
	}
	if err := os.RemoveAll(r.file("state")); err != nil { // of an earlier lab in this directory
		return nil, err
	}
	return r, r.Start()
}

func (r *Router) file(kind string) string { return filepath.Join(r.lab.Dir, r.Name+"."+kind) }

// DSN returns the application's DSN through the router. wait is the read timeout.
func (r *Router) DSN(wait time.Duration) string { return r.lab.DSN(r.Name, "127.0.0.1", wait) }

// Start starts the router after Stop. It does not restart a router that has crashed, so that crashes are noticed.
func (r *Router) Start() error {
	if r.process != nil {
		return nil
	}
	log, err := os.OpenFile(r.file("log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := stage.Command(context.Background(), r.lab.Binary, "router", "--name", r.Name, "--agent", r.lab.Hosts[0].Addr,
		"--credential-file", r.file("credential"), "--state-dir", r.file("state"), "--listen", "127.0.0.1:3306", "--stop-timeout", "2s")
	if r.lab.DNS != nil {
		if err := os.WriteFile(r.file("resolv"), []byte(resolvConf()), 0o600); err != nil {
			return err
		}
		private := []string{"-m", "sh", "-c", `mount --bind "$0" /etc/resolv.conf && exec "$@"`, r.file("resolv")}
		cmd = stage.Command(context.Background(), "unshare", append(private, cmd.Args...)...)
	}
	cmd.Stderr = log
	started, exited := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(exited)
		// The router is killed when the thread that started it ends, so that thread waits for it.
		err = r.Do(func() error {
			if err := cmd.Start(); err != nil {
				return err
			}
			close(started)
			return cmd.Wait()
		})
	}()
	select {
	case <-started:
		r.process, r.exited = cmd.Process, exited
		return nil
	case <-exited:
		return fmt.Errorf("start the router of %s: %w", r.Name, err)
	}
}

// Signal signals the router if it runs.
func (r *Router) Signal(sig unix.Signal) {
	if r.process != nil {
		_ = r.process.Signal(sig)
	}
}

// Stop sends sig to the router, even a suspended one, and waits until it has exited. It fails if the router had
// already exited by itself.
func (r *Router) Stop(sig unix.Signal) error {
	if r.process == nil {
		return nil
	}
	if err := r.process.Signal(sig); err != nil {
		return fmt.Errorf("the router of %s: %w; see %s", r.Name, err, r.file("log"))
	}
	r.Signal(unix.SIGCONT)
	select {
	case <-r.exited:
		r.process = nil
		return nil
	case <-time.After(20 * time.Second):
		return fmt.Errorf("the router of %s survives %s", r.Name, unix.SignalName(sig))
	}
}

// LoseFrom drops what the machine receives from these TCP ports of all hosts, in place of earlier losses. A request
// that is sent next still arrives, but its answer does not.
func (r *Router) LoseFrom(ports ...int) error {
	rules := "*filter\n:INPUT ACCEPT [0:0]\n"
	for _, port := range ports {
		rules += fmt.Sprintf("-A INPUT -i eth0 -p tcp --sport %d -j DROP\n", port)
	}
	return setFilter(r.Endpoint, rules+"COMMIT\n")
}

func (r *Router) remove() {
	_ = r.Stop(unix.SIGKILL)
	mysql.DeregisterDialContext(r.lab.dialName(r.Name))
	r.Close()
}
