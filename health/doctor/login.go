package doctor

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"ha/config/login"
	"ha/mysqlctl"
)

// usualSockets lists the socket paths that MySQL packages use.
var usualSockets = []string{"/run/mysqld/mysqld.sock", "/var/lib/mysql/mysql.sock", "/tmp/mysql.sock"}

// LogInWith makes CheckServer use the operator's account, from the file of --login. It also finds the socket of a
// mysqld that no agent started.
func (h *Host) LogInWith(file string) error {
	account, err := login.Read(file)
	h.Mysqld.Account = mysqlctl.Account{User: account.User, Password: account.Password}
	h.findSocket()
	return err
}

func (h *Host) findSocket() {
	pid, ours := h.mysqld()
	if pid == 0 || ours {
		return
	}
	for _, arg := range h.commandLine(pid) {
		if path, ok := strings.CutPrefix(arg, "--socket="); ok {
			h.Mysqld.Socket = path
			return
		}
	}
	for _, path := range append([]string{h.Config.MySQL.Socket}, usualSockets...) {
		// mysqld writes its process id to a lock file next to its socket.
		if owner, err := os.ReadFile(path + ".lock"); err == nil && strings.TrimSpace(string(owner)) == fmt.Sprint(pid) {
			h.Mysqld.Socket = path
			return
		}
	}
	h.Mysqld.Socket = cmp.Or(h.listensAt(pid), h.Mysqld.Socket) // MariaDB writes no lock file
}

// listensAt returns the path of a Unix socket that a process has open, or "".
func (h *Host) listensAt(pid int) string {
	open := make(map[string]bool)
	links, _ := filepath.Glob(h.path(fmt.Sprintf("/proc/%d/fd/*", pid)))
	for _, link := range links {
		to, _ := os.Readlink(link)
		open[to] = true
	}
	const inode, path = 6, 7 // columns
	for line := range strings.Lines(h.read(fmt.Sprintf("/proc/%d/net/unix", pid))) {
		if f := strings.Fields(line); len(f) > path && filepath.IsAbs(f[path]) && !strings.Contains(f[path], "mysqlx") && open["socket:["+f[inode]+"]"] {
			return f[path]
		}
	}
	return ""
}
