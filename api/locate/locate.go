// Package locate finds the cluster that a command is about: its secret and the
// addresses of its agents, from the configuration file or from a sandbox that
// runs on this machine.
package locate

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ha/api"
	"ha/config"
	"ha/internal/coded"
	"ha/internal/hostnames"
	"ha/internal/statefile"
	"ha/internal/wire"
)

// PeersFile is the file in an agent's data directory that caches the other agents' addresses, as a
// JSON list of host:port.
var PeersFile = statefile.Peers.Name

// NoteFile is a file in an agent's runtime directory. It holds the settings that commands on the same host need
// to connect to the agent.
var NoteFile = statefile.ClientNote.Name

// Note returns the path of NoteFile in the default or the environment's runtime directory, or "" if no agent has written it there.
func Note() string {
	c, _ := config.LoadWithEnvironment("") // callers report an invalid variable when they load the file
	c.Witness = true                       // skips the lookup of mysqld's defaults
	c.SetDefaults()
	path := filepath.Join(c.RuntimeDir, NoteFile)
	if _, err := os.Stat(path); err != nil {
		return ""
	}
	return path
}

// Options holds the command-line options that select a cluster.
type Options struct {
	Config string // --config or HA_CONFIG
	Addr   string // --addr
}

// Cluster holds the secret and the addresses that a command needs to connect to a cluster.
type Cluster struct {
	Secret string
	// Addrs lists the cluster's agents as host:port, with the value of --addr first.
	Addrs []string
	// Source describes where the settings came from, for display.
	Source string

	names *hostnames.Book // the addresses that this host's agent knows, or nil
}

// NoConfiguration is the Source of a cluster for which no settings were found.
const NoConfiguration = "no configuration"

// Client returns an API client for the cluster.
func (c Cluster) Client() (*api.Client, error) {
	id, err := wire.NewIdentity(wire.DeriveKeys(c.Secret), "client")
	if err != nil {
		return nil, err
	}
	id.Names = c.names
	return &api.Client{HTTP: wire.HTTPClient(id), Addrs: c.Addrs}, nil
}

// Stream returns an HTTP client for long transfers from one agent.
func (c Cluster) Stream() (*http.Client, error) {
	id, err := wire.NewIdentity(wire.DeriveKeys(c.Secret), "client")
	if err != nil {
		return nil, err
	}
	id.Names = c.names
	return wire.StreamClient(id), nil
}

// Find locates the cluster that a command should connect to. It looks, in this order:
//
//  1. at the file named by --config or HA_CONFIG, and nowhere else;
//  2. for a sandbox on this machine that has the address given by --addr;
//  3. at $XDG_CONFIG_HOME/ha/ha.toml (~/.config/ha/ha.toml), then
//     /etc/ha/ha.toml, then at the HA_CFG_ variables, which also override the files of 1 and 3;
//  4. for a sandbox on this machine, if there is exactly one;
//  5. for the agent that runs on this host, in its NoteFile;
//  6. at the address itself (127.0.0.1:8801 without one), with no secret.
//
// A file in the current directory is never read implicitly, so that the working directory cannot
// redirect a command to another cluster.
func Find(o Options) (Cluster, error) {
	if o.Addr != "" {
		o.Addr = config.WithPort(o.Addr, config.DefaultPort)
	}
	if o.Config != "" {
		return readHost(o.Config, o.Addr)
	}
	sandboxes := Registered()
	if o.Addr != "" {
		for _, path := range sandboxes {
			c, err := read(path, "")
			if err == nil && slices.Contains(c.Addrs, o.Addr) {
				c.prefer(o.Addr)
				return c, nil
			}
		}
	}
	for _, path := range DefaultPaths() {
		if _, err := os.Stat(path); err == nil {
			return readHost(path, o.Addr)
		}
	}
	if config.InEnvironment() {
		return readHost(Note(), o.Addr)
	}
	if o.Addr == "" && len(sandboxes) == 1 {
		return read(sandboxes[0], "")
	}
	if o.Addr == "" && len(sandboxes) > 1 {
		return Cluster{}, errSeveralSandboxes(sandboxes)
	}
	if note := Note(); note != "" {
		if c, err := read(note, o.Addr); err == nil {
			return c, nil
		}
	}
	c := Cluster{Source: NoConfiguration}
	if o.Addr == "" {
		o.Addr = config.WithPort("127.0.0.1", config.DefaultPort)
	}
	c.prefer(o.Addr)
	return c, nil
}

