// Package sandbox is a whole cluster on one machine, for trying ha out: real
// agents, real mysqlds and real configuration files in one directory, each node
// on a loopback address of its own.
//
// It implements `ha sandbox`. Start at up.go; nodes.go adds, starts and kills nodes, and down.go stops the sandbox and
// purges its files, also those of an interrupted start. The simulated hosts of the tests are in package lab.
package sandbox

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"ha/api"
	"ha/api/locate"
	"ha/config"
	"ha/internal/coded"
	"ha/internal/fsutil"
)

// Defaults of [Options].
const (
	DefaultBase      = "127.0.1.0"
	DefaultPort      = config.DefaultPort
	DefaultMySQLPort = config.DefaultMySQLPort
	DefaultNodes     = 3
)

// The MySQL account that the sandbox creates for applications. It has all privileges on
// AppSchema and no others.
const (
	AppUser     = "app"
	AppPassword = "app"
	AppSchema   = "app"
)

const (
	maxNodes = 9
	maxDir   = 75 // maximum length of the sandbox's path: the socket paths in it must stay under 108 bytes
)

// Sandbox is a cluster on this machine. It is stored in sandbox.json in its directory.
type Sandbox struct {
	Dir       string `json:"-"`
	Base      string `json:"base_address"` // node i has this address plus i
	Port      int    `json:"port"`
	MySQLPort int    `json:"mysql_port"`
	Mysqld    string `json:"mysqld"`
	Binary    string `json:"binary"` // path of the ha executable
	// DefaultsFile is an optional my.cnf from the user that every mysqld reads.
	DefaultsFile string `json:"defaults_file,omitempty"`
	Nodes        []Node `json:"nodes"`
	// Router is nil if the sandbox was created without a router.
	Router *Router `json:"router,omitempty"`
}

// Node is a node of a sandbox.
type Node struct {
	Name    string `json:"name"`
	Agent   string `json:"agent"`           // host:port
	MySQL   string `json:"mysql,omitempty"` // host:port; empty for a witness
	Witness bool   `json:"witness,omitempty"`
	// KeepsLog is set for a witness that stores and acknowledges the binary log.
	KeepsLog bool `json:"keeps_log,omitempty"`
}

// DefaultDir returns the default directory of a sandbox with this base address and port.
func DefaultDir(base string, port int) string {
	name := "sandbox"
	if base != DefaultBase || port != DefaultPort {
		name += "-" + base + "-" + strconv.Itoa(port)
	}
	return filepath.Join(config.StateHome(), "ha", name)
}

// Open reads the sandbox in dir. The error is fs.ErrNotExist if there is none.
func Open(dir string) (*Sandbox, error) {
	path := filepath.Join(dir, "sandbox.json")
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	s := &Sandbox{Dir: dir}
	if err := json.Unmarshal(text, s); err != nil {
		return nil, coded.Failed("%s: %w", path, err).WithHint("Remove %s and recreate the sandbox with ha sandbox up.", dir)
	}
	return s, nil
}

// plan validates the options for a new sandbox and assigns its nodes their names and addresses.
func plan(o Options) (*Sandbox, error) {
	base, err := netip.ParseAddr(o.Base)
	if err != nil || !base.Is4() || !base.IsLoopback() {
		return nil, coded.Usage("--base-address: %q is not an IPv4 loopback address", o.Base).WithHint("Use something like 127.0.2.0; node i gets 127.0.2.i.")
	}
	total := o.Nodes + o.Witnesses
	switch last := int(base.As4()[3]); {
	case o.Nodes < 1 || o.Witnesses < 0:
		return nil, coded.Usage("a sandbox has at least one node with a mysqld").WithHint("Use --nodes 3, or --nodes 2 --witnesses 1.")
	case total > maxNodes:
		return nil, coded.Usage("%d nodes are too many for one machine", total).WithHint("Use at most %d, witnesses included.", maxNodes)
	case last+total > 254:
		return nil, coded.Usage("--base-address: the network has too few addresses after %s for %d nodes", o.Base, total).
			WithHint("Use a base address that ends in .0.")
	}
	if len(o.Dir) > maxDir {
		return nil, coded.Usage("the directory %s has a path of %d bytes: the socket paths in it would be too long for the kernel", o.Dir, len(o.Dir)).
			WithHint("Use --dir with a path of at most %d bytes.", maxDir)
	}
	s := &Sandbox{Dir: o.Dir, Base: o.Base, Port: o.Port, MySQLPort: o.MySQLPort, DefaultsFile: o.DefaultsFile}
	if o.Router {
		s.Router = planRouter(base.Next(), o.MySQLPort)
	}
	ip := base
	for i := range total {
		ip = ip.Next()
		n := Node{Name: "n" + strconv.Itoa(i+1), Agent: netip.AddrPortFrom(ip, uint16(o.Port)).String(), Witness: i >= o.Nodes}
		if !n.Witness {
			n.MySQL = netip.AddrPortFrom(ip, uint16(o.MySQLPort)).String()
		}
		n.KeepsLog = n.Witness && o.KeepLog
		s.Nodes = append(s.Nodes, n)
	}
	return s, nil
}

func (s *Sandbox) save() error {
	text, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return err
	}
	return fsutil.Replace(filepath.Join(s.Dir, "sandbox.json"), append(text, '\n'), 0o600)
}

const lockFile = ".lock"

// lock keeps two commands from changing the sandbox at once.
func (s *Sandbox) lock() (release func(), err error) {
	f, err := os.OpenFile(filepath.Join(s.Dir, lockFile), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		_ = f.Close()
		return nil, coded.Busy("another command is changing the sandbox in %s", s.Dir).WithHint("Wait until it is done.")
	}
	return func() { _ = f.Close() }, nil
}

