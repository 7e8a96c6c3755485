package sandbox

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/go-sql-driver/mysql"
	"golang.org/x/sys/unix"

	"ha/internal/coded"
	"ha/mysqlctl/conn"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/flavor/detect"
)

const (
	routerStopTimeout = 2 * time.Second  // timeout for the open transactions of the router's clients
	agentStopTimeout  = 10 * time.Second // timeout for an agent's graceful shutdown
	mysqldStopTimeout = 20 * time.Second // timeout for a mysqld's graceful shutdown
)

// Down stops the router and the agents, then the replicas, and last the primary, so that no replica has a
// transaction that the primary lacks. With purge, Down also removes the sandbox's files.
// It runs to completion even if ctx is canceled.
func (s *Sandbox) Down(ctx context.Context, purge bool, progress func(string)) error {
	if progress == nil {
		progress = func(string) {}
	}
	release, err := s.lock()
	if err != nil {
		return err
	}
	defer release()
	primary := s.writable(ctx)
	progress("stopping agents")
	errs := []error{
		s.terminate(s.find("", RouterName), unix.SIGTERM, routerStopTimeout),
		s.terminate(s.find("", "agent"), unix.SIGTERM, agentStopTimeout),
	}
	progress("stopping mysqlds")
	replicas := slices.DeleteFunc(s.find("", "mysqld"), func(p proc) bool { return p.node == primary })
	errs = append(errs, s.terminate(replicas, unix.SIGTERM, mysqldStopTimeout))
	errs = append(errs, s.stopPrimary(primary))
	// Kill processes that were still starting.
	for range 3 {
		errs = append(errs, s.terminate(s.procs(), unix.SIGKILL, mysqldStopTimeout))
	}
	if err := errors.Join(errs...); err != nil {
		return coded.Failed("stop the sandbox: %w", err)
	}
	if rest := s.procs(); len(rest) > 0 {
		return coded.Failed("%d processes of the sandbox in %s cannot be stopped", len(rest), s.Dir).WithHint("Try again: ha sandbox down")
	}
	s.unregister()
	if purge {
		return s.purge()
	}
	return nil
}

// stopPrimary makes the primary read-only and shuts it down. If it cannot be made read-only, it is killed,
// because a graceful shutdown would return OK to clients for commits that no replica has acknowledged.
func (s *Sandbox) stopPrimary(name string) error {
	procs := s.find("", "mysqld")
	if len(procs) == 0 {
		return nil
	}
	sig := unix.SIGTERM
	if name != "" && s.freeze(name) != nil {
		sig = unix.SIGKILL
	}
	return s.terminate(procs, sig, mysqldStopTimeout)
}

// writable returns the name of the node whose mysqld is writable, or "". It queries each mysqld
// directly, because the agents may all be stopped.
func (s *Sandbox) writable(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	for _, p := range s.find("", "mysqld") {
		db, err := s.root(p.node)
		if err != nil {
			continue
		}
		var readOnly bool
		err = db.QueryRowContext(ctx, flavor.ReadOnlyQuery).Scan(&readOnly)
		db.Close()
		if err == nil && !readOnly {
			return p.node
		}
	}
	return ""
}

// freeze makes a node's mysqld read-only. It fails if a commit is waiting for a replica's acknowledgement.
func (s *Sandbox) freeze(name string) error {
	db, err := s.root(name)
	if err != nil {
		return err
	}
	defer db.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	var version string
	if err := db.QueryRowContext(ctx, "SELECT @@version").Scan(&version); err != nil {
		return err
	}
	fl, err := detect.ForVersion(version)
	if err != nil {
		return err
	}
	_, err = db.ExecContext(ctx, fl.Fence())
	return err
}

// purge removes the files that Up wrote, and the directory if it is then empty.
func (s *Sandbox) purge() error {
	paths := []string{"secret", "client.toml", "my.cnf", "template", "template.new", "template.log"}
	if s.Router != nil {
		paths = append(paths, RouterName)
	}
	for _, n := range s.Nodes {
		paths = append(paths, n.Name)
	}
	for _, p := range append(paths, "sandbox.json", lockFile) {
		if err := os.RemoveAll(filepath.Join(s.Dir, p)); err != nil {
			return coded.Failed("remove the sandbox: %w", err)
		}
	}
	_ = os.Remove(s.Dir) // fails, as intended, if the directory contains other files
	return nil
}

// root connects to a node's mysqld over its unix socket as root, who has no password in the sandbox.
// The sessions ignore settings in the user's my.cnf that would make statements fail or stay uncommitted.
func (s *Sandbox) root(node string) (*sql.DB, error) {
	cfg := mysql.NewConfig()
	cfg.Net, cfg.Addr, cfg.User, cfg.Timeout = "unix", s.socket(node), "root", 2*time.Second
	connector, err := conn.NewConnector(cfg, false)
	if err != nil {
		return nil, err
	}
	return sql.OpenDB(connector), nil
}