// DefaultPaths returns the default paths of the configuration file.
func DefaultPaths() []string {
	var paths []string
	if dir, err := os.UserConfigDir(); err == nil {
		paths = append(paths, filepath.Join(dir, "ha", "ha.toml"))
	}
	return append(paths, "/etc/ha/ha.toml")
}

// read loads the secret and the addresses from a client's or an agent's configuration.
func read(path, addr string) (Cluster, error) {
	cfg, err := config.Load(path)
	if err != nil {
		return Cluster{}, err
	}
	return clusterOf(cfg, path, addr)
}

// readHost is like read, but applies the environment as the agent does. path may be empty.
func readHost(path, addr string) (Cluster, error) {
	cfg, err := config.LoadWithEnvironment(path)
	if err != nil {
		return Cluster{}, err
	}
	return clusterOf(cfg, cmp.Or(path, "the environment"), addr)
}

func clusterOf(cfg config.Config, source, addr string) (Cluster, error) {
	if err := cfg.ReadSecret(); err != nil {
		return Cluster{}, err
	}
	c := Cluster{Secret: cfg.Secret, Source: source}
	if len(cfg.Join) == 0 || cfg.Listen != "" || cfg.Advertise != "" || cfg.BootstrapExpect > 0 {
		cfg.SetDefaults() // an agent's configuration: include its own address
		c.add(cfg.Advertise)
	}
	for _, a := range cfg.Join {
		c.add(config.WithPort(a, config.DefaultPort))
	}
	if cfg.DataDir != "" {
		c.names = hostnames.New(nil, filepath.Join(cfg.DataDir, hostnames.File), slog.New(slog.DiscardHandler))
		for _, a := range peers(filepath.Join(cfg.DataDir, PeersFile)) {
			c.add(a)
		}
	}
	c.prefer(addr)
	return c, nil
}

// peers reads the agent's address cache, ignoring errors.
func peers(path string) []string {
	var addrs []string
	if text, err := os.ReadFile(path); err == nil {
		_ = json.Unmarshal(text, &addrs)
	}
	return addrs
}

func (c *Cluster) add(addr string) {
	if addr != "" && !slices.Contains(c.Addrs, addr) {
		c.Addrs = append(c.Addrs, addr)
	}
}

func (c *Cluster) prefer(addr string) {
	if addr != "" {
		c.Addrs = slices.Insert(slices.DeleteFunc(c.Addrs, func(a string) bool { return a == addr }), 0, addr)
	}
}

// Registry is the directory with one client configuration for each sandbox that
// runs under this user.
func Registry() string { return filepath.Join(config.StateHome(), "ha", "sandboxes") }

// Registered returns the paths of the configurations in Registry. It deletes entries whose sandbox
// was removed manually.
func Registered() []string {
	paths, _ := filepath.Glob(filepath.Join(Registry(), "*.toml"))
	return slices.DeleteFunc(paths, func(path string) bool {
		// The entries are symbolic links to files in the sandboxes.
		_, err := os.Stat(path)
		if errors.Is(err, fs.ErrNotExist) {
			_ = os.Remove(path)
		}
		return err != nil
	})
}

func errSeveralSandboxes(paths []string) error {
	var lines []string
	for _, p := range paths {
		if c, err := read(p, ""); err == nil && len(c.Addrs) > 0 {
			lines = append(lines, c.Addrs[0])
		}
	}
	return coded.Usage("%d sandboxes are running on this machine", len(paths)).
		WithHint("Choose one with --addr: %s", strings.Join(lines, ", "))
}

// DefaultTimeout is the default timeout of a request to the cluster.
const DefaultTimeout = 5 * time.Second
