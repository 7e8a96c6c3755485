// Package localdb manages the aspects of this host's mysqld that do not depend on replication: how it is started, its
// server_id, its settings and the marker files in its data directory. That includes the socket, the ownership of files,
// and the choice of how root logs in to a new server: by socket, or else without a password. It also answers
// `ha doctor` for this node. Start at server.go.
//
// agent/node/supervisor decides when mysqld starts, config/host chooses its paths and user, and mysqlctl
// builds its command line and runs the initialization.
package localdb

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"os"
	"os/user"

	"ha/agent/component"
	"ha/agent/node/mysqld"
	"ha/config"
	"ha/config/host"
	"ha/internal/fsutil"
	"ha/mysqlctl"
	"ha/mysqlctl/temporary"
	"ha/vip"
)

// NewServer wraps the local server md so that the host is prepared before mysqld starts. run is md's
// configuration, and open creates the temporary server that initializes a new data directory.
func NewServer(env *component.Env, md *mysqld.Server, run mysqlctl.Config, open func(mysqlctl.Config) Base) *mysqld.Server {
	wrapped := *md
	wrapped.Lifecycle = ownServer{Lifecycle: uniqueServer{md.Lifecycle, env, run}, cfg: env.Config, run: run, open: open, log: env.Log}
	return &wrapped
}

// Base is the plain local mysqld, before the agent wraps it with the checks that run at each start.
type Base struct {
	*mysqld.Server
	// ReadID returns the server_id that mysqld has or will start with, and whether it has run with that ID before.
	ReadID func() (id uint32, kept bool, err error)
	// Admin gives the agent's components direct access to the server. It is nil for a simulated server.
	Admin *mysqlctl.Server
}

// ownServer wraps the local mysqld. It checks that the data disk is mounted, and sets up file ownership and root's login.
type ownServer struct {
	mysqld.Lifecycle
	cfg  *config.Config
	run  mysqlctl.Config
	open func(mysqlctl.Config) Base
	log  *slog.Logger
}

// Initialized reports whether the data directory is initialized. It fails if the data may be on an unmounted disk.
func (s ownServer) Initialized() (bool, error) {
	ok, err := s.Lifecycle.Initialized()
	if ok || err != nil {
		return ok, err
	}
	return false, component.WithCodeInText(host.CheckMounted(s.cfg.MySQL.DataDir))
}

// Initialize creates a new server on which the agent's operating system user can log in as root.
func (s ownServer) Initialize(ctx context.Context) error {
	if err := host.PrepareDirs(s.cfg); err != nil {
		return err
	}
	statements, err := host.RootStatements(ctx, s.run.Mysqld)
	if errors.Is(err, mysqlctl.ErrUnsupported) || errors.As(err, new(user.UnknownUserIdError)) { // a container's user may have no name
		return s.initializeOpen(ctx, err)
	}
	if err != nil {
		return err
	}
	file := s.run.Socket + ".root"
	defer os.Remove(file)
	if err := fsutil.ReplaceDurably(file, []byte(statements), 0o644); err != nil { // for mysqld's user, and no secret
		return err
	}
	closed := s.run
	closed.BootstrapFile = file
	if err = s.open(closed).Initialize(ctx); !errors.Is(err, mysqlctl.ErrStatementRejected) || ctx.Err() != nil {
		return err
	}
	return s.initializeOpen(ctx, err)
}

// initializeOpen creates a server that cannot let root log in by socket, for the given cause.
func (s ownServer) initializeOpen(ctx context.Context, cause error) error {
	s.log.Warn("cannot set up auth_socket for root@localhost: initializing the server with an empty root password; set a password", "err", cause)
	return s.Lifecycle.Initialize(ctx)
}

// Start starts mysqld, after making mysqld's user the owner of the data directory if necessary.
func (s ownServer) Start(ctx context.Context) error {
	if err := host.PrepareDirs(s.cfg); err != nil {
		return err
	}
	m := &s.cfg.MySQL
	if a, other := m.OtherUser(); other && config.Owner(m.DataDir) != m.User {
		s.log.Info("changing the owner of the data directory to the user that runs mysqld", "dir", m.DataDir, "user", m.User)
		if err := fsutil.Chown(m.DataDir, a.Uid, a.Gid); err != nil {
			return err
		}
	}
	if _, err := config.Lookup(config.DefaultMySQLUser); err == nil && m.User == "root" && m.UserFound {
		s.log.Warn("mysqld runs as root because root owns its data or user mysql cannot access them; to change that, set mysql.user = \"mysql\"",
			"dir", m.DataDir)
	}
	if err := host.LinkSocket(m); err != nil {
		s.log.Warn("mysqld's socket is not at the path in my.cnf, so clients will not find it", "err", err)
	}
	err := s.Lifecycle.Start(ctx)
	if err == nil {
		host.RecordMount(m.DataDir)
	}
	return err
}

// ScratchConfig returns the configuration for a temporary server in dir that only this agent can connect to.
func ScratchConfig(env *component.Env, dir, password string) mysqlctl.Config {
	return temporary.Config(env.MysqldConfig(password), dir, ".scratch", temporary.RecipientOptions...)
}

// CloseConnections resets the clients' TCP connections to a dead mysqld. They would otherwise stay open until
// the process has fully exited.
func CloseConnections(env *component.Env) {
	c := host.MysqldConfig(env.Config, 0, "")
	at, err := netip.ParseAddr(c.Host)
	if err != nil && c.Host != "*" || c.Port == 0 { // another process may use the same port on another address
		return
	}
	ended, err := vip.EndServer(at.Unmap(), uint16(c.Port))
	env.Log.Debug("closed the connections to the dead mysqld", "connections", ended, "err", err)
}
