package host

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ha/config"
	"ha/internal/statefile"
	"ha/mysqlctl"
	"ha/mysqlctl/process"
	"ha/raftnode"
)

// setupTimeout limits asking mysqld for its configured paths and user. It allows for a busy host, because the
// defaults that apply after a timeout move the socket permanently.
const setupTimeout = time.Minute

// SavePaths chooses and records the paths of mysqld's socket, pid file and error log when the agent
// first starts. Clients and log rotation expect the paths in my.cnf or, on a host with only one server,
// the default paths of the MySQL package.
func SavePaths(ctx context.Context, c *config.Config, log *slog.Logger) {
	p, decides := InitialPaths(ctx, c, log)
	if !decides {
		return
	}
	text, err := json.Marshal(p)
	if err == nil {
		err = errors.Join(os.MkdirAll(c.DataDir, 0o700), statefile.Paths.In(c.DataDir).Write(append(text, '\n')))
	}
	if err != nil { // keep the default paths, because the agent's next start could not find the chosen ones
		log.Warn("cannot save the paths from my.cnf: placing mysqld's socket, pid file and error log next to its data directory", "err", err)
		return
	}
	c.ApplyPaths(p)
}

// InitialPaths returns the socket, pid file and error log paths that [SavePaths] would choose. The boolean
// is false if there is nothing to choose, for example because the agent has run before.
func InitialPaths(ctx context.Context, c *config.Config, log *slog.Logger) (p config.Paths, decides bool) {
	m := &c.MySQL
	if c.Witness || m.DefaultsFile == "" && !c.IsSystemAgent() || !m.Found.Socket && !m.Found.PidFile && !m.Found.LogFile {
		return p, false
	}
	for _, name := range []string{raftnode.IDFile, config.PathsFile} {
		if _, err := os.Stat(filepath.Join(c.DataDir, name)); !errors.Is(err, fs.ErrNotExist) {
			return p, false
		}
	}
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	socket, pidFile, logFile, err := mysqlctl.ConfiguredPaths(ctx, MysqldConfig(c, 0, ""))
	if err == nil && c.IsSystemAgent() {
		var s, p, l string
		s, p, l, err = mysqlctl.PackagedPaths(ctx, MysqldConfig(c, 0, ""))
		socket = cmp.Or(socket, s)
		pidFile = cmp.Or(pidFile, p)
		logFile = cmp.Or(logFile, l)
	}
	if err != nil {
		log.Warn("cannot determine where clients expect mysqld's socket: placing it next to the data directory", "err", err)
		return p, false
	}
	if _, ours := process.DataLockedBy(m.DataDir); !ours && answersAt(socket) {
		log.Warn("another mysqld uses the default socket: placing this server's socket next to its data directory", "socket", socket)
		return p, true
	}
	inside := func(path string) bool { return path != "" && config.Within(m.DataDir, path) }
	switch {
	case inside(socket):
		p.Link = socket
	case len(socket) <= config.MaxSocket:
		p.Socket = socket
	}
	if !inside(pidFile) {
		p.PidFile = pidFile
	}
	if info, err := os.Stat(filepath.Dir(logFile)); !inside(logFile) && err == nil && info.IsDir() {
		p.LogFile = logFile
	}
	return p, true
}

func answersAt(socket string) bool {
	if socket == "" {
		return false
	}
	c, err := net.DialTimeout("unix", socket, time.Second)
	if err == nil {
		_ = c.Close()
	}
	return err == nil
}

// LinkSocket creates a symlink to mysqld's socket if my.cnf tells clients to look for it in the data directory.
func LinkSocket(m *config.MySQL) error {
	link := m.SocketLink
	if !strings.HasPrefix(link, "/") {
		return nil
	}
	if to, err := os.Readlink(link); err == nil && to == m.Socket {
		return nil
	}
	if info, err := os.Lstat(link); err == nil && info.Mode()&(os.ModeSocket|os.ModeSymlink) != 0 { // remove a socket or link left by an earlier mysqld
		if err := os.Remove(link); err != nil {
			return err
		}
	}
	return os.Symlink(m.Socket, link)
}
