// Package config reads and checks an agent's configuration.
package config

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"ha/internal/size"
	"ha/mysqlctl/osuser"
	"ha/vip"
)

// Ports that are used where a configuration names none.
const (
	DefaultPort      = 8801 // of an agent, TCP and UDP
	DefaultMySQLPort = 3306
)

// Config is one agent's configuration: the TOML file, with flags laid over it.
// docs/CONFIG.md and `ha agent --help` say the same.
//
// Use: [Load] or a literal, then [Config.SetDefaults], then
// [Config.Validate], then [Config.ReadSecret].
type Config struct {
	// Name is what people call this node; the host name by default.
	Name string `toml:"name"`
	// Listen is the agent's own address, host:port, TCP and UDP; others reach
	// it there unless Advertise says otherwise. Default 127.0.0.1:8801.
	Listen    string `toml:"listen"`
	Advertise string `toml:"advertise"`
	// Join are seeds: addresses of other agents. Empty: this agent founds.
	Join []string `toml:"join"`
	// BootstrapExpect is the number of initial hosts, which all have the same Join. One of them founds
	// the cluster when all answer that they have none. 0: an agent with Join never founds.
	BootstrapExpect int `toml:"bootstrap_expect"`
	// Found lets a founder take over a mysqld that holds data already. It is a
	// flag only: a file that says it would say it again after a lost disk.
	Found bool `toml:"-"`
	// Follow founds a cluster that follows the source of this host's replica. A flag, too.
	Follow bool `toml:"-"`
	// Secret is the cluster's; `ha keygen` makes one. SecretFile names a file
	// that holds it. Without one only loopback addresses may be used.
	Secret     string `toml:"secret"`
	SecretFile string `toml:"secret_file"`
	SecretPath string `toml:"-"` // where Secret was read
	// DataDir holds the node id, the order token and the Raft store. Default
	// /var/lib/ha for root, else $XDG_STATE_HOME/ha/agent.
	DataDir string `toml:"data_dir"`
	// RuntimeDir holds the lease and the local socket; gone after a boot.
	// Default /run/ha for root, else DataDir.
	RuntimeDir string `toml:"runtime_dir"`
	// Witness: an agent without mysqld.
	Witness bool `toml:"witness"`
	// Acknowledge: a witness keeps the primary's binary log and acknowledges it. KeepLog is how large
	// that may grow while a host that lacks it is away.
	Acknowledge bool   `toml:"acknowledge"`
	KeepLog     string `toml:"keep_log"`

	Zone      string `toml:"zone"`
	Priority  int    `toml:"priority"`
	NoPromote bool   `toml:"no_promote"`
	// Role is "" or RoleFollower. Delay is how late a follower applies what it has received.
	Role  string        `toml:"role"`
	Delay time.Duration `toml:"delay"`

	// VIPs are the virtual IPs; the same list on every node with a mysqld.
	VIPs []VIP `toml:"vip"`

	Hooks Hooks `toml:"hooks"`

	Archive Archive `toml:"archive"`

	HTTP HTTP `toml:"http"`

	Notify Notify `toml:"notify"`

	Addresses []Address `toml:"address"`

	Backup Backup `toml:"backup"`

	MySQL MySQL `toml:"mysql"`
	Log   Log   `toml:"log"`
}

// RoleFollower is that of a server that only serves: for reports, filtered, delayed or far away.
// It never acknowledges, and never becomes the primary.
const RoleFollower = "follower"

// MySQL is how this node's mysqld is run.
type MySQL struct {
	Mysqld       string   `toml:"mysqld"`        // path of the binary; default: mysqld in PATH
	DataDir      string   `toml:"data_dir"`      // its data; initialised if empty; default DATA_DIR/mysql
	Socket       string   `toml:"socket"`        // default: my.cnf's, else DataDir/../mysqld.sock
	PidFile      string   `toml:"pid_file"`      // default: my.cnf's, else DataDir/../mysqld.pid
	LogFile      string   `toml:"log_file"`      // its error log; default: my.cnf's, else DataDir/../mysqld.log
	Host         string   `toml:"host"`          // bind address and what replicas connect to; default: Listen's
	Port         int      `toml:"port"`          // default 3306
	ServerID     uint32   `toml:"server_id"`     // default: made from the node id
	User         string   `toml:"user"`          // --user, when the agent is root; default: who owns DataDir; for new data mysql, if there is one
	UserFound    bool     `toml:"-"`             // nobody was configured
	DefaultsFile string   `toml:"defaults_file"` // optional my.cnf
	Options      []string `toml:"options"`       // more --name=value
	// BindAddress is mysqld's bind_address, if it is to listen on more than Host.
	BindAddress string `toml:"bind_address"`
	// Found says what nobody has configured. SocketLink leads to the socket; mostly none.
	Found      struct{ Socket, PidFile, LogFile, StartTimeout bool } `toml:"-"`
	SocketLink string                                                `toml:"-"`
	// PrimaryVariables and ReplicaVariables are set whenever the role changes.
	PrimaryVariables Variables `toml:"primary_variables"`
	ReplicaVariables Variables `toml:"replica_variables"`
	// StartTimeout bounds a start with crash recovery. By default one is ended that has done
	// nothing for 10 minutes.
	StartTimeout time.Duration `toml:"start_timeout"`
}

// Log is where and how the agent logs.
type Log struct {
	Level  string `toml:"level"`  // debug, info (the default), warn, error
	Format string `toml:"format"` // text (the default), json
}