// Node finds a node by its name.
func (s *Sandbox) Node(name string) (Node, error) {
	var known []string
	for _, n := range s.Nodes {
		if n.Name == name {
			return n, nil
		}
		known = append(known, n.Name)
	}
	return Node{}, coded.Usage("the sandbox has no node %q", name).WithHint("Its nodes: %s.", strings.Join(known, ", "))
}

// NodeDir returns a node's directory.
func (s *Sandbox) NodeDir(name string) string { return filepath.Join(s.Dir, name) }

func (s *Sandbox) configFile(name string) string { return filepath.Join(s.NodeDir(name), "ha.toml") }

// AgentLog is the file that the agent of a node logs to.
func (s *Sandbox) AgentLog(name string) string { return filepath.Join(s.NodeDir(name), "agent.log") }

func (s *Sandbox) socket(name string) string { return filepath.Join(s.NodeDir(name), "mysqld.sock") }

// myCnf returns the path of the generated my.cnf that includes DefaultsFile.
func (s *Sandbox) myCnf() string { return filepath.Join(s.Dir, "my.cnf") }

// ClientConfig is the configuration file for clients of this sandbox.
func (s *Sandbox) ClientConfig() string { return filepath.Join(s.Dir, "client.toml") }

func (s *Sandbox) registration() string {
	return filepath.Join(locate.Registry(), s.Base+"-"+strconv.Itoa(s.Port)+".toml")
}

// register links the sandbox's client configuration into the user's registry directory, where
// ha commands look it up by agent address.
func (s *Sandbox) register() error {
	link := s.registration()
	if err := os.MkdirAll(filepath.Dir(link), 0o700); err != nil {
		return err
	}
	if old, err := os.Readlink(link); err == nil && old == s.ClientConfig() {
		return nil
	}
	if err := os.Remove(link); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.Symlink(s.ClientConfig(), link)
}

func (s *Sandbox) unregister() {
	if old, err := os.Readlink(s.registration()); err == nil && old == s.ClientConfig() {
		_ = os.Remove(s.registration())
	}
}

// Cluster returns the connection settings for the sandbox's agents.
func (s *Sandbox) Cluster() (locate.Cluster, error) {
	return locate.Find(locate.Options{Config: s.ClientConfig()})
}

// Status fetches the cluster's status from the sandbox's agents.
func (s *Sandbox) Status(ctx context.Context) (api.Status, error) {
	var st api.Status
	cluster, err := s.Cluster()
	if err != nil {
		return st, err
	}
	client, err := cluster.Client()
	if err != nil {
		return st, err
	}
	defer client.HTTP.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(ctx, locate.DefaultTimeout)
	defer cancel()
	_, err = client.Get(ctx, api.PathStatus, &st)
	return st, err
}

// DSN returns the go-sql-driver DSN for the application account on a node.
func (s *Sandbox) DSN(node string) (string, error) {
	n, err := s.Node(node)
	if err != nil {
		return "", err
	}
	if n.Witness {
		return "", fmt.Errorf("%s is a witness", node)
	}
	return appDSN(n.MySQL), nil
}

func appDSN(address string) string {
	return fmt.Sprintf("%s:%s@tcp(%s)/%s?tls=preferred&timeout=2s", AppUser, AppPassword, address, AppSchema)
}

// Find returns the sandbox in dir, or else the one with an agent at addr, or else the only one
// on this machine. The sandbox may be stopped.
func Find(dir, addr string) (*Sandbox, error) {
	if dir != "" {
		abs, err := filepath.Abs(dir)
		if err != nil {
			return nil, err
		}
		return openExisting(abs)
	}
	dirs := knownDirs()
	if addr != "" {
		addr = config.WithPort(addr, config.DefaultPort)
		for _, d := range dirs {
			if s, err := Open(d); err == nil && slices.ContainsFunc(s.Nodes, func(n Node) bool { return n.Agent == addr }) {
				return s, nil
			}
		}
		return nil, notFound("no sandbox here has an agent at " + addr)
	}
	switch running := registeredDirs(); {
	case len(dirs) == 0:
		return nil, notFound("there is no sandbox")
	case len(dirs) == 1:
		return openExisting(dirs[0])
	case len(running) == 1:
		return openExisting(running[0])
	}
	return nil, coded.Usage("there are %d sandboxes, and none was selected", len(dirs)).
		WithHint("Choose one with --dir: %s", strings.Join(dirs, ", "))
}

func openExisting(dir string) (*Sandbox, error) {
	s, err := Open(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, notFound("there is no sandbox in " + dir)
	}
	return s, err
}

func notFound(msg string) error {
	e := coded.Unreachable("%s", msg).WithHint("Make one with: ha sandbox up")
	e.Err = fmt.Errorf("%w%w", e.Err, notExist{})
	return e
}

// notExist is wrapped into another error so that errors.Is matches fs.ErrNotExist. Its message is empty.
type notExist struct{}

func (notExist) Error() string { return "" }
func (notExist) Unwrap() error { return fs.ErrNotExist }

// knownDirs returns the directories of running sandboxes and of stopped ones in default locations.
func knownDirs() []string {
	dirs := registeredDirs()
	stopped, _ := filepath.Glob(filepath.Join(config.StateHome(), "ha", "sandbox*", "sandbox.json"))
	for _, path := range stopped {
		if d := filepath.Dir(path); !slices.Contains(dirs, d) {
			dirs = append(dirs, d)
		}
	}
	return dirs
}

func registeredDirs() []string {
	var dirs []string
	for _, link := range locate.Registered() {
		if target, err := os.Readlink(link); err == nil {
			dirs = append(dirs, filepath.Dir(target))
		}
	}
	return dirs
}
