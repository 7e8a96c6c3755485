package config

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"ha/mysqlctl/osuser"
	"ha/xtra"
)

// OrdinaryUser is who runs mysqld on a host that has it, as packages make it.
const OrdinaryUser = "mysql"

// Account is a user of this host.
type Account struct{ Uid, Gid int }

// Lookup finds a user of this host.
func Lookup(name string) (Account, error) {
	u, err := osuser.Lookup(name)
	return Account{u.UID, u.GID}, err
}

// May says whether the account has all of these rights (4 read, 2 write, 1 pass) on a
// file, by its mode.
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

// reaches says whether the account may pass through all directories above path that are
// there; those in own will be opened for it.
func (a Account) reaches(path, own string) bool {
	for dir := filepath.Dir(path); ; dir = filepath.Dir(dir) {
		if info, err := os.Stat(dir); err == nil && dir != own && !a.May(info, 1) {
			return false
		}
		if dir == filepath.Dir(dir) {
			return true
		}
	}
}

// mysqldUser is who runs mysqld where the agent is root and the configuration names
// nobody: the owner of the data, as they may be root's from the days when it ran so; new
// ones are the ordinary user's, where there is one who can get there.
func (c *Config) mysqldUser() string {
	dir := c.MySQL.DataDir
	owner := Owner(dir)
	if names, err := (xtra.Place{DataDir: dir}).Contents(); owner != "root" || err == nil && len(names) > 0 {
		return owner
	}
	if a, err := Lookup(OrdinaryUser); err == nil && a.reaches(dir, c.DataDir) {
		return OrdinaryUser
	}
	return owner
}

// OtherUser is the account that mysqld gets where it is another than the agent's.
func (m *MySQL) OtherUser() (Account, bool) {
	if m.User == "" || m.User == "root" || os.Geteuid() != 0 {
		return Account{}, false
	}
	a, err := Lookup(m.User)
	return a, err == nil && a.Uid != 0
}

// Placed is where mysqld makes its socket or pid file: at the configured path, or where
// its user may write nothing there (/var/lib is root's) in a directory of its own beside
// the data. The configured path is a link then.
func (m *MySQL) Placed(path string) string {
	a, other := m.OtherUser()
	if !other {
		return path
	}
	info, err := os.Stat(filepath.Dir(path))
	if err != nil || a.May(info, 3) { // a directory that is not there will be made for it
		return path
	}
	return filepath.Join(m.DataDir+".run", filepath.Base(path))
}
