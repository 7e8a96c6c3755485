package config

import (
	"cmp"
	"os"
	"path/filepath"

	"ha/internal/statefile"
)

// PathsFile is a file in the agent's data directory. It records where my.cnf put mysqld's socket, pid file and
// error log when the agent first started. The agent's configuration overrides these paths. If
// PathsFile is missing, as after an upgrade, the three files are next to mysqld's data directory.
var PathsFile = statefile.Paths.Name

// Paths are the paths of mysqld's files that other programs on the host use.
type Paths struct {
	Socket  string `json:"socket,omitempty"`
	PidFile string `json:"pid_file,omitempty"`
	LogFile string `json:"log_file,omitempty"`
	// Link is the path of a symlink to the socket. It is set if my.cnf puts the socket in the data
	// directory: the real socket cannot be there, because a rebuild replaces that directory.
	Link string `json:"link,omitempty"`
}

// IsSystemAgent reports whether this is the host's system-wide agent, rather than one of several
// agents that run side by side.
func (c *Config) IsSystemAgent() bool { return os.Geteuid() == 0 && c.DataDir == defaultDataDir() }

// SavedPaths reads [PathsFile].
func (c *Config) SavedPaths() (Paths, error) {
	p, _, err := statefile.ReadJSON[Paths](statefile.Paths.In(c.DataDir))
	return p, err
}

// setPaths fills in the socket, pid file and error log paths that are not configured, from p or with defaults.
func (m *MySQL) setPaths(p Paths) {
	parent := filepath.Dir(m.DataDir) // default to the parent directory, because a rebuild replaces the data directory
	if m.Socket == "" {
		m.Found.Socket, m.SocketLink = true, p.Link
		m.Socket = cmp.Or(p.Socket, filepath.Join(parent, "mysqld.sock"))
	}
	if m.PidFile == "" {
		m.Found.PidFile = true
		m.PidFile = cmp.Or(p.PidFile, filepath.Join(parent, "mysqld.pid"))
	}
	if m.LogFile == "" {
		m.Found.LogFile = true
		m.LogFile = cmp.Or(p.LogFile, filepath.Join(parent, "mysqld.log"))
	}
}

// ApplyPaths sets mysqld's socket, pid file and error log paths from p, unless the configuration sets
// them. A path that is empty in p gets its default.
func (c *Config) ApplyPaths(p Paths) {
	m := &c.MySQL
	if m.Found.Socket {
		m.Socket = ""
	}
	if m.Found.PidFile {
		m.PidFile = ""
	}
	if m.Found.LogFile {
		m.LogFile = ""
	}
	m.setPaths(p)
}
