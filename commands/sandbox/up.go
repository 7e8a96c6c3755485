package sandbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/flavor/detect"
)

// pollEvery is the polling interval while waiting for the cluster.
const pollEvery = 200 * time.Millisecond

// Options configure [Up]. A field left at zero keeps the existing sandbox's setting, or gets the default.
type Options struct {
	Dir       string // default [DefaultDir]
	Nodes     int    // number of nodes with a mysqld
	Witnesses int    // number of nodes without a mysqld; -1 if not specified
	KeepLog   bool   // the witnesses keep the binary log and acknowledge it
	Base      string // node i listens on this loopback address plus i
	Port      int    // port that the agents listen on
	MySQLPort int
	Mysqld    string // path; default HA_MYSQLD, mysqld in PATH, or the one from make deps
	Binary    string // path of the ha executable; default: the running program
	// DefaultsFile is a my.cnf for every mysqld, to try ha with the user's own settings.
	DefaultsFile string
	// Router gives a new sandbox a router, and starts the router of an existing sandbox that has one.
	Router bool
	// Progress receives short progress messages. It may be nil.
	Progress func(string)
}

// Up creates and starts a sandbox, or starts the stopped parts of an existing one. It returns
// when the cluster is healthy and every replica acknowledges. If Up fails or is interrupted,
// the processes that it started keep running.
func Up(ctx context.Context, o Options) (*Sandbox, api.Status, error) {
	var st api.Status
	if o.Progress == nil {
		o.Progress = func(string) {}
	}
	s, err := prepare(o)
	if err != nil {
		return nil, st, err
	}
	release, err := s.lock()
	if err != nil {
		return s, st, err
	}
	defer release()
	if err := s.checkPorts(); err != nil {
		return s, st, err
	}
	withRouter := o.Router && s.Router != nil
	if withRouter {
		if err := (routerProcess{s}).checkPorts(); err != nil {
			return s, st, err
		}
	}
	if err := s.writeFiles(); err != nil {
		return s, st, coded.Failed("write the sandbox's files: %w", err)
	}
	if err := s.register(); err != nil {
		return s, st, coded.Failed("register the sandbox: %w", err)
	}
	if err := s.prepareData(ctx, o.Progress); err != nil {
		return s, st, err
	}
	if st, err = s.startCluster(ctx, o.Progress); err != nil {
		return s, st, err
	}
	o.Progress("creating the account " + AppUser)
	if err := s.createAccount(ctx, st.Primary); err != nil || !withRouter {
		return s, st, err
	}
	o.Progress("starting the router")
	_, err = routerProcess{s}.start(ctx)
	return s, st, err
}

// startCluster starts the stopped agents and waits until the cluster is healthy. It skips the nodes that were
// removed from the cluster. A stopped cluster cannot tell which those are, so they are started but not waited for.
func (s *Sandbox) startCluster(ctx context.Context, progress func(string)) (api.Status, error) {
	progress("starting agents")
	joining := slices.DeleteFunc(slices.Clone(s.Nodes), s.hasJoined)
	st, _ := s.Status(ctx) // empty if no agent answers
	nodes := withoutRemoved(s.Nodes, joining, st)
	for _, n := range nodes {
		if _, err := s.startAgent(n); err != nil {
			return api.Status{}, err
		}
	}
	return s.await(ctx, nodes, joining, progress)
}