// SetDefaults fills what is not set, adds missing ports and makes paths
// absolute. It changes nothing the second time.
func (c *Config) SetDefaults() {
	if c.Name == "" {
		if host, err := os.Hostname(); err == nil {
			c.Name, _, _ = strings.Cut(host, ".")
		}
	}
	setDefault(&c.Listen, "127.0.0.1")
	c.Listen = WithPort(c.Listen, DefaultPort)
	setDefault(&c.Advertise, c.Listen)
	c.Advertise = WithPort(c.Advertise, DefaultPort)
	join := make([]string, len(c.Join))
	for i, a := range c.Join {
		join[i] = WithPort(a, DefaultPort)
	}
	c.Join = join
	setDefault(&c.DataDir, defaultDataDir())
	c.DataDir = absolute(c.DataDir)
	setDefault(&c.RuntimeDir, defaultRuntimeDir(c.DataDir))
	c.RuntimeDir, c.SecretFile = absolute(c.RuntimeDir), absolute(c.SecretFile)
	if !c.Witness {
		c.MySQL.setDefaults(c)
	} else if c.Acknowledge {
		c.MySQL.setAddress(c)
	}
	setDefault(&c.KeepLog, "20GB")
	c.VIPs = slices.Clone(c.VIPs) // the caller's stay as they are
	for i := range c.VIPs {
		setDefault(&c.VIPs[i].Role, string(vip.Primary))
	}
	c.Archive.Dir = absolute(c.Archive.Dir)
	c.HTTP.setDefaults()
	c.Notify.setDefaults()
	c.setAddressDefaults()
	c.Backup.setDefaults()
	c.Hooks.Timeout, c.MySQL.StartTimeout, c.Delay = inSeconds(c.Hooks.Timeout), inSeconds(c.MySQL.StartTimeout), inSeconds(c.Delay)
	if c.Hooks.Timeout == 0 {
		c.Hooks.Timeout = 30 * time.Second
	}
	setDefault(&c.Log.Level, "info")
	setDefault(&c.Log.Format, "text")
}

// inSeconds reads a number that has no unit, which TOML gives as nanoseconds.
func inSeconds(d time.Duration) time.Duration {
	if d > 0 && d < time.Millisecond {
		return time.Duration(d.Nanoseconds()) * time.Second
	}
	return d
}

func (m *MySQL) setDefaults(c *Config) {
	if m.Mysqld == "" {
		if path, err := exec.LookPath("mysqld"); err == nil {
			m.Mysqld = path
		}
	}
	setDefault(&m.DataDir, filepath.Join(c.DataDir, "mysql"))
	m.Mysqld, m.DataDir, m.DefaultsFile = absolute(m.Mysqld), absolute(m.DataDir), absolute(m.DefaultsFile)
	m.setPlaces(c.places())
	m.Socket, m.PidFile, m.LogFile = absolute(m.Socket), absolute(m.PidFile), absolute(m.LogFile)
	m.setAddress(c)
	if m.User == "" && os.Geteuid() == 0 {
		m.User, m.UserFound = c.mysqldUser(), true
	}
	if m.StartTimeout == 0 {
		m.StartTimeout, m.Found.StartTimeout = 10*time.Minute, true
	}
}

// setAddress says where replicas connect.
func (m *MySQL) setAddress(c *Config) {
	if m.Host == "" {
		m.Host, _, _ = net.SplitHostPort(c.Advertise)
	}
	if m.Port == 0 {
		m.Port = DefaultMySQLPort
	}
}

// LogLimit is KeepLog in bytes.
func (c *Config) LogLimit() int64 {
	n, _ := size.Parse(c.KeepLog) // Validate has looked at it
	return n
}

// WithPort adds the port to an address that has none.
func WithPort(addr string, port int) string {
	if _, _, err := net.SplitHostPort(addr); err == nil || addr == "" {
		return addr
	}
	host := addr
	if strings.HasPrefix(addr, "[") && strings.HasSuffix(addr, "]") {
		host = addr[1 : len(addr)-1]
	}
	if strings.ContainsAny(host, "[]") {
		return addr // Validate says what is wrong with it
	}
	return net.JoinHostPort(host, strconv.Itoa(port))
}

// StateHome is where this user's programs keep their state.
func StateHome() string {
	if dir := os.Getenv("XDG_STATE_HOME"); filepath.IsAbs(dir) {
		return dir
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return filepath.Join(os.TempDir(), "ha-state-"+strconv.Itoa(os.Getuid()))
	}
	return filepath.Join(home, ".local", "state")
}

func defaultDataDir() string {
	if os.Geteuid() == 0 {
		return "/var/lib/ha"
	}
	return filepath.Join(StateHome(), "ha", "agent")
}

// defaultRuntimeDir falls back to the data dir where /run cannot be used: the
// lease's file names the boot that it belongs to, so that is safe as well.
func defaultRuntimeDir(dataDir string) string {
	if info, err := os.Stat("/run"); os.Geteuid() == 0 && err == nil && info.IsDir() {
		return "/run/ha"
	}
	return dataDir
}

// Owner names the owner of a directory; root if there is none, since mysqld
// wants to be told that it runs as root.
func Owner(dir string) string {
	info, err := os.Stat(dir)
	if err != nil {
		return "root"
	}
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		if u, err := osuser.LookupID(int(st.Uid)); err == nil {
			return u.Name
		}
	}
	return "root"
}

func setDefault(s *string, value string) {
	if *s == "" {
		*s = value
	}
}

func absolute(path string) string {
	if path == "" {
		return ""
	}
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}
