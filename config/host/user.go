package host

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"ha/config"
	"ha/internal/selinux"
	"ha/mysqlctl"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/osuser"
)

// UseMyCnfUser replaces the configured mysql.user with the user that my.cnf names, if any. mysqld would
// run as that user anyway, because it obeys the first user option that it reads.
func UseMyCnfUser(ctx context.Context, c *config.Config, log *slog.Logger) {
	if c.MySQL.DefaultsFile == "" || os.Geteuid() != 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	theirs, err := mysqlctl.ConfiguredUser(ctx, MysqldConfig(c, 0, ""))
	switch {
	case err != nil:
		log.Warn("cannot read mysqld's user from my.cnf", "file", c.MySQL.DefaultsFile, "err", err)
	case theirs != "" && theirs != c.MySQL.User:
		log.Warn("mysqld runs as the user in its my.cnf, which overrides mysql.user", "user", theirs, "file", c.MySQL.DefaultsFile, "not", c.MySQL.User)
		c.MySQL.User = theirs
	}
}

// PrepareDirs creates the directories for mysqld's socket and pid file, and gives mysqld's user access.
// They may be missing at any start, because /run is empty after a reboot.
func PrepareDirs(c *config.Config) error {
	a, other := c.MySQL.OtherUser()
	if !other {
		return errors.Join(datadir.MakePublicDir(filepath.Dir(c.MySQL.Socket)), datadir.MakePublicDir(filepath.Dir(c.MySQL.PidFile)))
	}
	if config.Within(c.DataDir, c.MySQL.DataDir) {
		if info, err := os.Stat(c.DataDir); err == nil && !a.May(info, 1) {
			if err := os.Chmod(c.DataDir, info.Mode().Perm()|0o011); err != nil {
				return err
			}
		}
	}
	for _, path := range []string{c.MySQL.Socket, c.MySQL.PidFile} {
		real := c.MySQL.EffectivePath(path)
		dir := filepath.Dir(real)
		if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
			if err := datadir.MakePublicDir(dir); err != nil { // clients need access to reach the socket
				return err
			}
			if err := os.Chown(dir, a.Uid, a.Gid); err != nil {
				return err
			}
			_ = selinux.Restore(dir) // mysqld may be unconfined; otherwise it reports the socket
		}
		reopenSocketDir(dir, packagedSocketDir)
		if real == path {
			continue
		}
		if to, err := os.Readlink(path); err == nil && to == real {
			continue
		}
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) { // left by a mysqld that ran as root
			return err
		}
		if err := os.Symlink(real, path); err != nil {
			return err
		}
	}
	return nil
}

const packagedSocketDir = "/run/mysqld"

// reopenSocketDir gives local clients access to dir again, if it is the packaged one. Debian's mysql-server package
// sets its mode to 0700 at each upgrade, and relies on the start of mysql.service to change that.
func reopenSocketDir(dir, packaged string) {
	info, err := os.Stat(dir)
	if err != nil || info.Mode().Perm() != 0o700 {
		return
	}
	if other, err := os.Stat(packaged); err == nil && os.SameFile(info, other) {
		_ = os.Chmod(dir, 0o755) // mysqld can start without it
	}
}

// RootStatements returns the SQL that switches root@localhost to a login by socket. After that, only the agent's
// operating system user can log in as root, and needs no password.
func RootStatements(ctx context.Context, mysqld string) (string, error) {
	u, err := osuser.LookupID(os.Getuid())
	if err != nil {
		return "", err
	}
	return mysqlctl.RootBySocket(ctx, mysqld, u.Name)
}
