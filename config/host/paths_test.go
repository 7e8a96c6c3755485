package host

import (
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing"

	"ha/config"
	"ha/mysqlctl/mysqltest"
	"ha/raftnode"
)

// From an agent's first start, mysqld's files are at the paths in my.cnf. If an agent has run before, or
// the configuration sets a path, they stay where they are.
func TestPathsFromMyCnf(t *testing.T) {
	binary, logs := mysqltest.Mysqld(t), t.TempDir()
	taken, err := os.MkdirTemp("", "ha") // short enough for a socket path
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(taken)
	l, err := net.Listen("unix", filepath.Join(taken, "s"))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for name, c := range map[string]struct {
		cnf              string
		set              func(c *config.Config)
		socket, pid, log string
		link             string
	}{
		"named":                {cnf: "socket=/run/x/s.sock\npid-file=/run/x/p.pid\nlog-error=" + logs + "/error", socket: "/run/x/s.sock", pid: "/run/x/p.pid", log: logs + "/error.err"},
		"nothing named":        {socket: "@/mysqld.sock", pid: "@/mysqld.pid", log: "@/mysqld.log"},
		"among the data":       {cnf: "socket=mysql.sock\npid-file=p.pid\nlog-error=e.log", socket: "@/mysqld.sock", pid: "@/mysqld.pid", log: "@/mysqld.log", link: "@/data/mysql.sock"},
		"of another server":    {cnf: "socket=" + taken + "/s\npid-file=/run/x/p.pid", socket: "@/mysqld.sock", pid: "@/mysqld.pid", log: "@/mysqld.log"},
		"no directory for log": {cnf: "log-error=/none/such/error.log", socket: "@/mysqld.sock", pid: "@/mysqld.pid", log: "@/mysqld.log"},
		"configured":           {cnf: "socket=/run/x/s.sock", set: func(c *config.Config) { c.MySQL.Socket = "/own.sock" }, socket: "/own.sock", pid: "@/mysqld.pid", log: "@/mysqld.log"},
		"an agent has run": {cnf: "socket=/run/x/s.sock", set: func(c *config.Config) {
			if err := os.WriteFile(filepath.Join(c.DataDir, raftnode.IDFile), []byte("x"), 0o600); err != nil {
				t.Fatal(err)
			}
		}, socket: "@/mysqld.sock", pid: "@/mysqld.pid", log: "@/mysqld.log"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			at := func(path string) string {
				if path != "" && path[0] == '@' {
					return dir + path[1:]
				}
				return path
			}
			first := config.Config{DataDir: t.TempDir(), MySQL: config.MySQL{Mysqld: binary, DataDir: filepath.Join(dir, "data"), DefaultsFile: tempFile(t, "[mysqld]\n"+c.cnf+"\n")}}
			if c.set != nil {
				c.set(&first)
			}
			again := first
			first.SetDefaults()
			SavePaths(t.Context(), &first, slog.New(slog.DiscardHandler))
			again.MySQL.DefaultsFile = tempFile(t, "[mysqld]\nsocket=/run/y/later.sock\n")
			again.SetDefaults() // as the next start and the commands do
			SavePaths(t.Context(), &again, slog.New(slog.DiscardHandler))
			for _, got := range []config.MySQL{first.MySQL, again.MySQL} {
				if got.Socket != at(c.socket) || got.PidFile != at(c.pid) || got.LogFile != at(c.log) || got.SocketLink != at(c.link) {
					t.Errorf("%s, %s, %s, link %s", got.Socket, got.PidFile, got.LogFile, got.SocketLink)
				}
			}
		})
	}
}
