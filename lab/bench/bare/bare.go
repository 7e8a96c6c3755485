// Package bare runs three semi-sync servers and fails over as fast as a script could: no agents,
// no consensus and no records, with open connections, a pidfd and parallel steps. It is the
// baseline for ha's benchmarks and is not meant for real use.
package bare

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"ha/commands/sandbox"
	"ha/lab/load"
	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

// script has the steps that differ between the flavors.
type script interface {
	// options returns the options that a server needs to replicate.
	options(s *Server) ([]string, error)
	// semisync returns the options that make a server acknowledge as a replica and wait indefinitely as a primary.
	semisync() []string
	follow(ctx context.Context, s, primary *Server) error
	// promote opens the one of two replicas that has received more, and repoints the other.
	promote(ctx context.Context, rest []*Server) (*Server, error)
	// rejoin makes a dead primary a replica of its successor.
	rejoin(ctx context.Context, b *Cluster, old, primary *Server) error
}

func scriptFor(ctx context.Context, mysqld string) (script, error) {
	version, err := mysqlctl.InstalledVersion(ctx, mysqld)
	if mysqltest.IsMariaDB(version) {
		return mariaDB{}, nil
	}
	return mySQL{}, err
}

// attachTimeout is how long a replica may take to attach.
const attachTimeout = 10 * time.Second

// Cluster is three servers. The first is the initial primary.
type Cluster struct {
	Servers []*Server
	Dir     string // all files are below it

	mysqld   string
	programs []*Program
}

// Load returns the servers as targets for package load.
func (b *Cluster) Load() (servers []load.Server) {
	for _, s := range b.Servers {
		servers = append(servers, load.Server{Name: s.Name, DSN: fmt.Sprintf("app:app@tcp(%s:3306)/app?tls=preferred&timeout=2s", s.IP)})
	}
	return servers
}

// New starts a cluster in the network that follows base, a sandbox's base address.
func New(ctx context.Context, base string) (*Cluster, error) { return NewWith(ctx, base, Settings{}) }

// NewWith is like New with other settings than a sandbox's.
func NewWith(ctx context.Context, base string, settings Settings) (*Cluster, error) {
	mysqld, err := findMysqld()
	if err != nil {
		return nil, err
	}
	steps, err := scriptFor(ctx, mysqld)
	if err != nil {
		return nil, err
	}
	settings.Options = append(steps.semisync(), settings.Options...)
	b, err := newCluster(ctx, base, 3, settings)
	if err == nil {
		err = b.Servers[0].Exec(ctx, "SET GLOBAL rpl_semi_sync_source_enabled=ON")
	}
	if err != nil && b != nil {
		b.Close()
		return nil, err
	}
	return b, err
}

// Replicating is like New with the given server options, for a manager that configures the rest.
func Replicating(ctx context.Context, base string, options []string) (*Cluster, error) {
	return newCluster(ctx, base, 3, Settings{Options: options})
}

// Single starts one server, which has no replicas.
func Single(ctx context.Context, base string, settings Settings) (*Cluster, error) {
	return newCluster(ctx, base, 1, settings)
}

func newCluster(ctx context.Context, base string, size int, settings Settings) (*Cluster, error) {
	dir, err := os.MkdirTemp("", "ha-bare-")
	if err != nil {
		return nil, err
	}
	b := &Cluster{Dir: dir}
	b.mysqld, err = Template(ctx, filepath.Join(dir, "template"))
	if err == nil {
		err = b.start(ctx, base, size, settings)
	}
	if err != nil {
		b.Close()
		return nil, err
	}
	return b, nil
}

// Template initializes a data directory and returns the mysqld that it used.
func Template(ctx context.Context, dir string) (mysqld string, err error) {
	if mysqld, err = findMysqld(); err == nil {
		err = sandbox.InitData(ctx, mysqld, dir)
	}
	return mysqld, err
}

// IsMariaDB reports whether the servers of this package are MariaDB.
func IsMariaDB(ctx context.Context) (bool, error) {
	mysqld, err := findMysqld()
	if err != nil {
		return false, err
	}
	version, err := mysqlctl.InstalledVersion(ctx, mysqld)
	return mysqltest.IsMariaDB(version), err
}

func findMysqld() (string, error) {
	self, err := filepath.Abs("ha") // only the directory matters: it contains .deps
	if err != nil {
		return "", err
	}
	return sandbox.FindMysqld("", self)
}

