package config

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"ha/mysqlctl/osuser"
	"ha/xtra"
)

// DefaultMySQLUser is the user that MySQL's packages create to run mysqld.
const DefaultMySQLUser = "mysql"

// Account is a user of this host.
type Account struct{ Uid, Gid int }

// Lookup finds a user of this host.
func Lookup(name string) (Account, error) {
	u, err := osuser.Lookup(name)
	return Account{u.UID, u.GID}, err
}

// May reports whether a file's mode gives the account all the requested rights (4 read, 2 write, 1 execute).
func (a Account) May(info fs.FileInfo, rights fs.FileMode) bool {
	st, ok := info.Sys().(*syscall.Stat_t)
	perm := info.Mode().Perm()
	switch {
	case !ok || a.Uid == 0:
		return true
	case int(st.Uid) == a.Uid:
		perm >>= 6
	case int(st.Gid) == a.Gid:
		perm >>= 3
	}
	return perm&rights == rights
}

// canReach reports whether the account can traverse all existing directories above path. It skips the
// agent's data directory (the parameter own), because the agent grants access to that directory later.
func (a Account) canReach(path, own string) bool {
	for dir := filepath.Dir(path); ; dir = filepath.Dir(dir) {
		if info, err := os.Stat(dir); err == nil && dir != own && !a.May(info, 1) {
			return false
		}
		if dir == filepath.Dir(dir) {
			return true
		}
	}
}

// mysqldUser chooses mysqld's operating system user when the agent runs as root and mysql.user is not set.
// For existing data it returns their owner, even if that is root. For new data it returns
// DefaultMySQLUser, if that user exists and can reach the data directory.
func (c *Config) mysqldUser() string {
	dir := c.MySQL.DataDir
	owner := Owner(dir)
	if names, err := (xtra.Place{DataDir: dir}).Contents(); owner != "root" || err == nil && len(names) > 0 {
		return owner
	}
	if a, err := Lookup(DefaultMySQLUser); err == nil && a.canReach(dir, c.DataDir) {
		return DefaultMySQLUser
	}
	return owner
}

// OtherUser returns mysqld's account if it differs from the agent's.
func (m *MySQL) OtherUser() (Account, bool) {
	if m.User == "" || m.User == "root" || os.Geteuid() != 0 {
		return Account{}, false
	}
	a, err := Lookup(m.User)
	return a, err == nil && a.Uid != 0
}

// EffectivePath returns where mysqld creates its socket or pid file. That is path, unless mysqld's user
// cannot write there (root owns /var/lib). In that case the file goes in a directory next to the
// data directory, and path becomes a symlink.
func (m *MySQL) EffectivePath(path string) string {
	a, other := m.OtherUser()
	if !other {
		return path
	}
	info, err := os.Stat(filepath.Dir(path))
	if err != nil || a.May(info, 3) { // a missing directory is created for mysqld's user
		return path
	}
	return filepath.Join(m.DataDir+".run", filepath.Base(path))
}
