package config

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"ha/mysqlctl/option"

	"ha/internal/coded"
	"ha/internal/size"
)

const (
	// MinSecret is the minimum length of the secret; `ha keygen` generates 43 characters.
	MinSecret = 16
	// MaxSocket is the kernel's limit on the length of a Unix socket path, in bytes.
	MaxSocket = 107
	minLog    = 1e9 // bytes
	maxDelay  = 1<<31*time.Second - time.Second
)

var validName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`)

// managedOptions lists the mysqld options that the agent sets itself and mysql.options must not
// contain. Each value names the setting to use instead, if there is one.
var managedOptions = map[string]string{
	"basedir": "", "datadir": "mysql.data_dir", "socket": "mysql.socket", "port": "mysql.port",
	"bind_address": "mysql.host", "pid_file": "mysql.pid_file", "log_error": "mysql.log_file",
	"server_id": "mysql.server_id", "user": "mysql.user", "defaults_file": "mysql.defaults_file",
	"read_only": "", "super_read_only": "", "skip_replica_start": "", "skip_slave_start": "",
	"relay_log_recovery": "", "gtid_mode": "", "enforce_gtid_consistency": "", "log_replica_updates": "",
	"rpl_semi_sync_source_enabled": "", "rpl_semi_sync_replica_enabled": "",
	"rpl_semi_sync_source_timeout": "", "rpl_semi_sync_source_wait_for_replica_count": "",
	"rpl_semi_sync_source_wait_no_replica": "", "rpl_semi_sync_source_wait_point": "",
	"binlog_expire_logs_auto_purge": "binlog_expire_logs_seconds, 0 to keep all",
}

// problems collects the errors in a configuration.
type problems []string

func (f *problems) add(key, format string, args ...any) {
	*f = append(*f, key+": "+fmt.Sprintf(format, args...))
}

// Validate checks the configuration. It returns one error, with exit code 2, that lists every problem and
// how to fix it. Call [Config.SetDefaults] first.
func (c *Config) Validate() error {
	var f problems
	c.checkNode(&f)
	c.checkSecret(&f)
	if !c.Witness {
		c.MySQL.check(c, &f)
	}
	c.checkVIPs(&f)
	c.checkHooks(&f)
	c.checkArchive(&f)
	c.checkHTTP(&f)
	c.checkNotify(&f)
	c.checkAddresses(&f)
	c.checkBackup(&f)
	c.checkVariables(&f)
	c.nameVariables(f)
	return f.err()
}

func (f problems) err() error {
	switch len(f) {
	case 0:
		return nil
	case 1:
		return coded.Usage("configuration: %s", f[0])
	}
	return coded.Usage("the configuration has %d errors:\n  - %s", len(f), strings.Join(f, "\n  - "))
}

func (c *Config) checkNode(f *problems) {
	if !validName.MatchString(c.Name) {
		f.add("name", "%q is not a valid name: use up to 63 letters, digits, dots, dashes and underscores", c.Name)
	}
	checkAddress(f, "listen", c.Listen)
	if c.Advertise != c.Listen {
		checkAddress(f, "advertise", c.Advertise)
	}
	if host, _, err := net.SplitHostPort(c.Advertise); err == nil && unspecified(host) {
		f.add("advertise", "other agents cannot connect to %s: set advertise (or listen) to this host's own address", c.Advertise)
	}
	others := 0
	for _, a := range c.Join {
		checkAddress(f, "join", a)
		if a == c.Advertise || a == c.Listen {
			continue
		}
		others++
		if loopback(c.Listen) && !loopback(a) && c.Listen == c.Advertise {
			f.add("listen", "%s cannot be reached from %s, which is listed in join: set listen to this host's own address", c.Listen, a)
		}
	}
	switch {
	case c.BootstrapExpect < 0:
		f.add("bootstrap_expect", "%d is negative: give the number of initial hosts, witnesses included", c.BootstrapExpect)
	case c.BootstrapExpect > 1 && others == 0:
		f.add("bootstrap_expect", "is %d, and join names no other agent: list all initial hosts in join", c.BootstrapExpect)
	case len(c.Join) > 0 && others == 0 && c.BootstrapExpect == 0:
		f.add("join", "names this agent only: add the address of another agent, or remove join on the agent that bootstraps the cluster")
	}
	if (c.Found || c.Follow) && len(c.Join) > 0 && c.BootstrapExpect == 0 {
		f.add("found", "--found and --follow cannot be combined with join: an agent that joins never bootstraps a cluster")
	}
	switch {
	case c.Role != "" && c.Role != RoleFollower:
		f.add("role", "%q is unknown: use %q for a replica that is never promoted, or leave it out", c.Role, RoleFollower)
	case c.Role == RoleFollower && c.Witness:
		f.add("role", "a witness has no mysqld and cannot be a follower: remove role or witness")
	case c.Role == RoleFollower && others == 0:
		f.add("role", "a follower cannot bootstrap a cluster: name another agent in join")
	case c.Role == "" && c.Delay != 0:
		f.add("delay", "only a follower may be delayed: set role = %q", RoleFollower)
	case c.Delay < 0 || c.Delay%time.Second != 0 || c.Delay > maxDelay:
		f.add("delay", "%s is not a valid replication delay: use whole seconds, up to %s", c.Delay, maxDelay)
	}
	if c.Acknowledge && !c.Witness {
		f.add("acknowledge", "applies only to a witness, because a replica acknowledges commits without this setting: remove this key, or set witness = true")
	}
	if n, err := size.Parse(c.KeepLog); err != nil || n < minLog {
		f.add("keep_log",
			"%q is not a size of at least 1 GB: the binary log that a witness stores grows by about 1 GB an hour at 1,000 small transactions a second",
			c.KeepLog)
	}
	for _, d := range [][2]string{{"data_dir", c.DataDir}, {"runtime_dir", c.RuntimeDir}} {
		if info, err := os.Stat(d[1]); err == nil && !info.IsDir() {
			f.add(d[0], "%s is not a directory: move it away or choose another path", d[1])
		}
	}
	if !slices.Contains([]string{"debug", "info", "warn", "error"}, c.Log.Level) {
		f.add("log.level", "%q is unknown: use debug, info, warn or error", c.Log.Level)
	}
	if !slices.Contains([]string{"text", "json"}, c.Log.Format) {
		f.add("log.format", "%q is unknown: use text or json", c.Log.Format)
	}
}

func (c *Config) checkSecret(f *problems) {
	secret := c.Secret
	if c.SecretFile != "" {
		if c.Secret != "" {
			f.add("secret", "and secret_file are both set: keep one")
			return
		}
		var err error
		if secret, err = readSecret(c.SecretFile); err != nil {
			f.add("secret_file", "%s", err)
			return
		}
	}
	switch {
	case secret == "" && !(loopback(c.Listen) && loopback(c.Advertise)):
		f.add("secret", "missing, and %s is not a loopback address: run `ha keygen > FILE`, copy FILE to every host, set secret_file", c.Listen)
	case secret != "" && len(secret) < MinSecret:
		f.add("secret", "has %d characters, so it can be guessed: use a secret made by `ha keygen`", len(secret))
	}
}

// ReadSecret loads the cluster's secret from SecretFile. It then clears SecretFile, and keeps the path in SecretPath.
func (c *Config) ReadSecret() error {
	if c.SecretFile == "" || c.Secret != "" {
		return nil
	}
	secret, err := readSecret(c.SecretFile)
	if err != nil {
		return coded.Usage("secret_file: %w", err)
	}
	c.Secret, c.SecretFile, c.SecretPath = secret, "", c.SecretFile
	return nil
}

func readSecret(path string) (string, error) {
	text, err := ReadPrivate(path, "make one with `ha keygen > "+path+"`, or copy the cluster's existing secret file")
	if err != nil {
		return "", err
	}
	secret := strings.TrimSpace(string(text))
	if secret == "" {
		return "", fmt.Errorf("%s is empty: make a secret with `ha keygen > %s`, or copy the cluster's existing secret file", path, path)
	}
	return secret, nil
}

func (m *MySQL) check(c *Config, f *problems) {
	if m.Mysqld == "" {
		f.add("mysql.mysqld", "there is no mysqld in PATH: give its path with mysql.mysqld or --mysqld (a node without mysqld is a witness: --witness)")
	} else if info, err := os.Stat(m.Mysqld); err != nil {
		f.add("mysql.mysqld", "%s: %s: give the path of a mysqld", m.Mysqld, Cause(err))
	} else if info.IsDir() || info.Mode()&0o111 == 0 {
		f.add("mysql.mysqld", "%s is not a program: give the path of a mysqld", m.Mysqld)
	}
	if m.DataDir == c.DataDir || m.DataDir == c.RuntimeDir {
		f.add("mysql.data_dir", "%s is the agent's own directory: mysqld needs a separate one", m.DataDir)
	}
	for _, p := range [][2]string{{"mysql.socket", m.Socket}, {"mysql.pid_file", m.PidFile}, {"mysql.log_file", m.LogFile}} {
		if Within(m.DataDir, p[1]) {
			f.add(p[0], "%s is in the data directory, which is replaced by a rebuild: use a path outside it", p[1])
		}
	}
	if len(m.Socket) > MaxSocket {
		f.add("mysql.socket", "the path has %d bytes and the kernel's limit is %d: set a shorter one", len(m.Socket), MaxSocket)
	}
	if m.Host == "" || unspecified(m.Host) {
		f.add("mysql.host", "replicas cannot connect to %q: use this host's own address", m.Host)
	}
	if m.Port < 1 || m.Port > 65535 {
		f.add("mysql.port", "%d is not a port: use 1 to 65535", m.Port)
	}
	if _, port, err := net.SplitHostPort(c.Listen); err == nil && port == strconv.Itoa(m.Port) && hostOf(c.Listen) == m.Host {
		f.add("mysql.port", "%d is the agent's own port: change either mysql.port or the port in listen", m.Port)
	}
	if m.User != "" && os.Geteuid() != 0 {
		f.add("mysql.user", "only root can start mysqld as another user: remove this key")
	}
	if m.DefaultsFile != "" {
		if _, err := os.Stat(m.DefaultsFile); err != nil {
			f.add("mysql.defaults_file", "%s: %s: correct the path or remove it", m.DefaultsFile, Cause(err))
		}
	}
	if m.StartTimeout < 0 {
		f.add("mysql.start_timeout", "%s is negative: use something like \"10m\"", m.StartTimeout)
	}
	for _, o := range m.Options {
		m.checkOption(o, f)
	}
}

func (m *MySQL) checkOption(arg string, f *problems) {
	name, _, _ := strings.Cut(arg, "=")
	if !strings.HasPrefix(name, "--") || name == "--" {
		if option.Option(arg).IsSecret() {
			arg = name + "=(hidden)"
		}
		f.add("mysql.options", "%q is not of the form --name=value", arg)
		return
	}
	key, own := managedOptions[option.Name(arg)]
	switch {
	case own && key != "":
		f.add("mysql.options", "%s is set by the agent: use %s", name, key)
	case own:
		f.add("mysql.options", "%s is set by the agent: remove it", name)
	}
}

func checkAddress(f *problems, key, addr string) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || host == "" {
		f.add(key, "%q is not an address: use host:port, like 10.0.0.1:8801", addr)
		return
	}
	if n, err := strconv.Atoi(port); err != nil || n < 1 || n > 65535 {
		f.add(key, "%q is not a port: use 1 to 65535", port)
	}
}

func hostOf(addr string) string {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return addr
	}
	return host
}

// loopback reports whether addr is reachable only from this host. Any name but localhost
// counts as reachable from outside, because what it resolves to may change.
func loopback(addr string) bool {
	host := hostOf(addr)
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

func unspecified(host string) bool { return net.ParseIP(host).IsUnspecified() }

// Within reports whether path is dir or below it.
func Within(dir, path string) bool {
	rel, err := filepath.Rel(dir, path)
	return err == nil && rel != ".." && !strings.HasPrefix(rel, "../")
}
