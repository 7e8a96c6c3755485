// Package config reads and checks an agent's configuration. It has the keys of ha.toml with their defaults and
// validation, and the HA_CFG_ environment variables. Start at config.go, then load.go and validate.go; most sections of
// the file have a Go file of their own.
//
// The cluster-wide settings of `ha config set` are in raftfsm/policy.go, and the flags of `ha agent` are in package
// commands. Package host applies the configuration to this host.
package config

import (
	"cmp"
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

// Default ports.
const (
	DefaultPort      = 8801 // of an agent, TCP and UDP
	DefaultMySQLPort = 3306
)

// Config is an agent's configuration: the TOML file, overridden by the environment and then by flags.
// docs/reference/configuration.md and `ha agent --help` describe the same keys.
//
// Create a Config with [Load] or a literal. Then call [Config.SetDefaults], [Config.Validate]
// and [Config.ReadSecret], in that order.
type Config struct {
	// Name identifies this node. Default: the host name.
	Name string `toml:"name"`
	// Listen is the agent's host:port, TCP and UDP. Other agents connect to it unless
	// Advertise is set. Default 127.0.0.1:8801, or all addresses if Join names another host.
	Listen    string `toml:"listen"`
	Advertise string `toml:"advertise"`
	// Join lists addresses of other agents. If it is empty, this agent bootstraps a cluster.
	Join []string `toml:"join"`
	// BootstrapExpect is the number of initial hosts, which all have the same Join list. Once all
	// of them report that they are not in a cluster, one of them bootstraps the cluster. If it is 0,
	// an agent with a Join list never bootstraps.
	BootstrapExpect int `toml:"bootstrap_expect"`
	// Found allows bootstrapping a cluster from a mysqld that already has data. Only the --found flag sets it,
	// because a permanent setting would make an agent that has lost its disk bootstrap a second cluster.
	Found bool `toml:"-"`
	// Follow bootstraps a cluster that replicates from this mysqld's current source. Only the
	// --follow flag sets it.
	Follow bool `toml:"-"`
	// Secret is the cluster secret from `ha keygen`; SecretFile is a file that contains it.
	// Without a secret only loopback addresses may be used.
	Secret     string `toml:"secret"`
	SecretFile string `toml:"secret_file"`
	SecretPath string `toml:"-"` // the file that Secret was read from
	// DataDir holds the node id, the token of the last order that the agent obeyed, and the Raft store.
	// Default /var/lib/ha for root, else $XDG_STATE_HOME/ha/agent.
	DataDir string `toml:"data_dir"`
	// RuntimeDir holds the lease and the local socket, which need not survive a reboot.
	// Default /run/ha for root, else DataDir.
	RuntimeDir string `toml:"runtime_dir"`
	// Witness makes this an agent without mysqld.
	Witness bool `toml:"witness"`
	// Acknowledge makes a witness store and acknowledge the primary's binary log. KeepLog limits
	// the size of that log while a host that still needs it is down.
	Acknowledge bool   `toml:"acknowledge"`
	KeepLog     string `toml:"keep_log"`

	Zone      string `toml:"zone"`
	Priority  int    `toml:"priority"`
	NoPromote bool   `toml:"no_promote"`
	// Role is "" or RoleFollower. Delay is a follower's replication delay.
	Role  string        `toml:"role"`
	Delay time.Duration `toml:"delay"`

	// VIPs are the virtual IPs. Every node with a mysqld must have the same list.
	VIPs []VIP `toml:"vip"`

	Hooks Hooks `toml:"hooks"`

	Archive Archive `toml:"archive"`

	HTTP HTTP `toml:"http"`

	Notify Notify `toml:"notify"`

	Addresses []Address `toml:"address"`

	Backup Backup `toml:"backup"`

	MySQL MySQL `toml:"mysql"`
	Log   Log   `toml:"log"`

	// Origin maps each key that the environment has set to its variable, for error messages.
	Origin map[string]string `toml:"-"`
}

// RoleFollower is the role of a replica that never acknowledges and is never promoted,
// such as a reporting, filtered, delayed or remote replica.
const RoleFollower = "follower"

// MySQL configures how this node's mysqld is run.
type MySQL struct {
	Mysqld       string   `toml:"mysqld"`        // path of the binary; default: mysqld or mariadbd in PATH
	DataDir      string   `toml:"data_dir"`      // initialised if empty; default DATA_DIR/mysql
	Socket       string   `toml:"socket"`        // default: my.cnf's, else DataDir/../mysqld.sock
	PidFile      string   `toml:"pid_file"`      // default: my.cnf's, else DataDir/../mysqld.pid
	LogFile      string   `toml:"log_file"`      // mysqld's error log; default: my.cnf's, else DataDir/../mysqld.log
	Host         string   `toml:"host"`          // address that mysqld listens on and replicas connect to; default: the host of Advertise
	Port         int      `toml:"port"`          // default 3306
	ServerID     uint32   `toml:"server_id"`     // default: made from the node id
	User         string   `toml:"user"`          // user that runs mysqld if the agent is root; default: the owner of DataDir, or "mysql" for new data
	UserFound    bool     `toml:"-"`             // User was detected, not configured
	DefaultsFile string   `toml:"defaults_file"` // optional my.cnf
	Options      []string `toml:"options"`       // extra mysqld options, each --name=value
	// BindAddress is mysqld's bind_address, for listening on more addresses than Host.
	BindAddress string `toml:"bind_address"`
	// Found records which settings were filled in by default rather than configured. SocketLink
	// is the path of an optional symlink to Socket.
	Found      struct{ Socket, PidFile, LogFile, StartTimeout bool } `toml:"-"`
	SocketLink string                                                `toml:"-"`
	// PrimaryVariables and ReplicaVariables are the system variables that the agent sets when
	// mysqld becomes the primary or a replica.
	PrimaryVariables Variables `toml:"primary_variables"`
	ReplicaVariables Variables `toml:"replica_variables"`
	// StartTimeout limits how long mysqld may take to start, including crash recovery. By default
	// the agent gives up after 10 minutes without progress.
	StartTimeout time.Duration `toml:"start_timeout"`
}

// Log configures the agent's log.
type Log struct {
	Level  string `toml:"level"`  // debug, info (the default), warn, error
	Format string `toml:"format"` // text (the default), json
}

// SetDefaults fills in unset values, adds missing ports and makes paths absolute. It is idempotent.
func (c *Config) SetDefaults() {
	if c.Name == "" {
		if host, err := os.Hostname(); err == nil {
			c.Name, _, _ = strings.Cut(host, ".")
		}
	}
	join := make([]string, len(c.Join))
	for i, a := range c.Join {
		join[i] = WithPort(a, DefaultPort)
	}
	c.Join = join
	c.setListenDefaults()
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
	c.VIPs = slices.Clone(c.VIPs) // do not modify the caller's slice
	for i := range c.VIPs {
		setDefault(&c.VIPs[i].Role, string(vip.Primary))
	}
	c.Archive.Dir = absolute(c.Archive.Dir)
	c.HTTP.setDefaults()
	c.Notify.setDefaults()
	c.setAddressDefaults()
	c.Backup.setDefaults()
	c.Hooks.Timeout, c.MySQL.StartTimeout, c.Delay = inSeconds(c.Hooks.Timeout), inSeconds(c.MySQL.StartTimeout), inSeconds(c.Delay)
	setDefault(&c.Hooks.Timeout, 30*time.Second)
	setDefault(&c.Log.Level, "info")
	setDefault(&c.Log.Format, "text")
}

// inSeconds corrects a duration that was configured without a unit: the TOML decoder reads 30 as
// 30 nanoseconds, and inSeconds returns 30 seconds.
func inSeconds(d time.Duration) time.Duration {
	if d > 0 && d < time.Millisecond {
		return time.Duration(d.Nanoseconds()) * time.Second
	}
	return d
}

func (m *MySQL) setDefaults(c *Config) {
	for _, name := range []string{"mysqld", "mariadbd"} {
		if m.Mysqld != "" {
			break
		}
		if path, err := exec.LookPath(name); err == nil {
			m.Mysqld = path
		}
	}
	setDefault(&m.DataDir, filepath.Join(c.DataDir, "mysql"))
	m.Mysqld, m.DataDir, m.DefaultsFile = absolute(m.Mysqld), absolute(m.DataDir), absolute(m.DefaultsFile)
	saved, _ := c.SavedPaths() // the agent does not start after an error
	m.setPaths(saved)
	m.Socket, m.PidFile, m.LogFile = absolute(m.Socket), absolute(m.PidFile), absolute(m.LogFile)
	m.setAddress(c)
	if m.User == "" && os.Geteuid() == 0 {
		m.User, m.UserFound = c.mysqldUser(), true
	}
	if m.StartTimeout == 0 {
		m.StartTimeout, m.Found.StartTimeout = 10*time.Minute, true
	}
}

// setAddress sets the default host and port that replicas connect to.
func (m *MySQL) setAddress(c *Config) {
	if m.Host == "" {
		m.Host, _, _ = net.SplitHostPort(c.Advertise)
	}
	setDefault(&m.Port, DefaultMySQLPort)
}

// OnlyJoins reports whether this host is configured to join an existing cluster: it has a join
// list, and --found was not given.
func (c *Config) OnlyJoins() bool { return len(c.Join) > 0 && !c.Found }

// LogLimit returns KeepLog in bytes.
func (c *Config) LogLimit() int64 {
	n, _ := size.Parse(c.KeepLog) // checked by Validate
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
		return addr // Validate reports the error
	}
	return net.JoinHostPort(host, strconv.Itoa(port))
}

// StateHome returns the current user's XDG state directory.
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

// defaultRuntimeDir returns /run/ha for root, and otherwise the data directory. A lease file in the data
// directory survives a reboot, which is safe because the file records the boot in which it was written.
func defaultRuntimeDir(dataDir string) string {
	if info, err := os.Stat("/run"); os.Geteuid() == 0 && err == nil && info.IsDir() {
		return "/run/ha"
	}
	return dataDir
}

// Owner returns the name of the user who owns dir, or "root" if the owner is unknown. A name is
// always needed, because mysqld refuses to run as root without an explicit --user.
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

// setDefault sets *field to value if the field is not set.
func setDefault[T comparable](field *T, value T) { *field = cmp.Or(*field, value) }

func absolute(path string) string {
	if path == "" {
		return ""
	}
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}
