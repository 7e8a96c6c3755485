package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"

	"ha/agent/node"
	"ha/coded"
	"ha/config"
	"ha/mysqlctl"
	"ha/xtra"
)

// ownServer is this node's mysqld with what its host has to do with it: whether its disk
// is mounted, who runs it, and who is its root.
type ownServer struct {
	node.Mysqld
	cfg    *config.Config
	run    mysqlctl.Config
	admin  *mysqlctl.Server // see baseServer
	mysqld func(mysqlctl.Config) baseServer
	log    *slog.Logger
}

func (a *Agent) newServer(password string) ownServer {
	run := a.mysqldConfig(password)
	base := a.env.mysqld(run)
	return ownServer{Mysqld: verified{base, a}, admin: base.admin, cfg: &a.cfg, run: run, mysqld: a.env.mysqld, log: a.log}
}

// Initialized fails where the data may be on a disk that is not mounted.
func (s ownServer) Initialized() (bool, error) {
	ok, err := s.Mysqld.Initialized()
	if ok || err != nil {
		return ok, err
	}
	return false, worded(checkMounted(s.cfg.MySQL.DataDir))
}

// worded puts the word and the hint into the text, for who gets that only.
func worded(e error) error {
	if e, ok := e.(*coded.Error); ok { //nolint:errorlint // it is no other's
		return fmt.Errorf("%s: %w: %s", e.Word, e, e.Hint)
	}
	return e
}

// Initialize makes a new server whose root is the agent's user.
func (s ownServer) Initialize(ctx context.Context) error {
	if err := makeRoom(s.cfg); err != nil {
		return err
	}
	statements, err := rootStatements()
	if err != nil {
		return err
	}
	file := s.run.Socket + ".root"
	defer os.Remove(file)
	if err := errors.Join(os.WriteFile(file, []byte(statements), 0o600), os.Chmod(file, 0o644)); err != nil { //nolint:gosec // for mysqld's user, and no secret
		return err
	}
	closed := s.run
	closed.Founding = file
	err = s.mysqld(closed).Initialize(ctx)
	if err == nil || ctx.Err() != nil {
		return err
	}
	s.log.Warn("no root@localhost by auth_socket: a new server is made whose root has no password; give it one", "err", err)
	return s.Mysqld.Initialize(ctx)
}

// Start gives the data to the user that mysqld is to run as, if they are somebody else's.
func (s ownServer) Start(ctx context.Context) error {
	if err := makeRoom(s.cfg); err != nil {
		return err
	}
	m := &s.cfg.MySQL
	if a, other := m.OtherUser(); other && config.Owner(m.DataDir) != m.User {
		s.log.Info("the data are given to the user that runs mysqld", "dir", m.DataDir, "user", m.User)
		if err := xtra.Chown(m.DataDir, a.Uid, a.Gid); err != nil {
			return err
		}
	}
	if _, err := config.Lookup(config.OrdinaryUser); err == nil && m.User == "root" && m.UserFound {
		s.log.Warn("mysqld runs as root, as its data are root's or user mysql cannot get there; to change it set mysql.user = \"mysql\"", "dir", m.DataDir)
	}
	if err := linkSocket(m); err != nil {
		s.log.Warn("clients do not find mysqld's socket where my.cnf says", "err", err)
	}
	err := s.Mysqld.Start(ctx)
	if err == nil {
		noteMount(m.DataDir)
	}
	return err
}
