package bare

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl/mysqltest"
)

// startTimeout is how long a server may take to start.
const startTimeout = time.Minute

// Settings configure a server.
type Settings struct {
	// Cnf is the path of a my.cnf. With it, a server gets only the options that it needs to replicate. Without it,
	// the server is configured like those of a sandbox.
	Cnf string
	// TLS makes a MariaDB with a my.cnf replicate with TLS. All other servers do that anyway.
	TLS     bool
	Options []string // they override all others
}

func (s Settings) likeSandbox() bool { return s.Cnf == "" }

// Server is one mysqld. Set the exported fields before Start, except DB, which Start sets.
type Server struct {
	Name   string
	Mysqld string   // the program
	Dir    string   // the server's own directory; see Data
	IP     string   // where it listens, on port 3306
	ID     int      // server_id
	Env    []string // more environment variables
	Settings
	DB *sql.DB // as root, over the unix socket

	script script
	cmd    *exec.Cmd
	exited chan struct{}
}

// Address returns the i-th address of the network that follows base, a sandbox's base address.
func Address(base string, i int) (string, error) {
	ip, err := netip.ParseAddr(base)
	for range 256 + i {
		ip = ip.Next()
	}
	return ip.String(), err
}

// Data returns the data directory.
func (s *Server) Data() string { return filepath.Join(s.Dir, "data") }

// Start starts the server on its existing data and waits until it responds. The extra options apply to
// this start only.
func (s *Server) Start(ctx context.Context, extra ...string) (err error) {
	s.script, err = scriptFor(ctx, s.Mysqld)
	if err != nil {
		return err
	}
	own, err := s.script.options(s)
	if err != nil {
		return err
	}
	socket := filepath.Join(s.Dir, "sock")
	defaults := []string{"--defaults-file=" + s.Cnf}
	if s.likeSandbox() {
		defaults = []string{"--no-defaults", "--event-scheduler=OFF",
			"--innodb-buffer-pool-size=64M", "--loose-innodb-redo-log-capacity=48M", "--max-connections=100", "--table-open-cache=400"}
	}
	args := slices.Concat(defaults, []string{
		"--datadir=" + s.Data(), "--socket=" + socket, "--pid-file=" + filepath.Join(s.Dir, "pid"),
		"--log-error=" + filepath.Join(s.Dir, "log.err"), "--bind-address=" + s.IP, "--port=3306", fmt.Sprintf("--server-id=%d", s.ID),
		"--log-bin=binlog", "--sync-binlog=1", "--innodb-flush-log-at-trx-commit=1",
	}, own, s.Options, extra)
	if os.Geteuid() == 0 {
		args = append(args, "--user=root")
	}
	s.cmd = exec.Command(s.Mysqld, args...)
	s.cmd.Env = append(os.Environ(), s.Env...)
	// mysqld must not outlive this program.
	s.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
	if err := s.cmd.Start(); err != nil {
		return err
	}
	exited := make(chan struct{})
	s.exited = exited
	go func(cmd *exec.Cmd) { _ = cmd.Wait(); close(exited) }(s.cmd)
	if s.DB == nil {
		db, err := sql.Open(mysqltest.Driver, "root@unix("+socket+")/?timeout=2s")
		if err != nil {
			return err
		}
		s.DB = db
	}
	return s.await(ctx, startTimeout, func(ctx context.Context) bool { return s.DB.PingContext(ctx) == nil })
}

// LogTail returns the end of the error log.
func (s *Server) LogTail() string {
	log, err := os.ReadFile(filepath.Join(s.Dir, "log.err"))
	if err != nil {
		return err.Error()
	}
	return string(log[max(0, len(log)-2000):])
}

// PID returns the process ID of mysqld.
func (s *Server) PID() int { return s.cmd.Process.Pid }

// Signal sends a signal to mysqld.
func (s *Server) Signal(sig syscall.Signal) error { return s.cmd.Process.Signal(sig) }

// Ended waits until the server has exited.
func (s *Server) Ended(ctx context.Context) error {
	select {
	case <-s.exited:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("stop %s: %w", s.Name, ctx.Err())
	}
}

// Exec executes statements in their order, until one fails.
func (s *Server) Exec(ctx context.Context, statements ...string) error {
	for _, stmt := range statements {
		if _, err := s.DB.ExecContext(ctx, stmt); err != nil {
			return fmt.Errorf("%s: %s: %w", s.Name, stmt, err)
		}
	}
	return nil
}

// await waits until ok holds. It fails at once if the server exits.
func (s *Server) await(ctx context.Context, bound time.Duration, ok func(context.Context) bool) error {
	ctx, cancel := context.WithTimeout(ctx, bound)
	defer cancel()
	var exited error
	_, err := polltest.Until(ctx, bound, func() error {
		if ok(ctx) {
			return nil
		}
		select {
		case <-s.exited:
			exited = fmt.Errorf("%s has exited:\n%s", s.Name, s.LogTail())
			return nil
		default:
			return fmt.Errorf("%s is not ready", s.Name)
		}
	})
	return errors.Join(err, exited)
}

// Close kills the server and removes its files.
func (s *Server) Close() {
	if s.DB != nil {
		s.DB.Close()
	}
	if s.cmd != nil && s.cmd.Process != nil {
		_ = s.cmd.Process.Kill()
		<-s.exited
	}
	os.RemoveAll(s.Dir)
}