// start starts the servers and makes the first the primary.
func (b *Cluster) start(ctx context.Context, base string, size int, settings Settings) error {
	for i := 1; i <= size; i++ {
		ip, err := Address(base, i)
		if err != nil {
			return err
		}
		name := fmt.Sprintf("b%d", i)
		s := &Server{Name: name, Mysqld: b.mysqld, Dir: filepath.Join(b.Dir, name), IP: ip, ID: i, Settings: settings}
		b.Servers = append(b.Servers, s)
		if err := b.copyTemplate(s); err != nil {
			return err
		}
		if err := s.Start(ctx); err != nil {
			return err
		}
	}
	p := b.Servers[0]
	err := p.Exec(ctx, "SET GLOBAL super_read_only=OFF", "SET GLOBAL read_only=OFF",
		"CREATE DATABASE app", "CREATE TABLE app.barrier (i INT AUTO_INCREMENT PRIMARY KEY)",
		"CREATE USER app@'%' IDENTIFIED BY 'app'", "GRANT ALL ON app.* TO app@'%'",
		"CREATE USER repl@'%' IDENTIFIED BY 'repl'", "GRANT REPLICATION SLAVE, BACKUP_ADMIN ON *.* TO repl@'%'")
	if err != nil {
		return err
	}
	for _, s := range b.Servers[1:] {
		if err := s.script.follow(ctx, s, p); err != nil {
			return err
		}
	}
	return nil
}

// copyTemplate gives a server fresh data.
func (b *Cluster) copyTemplate(s *Server) error {
	s.ID += 10 // a replica skips what a server with its own id wrote
	return errors.Join(os.MkdirAll(s.Dir, 0o700), os.RemoveAll(s.Data()), sandbox.CopyData(filepath.Join(b.Dir, "template"), s.Data()))
}

func source(p *Server) string {
	return fmt.Sprintf("CHANGE REPLICATION SOURCE TO SOURCE_HOST='%s', SOURCE_PORT=3306, SOURCE_USER='repl', SOURCE_PASSWORD='repl', "+
		"SOURCE_AUTO_POSITION=1, SOURCE_SSL=1, SOURCE_HEARTBEAT_PERIOD=0.5, SOURCE_CONNECT_RETRY=1", p.IP)
}

// FailOver kills the primary, promotes the replica that received more, and repoints the other.
func (b *Cluster) FailOver(ctx context.Context, old *Server) (*Server, error) {
	pidfd, err := unix.PidfdOpen(old.cmd.Process.Pid, 0)
	if err != nil {
		return nil, err
	}
	defer unix.Close(pidfd)
	var rest []*Server
	for _, s := range b.Servers {
		if s != old {
			rest = append(rest, s)
		}
	}
	if err := old.cmd.Process.Kill(); err != nil {
		return nil, err
	}
	for n := 0; n == 0; {
		if n, err = unix.Poll([]unix.PollFd{{Fd: int32(pidfd), Events: unix.POLLIN}}, 1000); err != nil && !errors.Is(err, syscall.EINTR) {
			return nil, err
		}
	}
	next, err := old.script.promote(ctx, rest)
	if err != nil {
		return nil, err
	}
	return next, next.barrier(ctx)
}

// barrier commits a row once an acker is attached. Earlier commits are acknowledged only with
// the next one.
func (s *Server) barrier(ctx context.Context) error {
	err := s.await(ctx, attachTimeout, func(ctx context.Context) bool {
		var clients int
		return s.DB.QueryRowContext(ctx, "SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_source_clients'").Scan(new(string), &clients) == nil && clients > 0
	})
	if err != nil {
		return err
	}
	return s.Exec(ctx, "INSERT INTO app.barrier VALUES ()")
}

// Replace brings the killed server back as a replica.
func (b *Cluster) Replace(ctx context.Context, old, primary *Server) error {
	if err := old.Ended(ctx); err != nil {
		return err
	}
	return old.script.rejoin(ctx, b, old, primary)
}

// Close stops the servers and removes their files.
func (b *Cluster) Close() {
	for _, p := range b.programs {
		p.close()
	}
	for _, s := range slices.Backward(b.Servers) {
		s.Close()
	}
	os.RemoveAll(b.Dir)
}
