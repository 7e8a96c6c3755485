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

	"golang.org/x/sys/unix"

	"ha/api"
	"ha/coded"
	"ha/config"
	"ha/internal/wait"
)

const (
	// pollEvery is the polling interval while waiting for the cluster.
	pollEvery = 200 * time.Millisecond
	// startGrace is how long a newly started agent may take to appear in /proc.
	startGrace = 500 * time.Millisecond
)

// Options configure [Up]. A zero value selects the existing sandbox's setting, or the default.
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
	if err := s.writeFiles(); err != nil {
		return s, st, coded.Failed("write the sandbox's files: %w", err)
	}
	if err := s.register(); err != nil {
		return s, st, coded.Failed("register the sandbox: %w", err)
	}
	if err := s.prepareData(ctx, o.Progress); err != nil {
		return s, st, err
	}
	o.Progress("starting agents")
	for _, n := range s.Nodes {
		if _, err := s.startAgent(n); err != nil {
			return s, st, err
		}
	}
	if st, err = s.AwaitHealthy(ctx, o.Progress); err != nil {
		return s, st, err
	}
	o.Progress("creating the account " + AppUser)
	return s, st, s.createAccount(ctx, st.Primary)
}

// prepare finds the sandbox in the directory, or plans a new one there.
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
	if o.Dir, err = filepath.Abs(o.Dir); err != nil {
		return nil, err
	}
	s, err := Open(o.Dir)
	if err == nil {
		return s.reuse(o)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if entries, err := os.ReadDir(o.Dir); err == nil && len(entries) > 0 {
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
	if s.Mysqld, err = FindMysqld(o.Mysqld, binary); err != nil {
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
		return coded.Usage("--defaults-file: %w", err).WithHint("Give the path of a my.cnf that you may read.")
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

// FindMysqld looks for mysqld at path if that is given, else at HA_MYSQLD, in PATH,
// and where `make deps` installs it next to binary.
func FindMysqld(path, binary string) (string, error) {
	hint := "Get one with `make deps`, or give the path of yours with --mysqld or HA_MYSQLD."
	for _, source := range [][2]string{{"--mysqld", path}, {"HA_MYSQLD", os.Getenv("HA_MYSQLD")}} {
		if source[1] == "" {
			continue
		}
		if found, err := exec.LookPath(source[1]); err == nil {
			return filepath.Abs(found)
		}
		return "", coded.Failed("%s: there is no program %s", source[0], source[1]).WithHint("%s", hint)
	}
	if found, err := exec.LookPath("mysqld"); err == nil {
		return filepath.Abs(found)
	}
	bundled := filepath.Join(filepath.Dir(binary), ".deps", "mysql", "bin", "mysqld")
	if found, err := exec.LookPath(bundled); err == nil {
		return found, nil
	}
	return "", coded.Failed("there is no mysqld: looked at --mysqld, HA_MYSQLD, PATH and %s", bundled).WithHint("%s", hint)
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

// startAgent starts a node's agent unless it is running. The agent runs in its own session
// and outlives this process.
func (s *Sandbox) startAgent(n Node) (started bool, err error) {
	if len(s.find(n.Name, "agent")) > 0 {
		return false, nil
	}
	log, err := os.OpenFile(s.AgentLog(n.Name), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return false, coded.Failed("start %s: %w", n.Name, err)
	}
	defer log.Close()
	cmd := exec.Command(s.Binary, "agent", "--config", s.configFile(n.Name))
	cmd.Dir, cmd.Stdout, cmd.Stderr = s.NodeDir(n.Name), log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return false, coded.Failed("start %s: %w", n.Name, err)
	}
	go cmd.Wait() //nolint:errcheck // only reaps the zombie; errors are in the agent's log
	return true, nil
}

// AwaitHealthy waits until all nodes run, the cluster is healthy and every
// replica acknowledges. It fails at once if an agent has exited.
func (s *Sandbox) AwaitHealthy(ctx context.Context, progress func(string)) (api.Status, error) {
	return s.await(ctx, s.Nodes, progress)
}

// await is [Sandbox.AwaitHealthy] for a cluster that consists of the given nodes.
func (s *Sandbox) await(ctx context.Context, nodes []Node, progress func(string)) (api.Status, error) {
	if progress == nil {
		progress = func(string) {}
	}
	last := "no agent answers"
	for {
		st, err := s.Status(ctx)
		switch {
		case ctx.Err() != nil:
		case err != nil:
			last = "no agent answers"
			if code := coded.ExitCode(err); code != coded.ExitUnreachable {
				last = err.Error()
			}
		default:
			if last = missing(nodes, st); last == "" {
				return st, nil
			}
		}
		if ctx.Err() == nil {
			progress("waiting: " + last)
		}
		if err := s.checkExited(nodes...); err != nil {
			return st, err
		}
		if !wait.Sleep(ctx, pollEvery) {
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				return st, coded.Timeout("the sandbox did not become healthy in time: %s", last).
					WithHint("The agents keep trying; check with ha sandbox status --dir %s; logs: %s", s.Dir, s.AgentLog("n*"))
			}
			return st, ctx.Err()
		}
	}
}

// PIDs returns the ids of a node's processes of a kind: "agent" or "mysqld".
func (s *Sandbox) PIDs(node, kind string) []int {
	var out []int
	for _, p := range s.find(node, kind) {
		out = append(out, p.pid)
	}
	return out
}

// missing describes what a cluster of the given nodes still lacks to be healthy, or returns "".
func missing(nodes []Node, st api.Status) string {
	voters := 0
	for _, n := range st.Nodes {
		if n.Raft == "leader" || n.Raft == "voter" {
			voters++
		}
	}
	want := min(len(nodes), 5)
	want -= (want + 1) % 2 // the cluster keeps an odd number of voters
	var silent, waits []string
	data := 0
	for _, n := range nodes {
		i := slices.IndexFunc(st.Nodes, func(ns api.NodeStatus) bool { return ns.Name == n.Name })
		if i < 0 || st.Nodes[i].Agent != "up" {
			silent = append(silent, n.Name)
			continue
		}
		if st.Nodes[i].Role == config.RoleFollower || st.Nodes[i].Maintenance != "" {
			continue
		}
		if !n.Witness {
			data++
		}
		if ns := st.Nodes[i]; (!n.Witness || n.KeepsLog) && n.Name != st.Primary && !(ns.Acker && ns.Attached) {
			waits = append(waits, waitsFor(ns, st.Issues))
		}
	}
	switch {
	case len(silent) > 0:
		return "for " + strings.Join(silent, " ") + " to join"
	case st.Primary == "" || st.Health == api.HealthNoPrimary || st.Health == api.HealthNoQuorum:
		return "for a primary"
	case len(waits) > 0:
		return fmt.Sprintf("primary %s, %d of %d replicas acknowledge; %s", st.Primary, data-1-len(waits), data-1, strings.Join(waits, ", "))
	case voters < want:
		return fmt.Sprintf("for agents to become Raft voters, %d of %d", voters, want)
	case st.Health != api.HealthOK && len(st.Issues) > 0:
		return st.Issues[0].Text
	case st.Health != api.HealthOK:
		return "health is " + string(st.Health)
	}
	return ""
}

// waitsFor describes the state of a replica that does not acknowledge.
func waitsFor(n api.NodeStatus, issues []api.Issue) string {
	text := n.Name
	if n.LagSeconds != nil && *n.LagSeconds >= 1 {
		text += fmt.Sprintf(" is %.0f s behind", *n.LagSeconds)
	}
	if n.Doing != "" {
		text += ": " + n.Doing
	}
	for _, i := range issues {
		if i.Node == n.Name {
			text += ": " + i.Text
		}
	}
	return text
}

// checkExited returns an error if the agent of one of the nodes has exited. The error quotes the
// end of that agent's log.
func (s *Sandbox) checkExited(nodes ...Node) error {
	for _, n := range nodes {
		if len(s.find(n.Name, "agent")) > 0 {
			continue
		}
		text, _ := os.ReadFile(s.AgentLog(n.Name))
		return coded.Failed("the agent of %s has exited; its log ends with:\n%s", n.Name, exitReason(text)).
			WithHint("Its log: %s", s.AgentLog(n.Name))
	}
	return nil
}

// Start starts a node's agent if it is stopped, and waits until the agent and its mysqld run. If
// mysqld cannot start until a majority of agents is up, Start says so in note and returns no error.
func (s *Sandbox) Start(ctx context.Context, name string) (note string, err error) {
	n, err := s.Node(name)
	if err != nil {
		return "", err
	}
	release, err := s.lock()
	if err != nil {
		return "", err
	}
	defer release()
	started, err := s.startAgent(n)
	if err != nil {
		return "", err
	}
	if !started && (n.Witness || len(s.find(name, "mysqld")) > 0) {
		return name + " is already running", nil
	}
	for began := time.Now(); ; {
		// A newly started process briefly has no command line.
		if len(s.find(name, "agent")) == 0 && time.Since(began) > startGrace {
			return "", s.checkExited(n)
		}
		st, err := s.Status(ctx)
		i := slices.IndexFunc(st.Nodes, func(ns api.NodeStatus) bool { return ns.Name == name })
		switch {
		case err != nil || i < 0 || st.Nodes[i].Agent != "up":
		case n.Witness || st.Nodes[i].Mysqld == "running" && len(s.find(name, "mysqld")) > 0:
			return name + " runs", nil
		case st.Health == api.HealthNoQuorum:
			return "the agent of " + name + " runs; its mysqld waits for a majority of agents", nil
		}
		if !wait.Sleep(ctx, pollEvery) {
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				return "", coded.Timeout("%s did not start in time", name).
					WithHint("The node's agent keeps trying; check with ha sandbox status; log: %s", s.AgentLog(name))
			}
			return "", ctx.Err()
		}
	}
}

// Targets of [Sandbox.Kill].
const (
	KillMysqld = "mysqld"
	KillAgent  = "agent"
	KillHost   = "host" // both the agent and mysqld
)

// Kill sends SIGKILL to a node's mysqld, its agent or both, waits for the processes to exit, and
// returns their number. If only mysqld is killed, the agent restarts it.
func (s *Sandbox) Kill(name, what string) (int, error) {
	n, err := s.Node(name)
	if err != nil {
		return 0, err
	}
	var procs []proc
	switch what {
	case KillMysqld, KillAgent:
		procs = s.find(name, what)
	case KillHost:
		// Kill the agent first, so that it cannot react to the death of its mysqld.
		procs = append(s.find(name, "agent"), s.find(name, "mysqld")...)
	default:
		return 0, coded.Usage("cannot kill %q", what).WithHint("What can be killed: mysqld, agent, host (both).")
	}
	if n.Witness && what == KillMysqld {
		return 0, coded.Usage("%s is a witness: it has no mysqld", name).WithHint("Kill its agent.")
	}
	return len(procs), s.terminate(procs, unix.SIGKILL, 10*time.Second)
}