// prepare opens the sandbox in o.Dir or, if there is none, returns a new sandbox whose files are not written yet.
func prepare(o Options) (*Sandbox, error) {
	binary, err := findBinary(o.Binary)
	if err != nil {
		return nil, err
	}
	o.Binary = binary
	base, port := cmp.Or(o.Base, DefaultBase), cmp.Or(o.Port, DefaultPort)
	if o.Dir == "" {
		o.Dir = DefaultDir(base, port)
	}
	o.Dir, err = filepath.Abs(o.Dir)
	if err != nil {
		return nil, err
	}
	s, err := Open(o.Dir)
	if err == nil {
		return s.reuse(o)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	foreign := func(e fs.DirEntry) bool { return e.Name() != lockFile } // an earlier attempt may have left its lock file
	if entries, err := os.ReadDir(o.Dir); err == nil && slices.ContainsFunc(entries, foreign) {
		return nil, coded.Usage("%s is not empty and holds no sandbox", o.Dir).WithHint("Give a new directory with --dir.")
	}
	o.Base, o.Port = base, port
	o.Nodes = cmp.Or(o.Nodes, DefaultNodes)
	o.MySQLPort = cmp.Or(o.MySQLPort, DefaultMySQLPort)
	o.Witnesses = max(o.Witnesses, 0)
	if err := o.resolveDefaultsFile(); err != nil {
		return nil, err
	}
	if s, err = plan(o); err != nil {
		return nil, err
	}
	s.Binary = binary
	s.Mysqld, err = FindMysqld(o.Mysqld, binary)
	if err != nil {
		return nil, err
	}
	return s, os.MkdirAll(s.Dir, 0o700)
}

// resolveDefaultsFile makes DefaultsFile absolute and checks that mysqld can use it, because
// mysqld would report a problem only in its log.
func (o *Options) resolveDefaultsFile() error {
	if o.DefaultsFile == "" {
		return nil
	}
	path, err := filepath.Abs(o.DefaultsFile)
	if err != nil {
		return err
	}
	o.DefaultsFile = path
	if _, err := os.ReadFile(path); err != nil {
		return coded.Usage("--defaults-file: %w", err).WithHint("Give the path of a readable my.cnf.")
	}
	if info, err := os.Stat(path); err == nil && info.Mode().Perm()&0o002 != 0 {
		return coded.Usage("--defaults-file: %s is world-writable: mysqld ignores such files", path).WithHint("chmod o-w %s", path)
	}
	return nil
}

// reuse checks that the options match the existing sandbox, and updates the paths of its binaries.
func (s *Sandbox) reuse(o Options) (*Sandbox, error) {
	data, witnesses := 0, 0
	for _, n := range s.Nodes {
		if n.Witness {
			witnesses++
		} else {
			data++
		}
	}
	var differs []string
	compare := func(name string, want, have any, given bool) {
		if given && want != have {
			differs = append(differs, fmt.Sprintf("%s %v, not %v", name, have, want))
		}
	}
	compare("--nodes", o.Nodes, data, o.Nodes > 0)
	compare("--witnesses", o.Witnesses, witnesses, o.Witnesses >= 0)
	compare("--base-address", o.Base, s.Base, o.Base != "")
	compare("--port", o.Port, s.Port, o.Port != 0)
	compare("--mysql-port", o.MySQLPort, s.MySQLPort, o.MySQLPort != 0)
	if err := o.resolveDefaultsFile(); err != nil {
		return nil, err
	}
	compare("--defaults-file", o.DefaultsFile, s.DefaultsFile, o.DefaultsFile != "")
	if len(differs) > 0 {
		return nil, coded.Usage("the sandbox in %s has %s", s.Dir, strings.Join(differs, "; ")).
			WithHint("Remove it first: ha sandbox down --purge --dir %s", s.Dir)
	}
	s.Binary = o.Binary
	if o.Mysqld == "" {
		if _, err := os.Stat(s.Mysqld); err == nil {
			return s, nil
		}
	}
	var err error
	s.Mysqld, err = FindMysqld(o.Mysqld, o.Binary)
	return s, err
}

func findBinary(path string) (string, error) {
	if path == "" {
		return os.Executable()
	}
	return filepath.Abs(path)
}

// FindMysqld returns the path of mysqld. It tries the given path, $HA_MYSQLD, $PATH, and last the .deps
// directory that `make deps` creates next to the ha executable, whose path is binary. If the last two
// have no mysqld, it searches there for mariadbd.
func FindMysqld(path, binary string) (string, error) {
	hint := "Download mysqld with `make deps`, or give its path with --mysqld or HA_MYSQLD."
	for _, source := range [][2]string{{"--mysqld", path}, {"HA_MYSQLD", os.Getenv("HA_MYSQLD")}} {
		if source[1] == "" {
			continue
		}
		if found, err := exec.LookPath(source[1]); err == nil {
			return filepath.Abs(found)
		}
		return "", coded.Failed("%s: there is no program %s", source[0], source[1]).WithHint("%s", hint)
	}
	deps := filepath.Join(filepath.Dir(binary), ".deps")
	bundled := deps + "/mysql/bin/mysqld"
	for _, program := range []string{"mysqld", bundled, deps + "/mysql-8.4/bin/mysqld", "mariadbd", deps + "/mariadb/bin/mariadbd"} {
		if found, err := exec.LookPath(program); err == nil {
			return filepath.Abs(found)
		}
	}
	return "", coded.Failed("there is no mysqld: checked --mysqld, HA_MYSQLD, PATH and %s", bundled).WithHint("%s", hint)
}

// FlavorOf returns the flavor of a server program.
func FlavorOf(ctx context.Context, mysqld string) (flavor.Flavor, error) {
	version, err := mysqlctl.InstalledVersion(ctx, mysqld)
	if err != nil {
		return nil, err
	}
	return detect.ForVersion(version)
}

// checkPorts checks that the ports of all stopped agents and servers are free.
func (s *Sandbox) checkPorts() error {
	for _, n := range s.Nodes {
		if len(s.find(n.Name, "agent")) == 0 {
			if err := portFree(n.Agent, true); err != nil {
				return err
			}
		}
		if !n.Witness && len(s.find(n.Name, "mysqld")) == 0 {
			if err := portFree(n.MySQL, false); err != nil {
				return err
			}
		}
	}
	return nil
}

func portFree(addr string, udp bool) error {
	l, err := net.Listen("tcp", addr)
	if err == nil {
		l.Close()
		if !udp {
			return nil
		}
		var p net.PacketConn
		if p, err = net.ListenPacket("udp", addr); err == nil {
			return p.Close()
		}
	}
	_, port, _ := net.SplitHostPort(addr)
	if errors.Is(err, syscall.EADDRINUSE) {
		return coded.Failed("the port %s is taken by another program, or another sandbox", addr).
			WithHint("Stop it (`ss -lptun 'sport = :%s'` shows it), or use other addresses: --base-address 127.0.2.0", port)
	}
	return coded.Failed("cannot listen at %s: %w", addr, err).WithHint("Use other addresses: --base-address 127.0.2.0")
}

// createAccount creates the application's account and schema on the primary, unless they exist.
func (s *Sandbox) createAccount(ctx context.Context, primary string) error {
	db, err := s.root(primary)
	if err != nil {
		return err
	}
	defer db.Close()
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	var n int
	who := "'" + AppUser + "'@'%'"
	err = db.QueryRowContext(ctx, "SELECT (SELECT COUNT(*) FROM mysql.user WHERE user=? AND host='%')"+
		" + (SELECT COUNT(*) FROM information_schema.schemata WHERE schema_name=?)"+
		" + (SELECT COUNT(*) FROM mysql.db WHERE user=? AND host='%' AND db=?)",
		AppUser, AppSchema, AppUser, AppSchema).Scan(&n)
	if err == nil && n == 3 {
		return nil
	}
	for _, stmt := range []string{
		"CREATE DATABASE IF NOT EXISTS " + AppSchema,
		"CREATE USER IF NOT EXISTS " + who + " IDENTIFIED BY '" + AppPassword + "'",
		"GRANT ALL ON " + AppSchema + ".* TO " + who,
	} {
		if err == nil {
			_, err = db.ExecContext(ctx, stmt)
		}
	}
	if err != nil {
		return coded.Failed("create the account %s on %s: %w", AppUser, primary, err).
			WithHint("Try again: ha sandbox up --dir %s", s.Dir)
	}
	return nil
}

// Connect returns instructions for using the sandbox.
func (s *Sandbox) Connect(ctx context.Context, primary string) string {
	var b strings.Builder
	n, err := s.Node(primary)
	if err != nil {
		n = s.Nodes[0]
	}
	client := "mysql"
	if filepath.Base(s.Mysqld) == "mariadbd" {
		client = "mariadb"
	}
	login := func(address string) string {
		host, port, _ := strings.Cut(address, ":")
		return fmt.Sprintf("%s -h %s -P %s -u %s -p%s %s", client, host, port, AppUser, AppPassword, AppSchema)
	}
	switch router := (routerProcess{s}); {
	case s.Router == nil || !router.running():
	case !router.healthy(ctx):
		fmt.Fprintf(&b, "router:  %s\n", router.withoutPrimary())
	default:
		fmt.Fprintf(&b, "router:  %s  # follows the primary\n", login(s.Router.Write))
		fmt.Fprintf(&b, "read:    %s  # a replica, through the router\n", login(s.Router.Read))
	}
	fmt.Fprintf(&b, "write:   %s\n", login(n.MySQL))
	fmt.Fprintf(&b, "root:    %s -u root -S %s\n", client, s.socket(n.Name))
	fmt.Fprintf(&b, "status:  ha status --addr %s\n", s.Nodes[0].Agent)
	fmt.Fprintf(&b, "break:   ha sandbox kill %s mysqld\n", n.Name)
	fmt.Fprintf(&b, "end:     ha sandbox down\n")
	fmt.Fprintf(&b, "files:   %s (ha commands find its client.toml through a link in %s)\n", s.Dir, filepath.Dir(s.registration()))
	return b.String()
}
