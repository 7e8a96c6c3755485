// Package takeover puts a running mysqld under an agent's control, and undoes that. It implements `ha takeover` and `ha
// takeover --back`. Start at takeover.go; most other files are checks that can refuse a takeover.
//
// mysqlctl/process_inherit.go collects the settings to keep. Moving writes from a server that stays outside the cluster
// is in agent/cutover.
package takeover

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"ha/agent/cluster/rpc"
	"ha/internal/api"
	"ha/internal/api/local"
	"ha/internal/api/locate"
	"ha/internal/coded"
	"ha/internal/config"
	"ha/internal/config/host"
	"ha/internal/doctor"
	"ha/internal/statefile"
	"ha/internal/wait"
	"ha/internal/wire"
	"ha/mysqlctl"
	"ha/mysqlctl/datadir"
	"ha/raftfsm"
)

// shutdownTimeout is the timeout for a clean shutdown of mysqld, which flushes dirty pages.
const shutdownTimeout = 10 * time.Minute

// Takeover is the plan for putting this host's mysqld under an agent's control.
type Takeover struct {
	Host string `json:"host"`
	// Role describes the server's current role to the operator.
	Role string `json:"role"`
	// Begin is the agent's start mode: "found" (bootstrap), "follow" or "join".
	Begin string `json:"begin"`
	// Plan lists the steps on this host. Writers describes the effect on clients that write.
	Plan    []string `json:"plan"`
	Writers string   `json:"writers"`
	Back    string   `json:"back"`

	before    before
	inherited mysqlctl.Inheritance
	pid       int
	cfg       *config.Config
	source    string // host:port of the server that this mysqld replicates from
	needed    bool   // commits on the source would block without this replica's acknowledgements
	dropsLog  bool   // the repair of the GTIDs deletes binary logs

	lacksCluster bool
	// replica is how to log in to mysqld, if its applier's temporary tables must not be lost.
	replica *mysqlctl.Config
}

// The ways in which the agent can start: bootstrap a cluster, bootstrap a cluster that replicates
// from an external source, or join an existing cluster.
const (
	BeginFound  = "found"
	BeginFollow = "follow"
	BeginJoin   = "join"
)

// before records how mysqld was run before the takeover.
type before struct {
	Unit   string           `json:"unit,omitempty"`
	Args   []string         `json:"args"`
	Source *mysqlctl.Source `json:"source,omitempty"`
	// Socket is the enabled socket unit that starts Unit on demand, if there is one.
	Socket string `json:"socket,omitempty"`
	// RepairGTIDs is true until the replica lists all transactions that it has applied: see [mysqlctl.GTIDRepair].
	RepairGTIDs bool `json:"repair_gtids,omitempty"`
	// Begin records whether the agent was to bootstrap, follow or join, so that an interrupted
	// takeover can resume.
	Begin string `json:"begin,omitempty"`
	// Back is true once [Undo] has pointed mysqld at its original replication source again.
	Back bool `json:"back,omitempty"`
}

// Plan inspects this host's running mysqld and returns the takeover's plan. login is the path of an option
// file with a MySQL account. discard names the mysqld settings that the takeover may drop.
func Plan(ctx context.Context, c *config.Config, login string, discard []string) (*Takeover, error) {
	h := doctor.NewHost(c, "")
	pid, unit, ours := h.ExistingMysqld()
	switch {
	case c.Witness:
		return nil, coded.Usage("a witness has no mysqld to take over").WithHint("start the witness's agent without a takeover")
	case pid == 0:
		if t := interrupted(c); t != nil {
			return t, nil
		}
		return nil, coded.Refused(coded.CodeMysqldDown, "no mysqld runs on %s", c.MySQL.DataDir).WithHint("there is nothing to take over: start the agent")
	case ours:
		return nil, coded.Refused(coded.CodeAlready, "the mysqld on %s is already managed by an agent", c.MySQL.DataDir).WithHint("ha status")
	}
	t := &Takeover{Host: c.Name, cfg: c, pid: pid, before: before{Unit: unit, Socket: h.SocketUnit(unit)}}
	if err := t.checkCluster(ctx); err != nil {
		return nil, err
	}
	args, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	if err != nil {
		return nil, coded.Failed("read how mysqld was started: %w", err)
	}
	t.before.Args = strings.Split(strings.TrimRight(string(args), "\x00"), "\x00")
	h.LogInAs(doctor.Client(cmp.Or(login, doctor.ClientFile())))
	s, err := mysqlctl.Inspect(ctx, h.Mysqld)
	if err != nil {
		return nil, coded.Failed("log in to mysqld: %w", err).WithHint("use --login FILE, with a [client] account that has all privileges")
	}
	defer s.Connections.Close()
	st, err := s.Monitor.Status(ctx)
	if err != nil {
		return nil, coded.Failed("read mysqld's status: %w", err)
	}
	if err := refuseMaxScale(ctx, s.Monitor, discard); err != nil {
		return nil, err
	}
	if _, err := s.Replica.PlanGTIDRepair(ctx, nil); err != nil {
		return nil, host.SourceError(err)
	}
	if st.Replica != nil && st.Replica.SourceHost != "" {
		src, err := s.Replica.Origin(ctx)
		if err != nil {
			return nil, host.SourceError(err)
		}
		t.before.Source = &src
		if err := refuseActiveWriter(ctx, s.Monitor, st); err != nil {
			return nil, err
		}
		if err := t.askSource(ctx, s, len(st.DumpThreads), discard); err != nil {
			return nil, err
		}
	}
	if t.before.Source != nil && !discards(discard, discardTemporary) {
		t.replica = &h.Mysqld
		if err := awaitNoTemporaryTables(ctx, s.Replica, temporaryTimeout); err != nil {
			return nil, err
		}
	}
	if err := t.decide(st); err != nil {
		return nil, err
	}
	if err := t.checkSettings(ctx, s, discard); err != nil {
		return nil, err
	}
	return t, t.describe(ctx)
}

// askSource compares the replica s with its source, and checks whether writers on the source would wait while
// the replica restarts. served is the number of servers that replicate from s.
func (t *Takeover) askSource(ctx context.Context, s *mysqlctl.Server, served int, discard []string) error {
	src := *t.before.Source
	f, err := mysqlctl.ConnectForeign(ctx, src)
	if err != nil {
		// A node that joins will replicate from the cluster, so it needs its old source only to repair its GTIDs.
		if repair, failed := s.Replica.PlanGTIDRepair(ctx, nil); len(t.cfg.Join) > 0 && failed == nil && !repair.Needed {
			return nil
		}
		return sourceDown(err)
	}
	defer f.Close()
	if err := f.CheckProduct(s); err != nil {
		return host.SourceError(err)
	}
	if err := t.planRepair(ctx, s.Replica, f, served, discard); err != nil {
		return err
	}
	acks, replicas, err := f.RequiredAcks(ctx)
	if err != nil {
		return coded.Failed("ask %s:%d whether its commits wait for replicas: %w", src.Host, src.Port, err)
	}
	t.needed = acks > 0 && replicas <= acks
	return nil
}

func sourceDown(err error) error {
	return coded.Refused(coded.CodeNotReady, "the source of this replica does not answer: %w", err).WithHint("start the source, or correct this replica's account on the source")
}

// interrupted returns the plan for resuming an earlier takeover that stopped mysqld but did not
// start an agent. It returns nil if there was no such takeover.
func interrupted(c *config.Config) *Takeover {
	b, err := readBefore(c)
	if _, begun := os.Stat(filepath.Join(c.DataDir, locate.PeersFile)); err != nil || b.Begin == "" || begun == nil {
		return nil
	}
	return &Takeover{Host: c.Name, Role: "down: a takeover was interrupted after it had stopped mysqld", Begin: b.Begin,
		Plan: []string{"the agent starts mysqld on the same data"}, Writers: "wait until mysqld is back, if it accepted writes", Back: wayBack, cfg: c, before: b}
}

const wayBack = "stop the agent, then: ha takeover --back"

// decide chooses whether the agent bootstraps a cluster, follows an external source or joins a cluster.
// It returns an error if a writable server is configured to join, or if the server is a source with replicas.
func (t *Takeover) decide(st mysqlctl.Status) error {
	replicas, join := len(st.DumpThreads), len(t.cfg.Join) > 0
	writable := !st.ReadOnly && !st.SuperReadOnly
	switch {
	case t.before.Source != nil:
		t.source = fmt.Sprintf("%s:%d", t.before.Source.Host, t.before.Source.Port)
		t.Role = "a replica of " + t.source
		t.Begin, t.Writers = BeginFollow, "notice nothing"
		if t.needed {
			t.Writers = "wait until this replica is back, or until semi-sync on " + t.before.Source.Host + " times out: that source has too few other replicas to acknowledge its commits"
		}
		if join {
			t.Begin = BeginJoin
		}
	case writable && join:
		return coded.Refused(coded.CodeIsPrimary, "this mysqld accepts writes, so it cannot join a cluster").
			WithHint("run `ha cutover` on the cluster first: the cutover makes this server read-only and waits until the cluster has all its transactions")
	case join:
		t.Role, t.Begin, t.Writers = "read-only: the cluster continues from this server's last transaction", BeginJoin, "notice nothing"
	case replicas > 0:
		return coded.Refused(coded.CodeIsPrimary, "this mysqld has %d replicas, and the takeover would block writes while it restarts", replicas).
			WithHint("begin with a replica: run `ha takeover` on each replica's host, and on this server last (docs/start/migrate.md)")
	default:
		t.Role, t.Begin, t.Writers = "a standalone server", BeginFound, "wait until mysqld has restarted"
	}
	return nil
}

func (t *Takeover) describe(ctx context.Context) error {
	who := fmt.Sprintf("mysqld (process %d", t.pid)
	if t.before.Unit != "" {
		who += ", of " + t.before.Unit + ", which will be disabled"
	}
	if t.before.Socket != "" {
		who += " together with " + t.before.Socket
	}
	if first := t.WaitsFor(); first != "" {
		t.Plan = []string{first}
	}
	t.Plan = append(t.Plan, who+") is shut down cleanly: its clients lose their connections")
	if t.before.RepairGTIDs {
		t.Plan = append(t.Plan, t.repairStep())
	}
	pairs, err := mysqlctl.New(host.Inherit(t.cfg, host.StoredMysqldConfig(t.cfg), t.inherited), nil).Options.Overridden(ctx)
	if err != nil {
		return coded.Failed("read the options of mysqld: %w", err).WithHint("see mysql.defaults_file in the agent's configuration")
	}
	next := "the agent starts mysqld on the same data"
	var changed []string
	for _, p := range pairs {
		changed = append(changed, p[1]+" (was "+p[0]+")")
	}
	if len(changed) > 0 {
		next += ", with other options: " + strings.Join(changed, ", ")
	}
	t.Plan = append(append(t.Plan, next), t.keptSteps()...)
	t.Plan = append(t.Plan, map[string]string{
		BeginFound:  "a new cluster is bootstrapped with this server as the primary",
		BeginFollow: "a new cluster is bootstrapped that replicates from " + t.source,
		BeginJoin:   "this server joins the cluster as a replica; it keeps its data, which is compared with the primary's",
	}[t.Begin])
	t.Back = wayBack
	return nil
}

// StopOld records how mysqld was run, stops it, and prevents the init system from starting it.
func (t *Takeover) StopOld(ctx context.Context) error {
	if t.pid == 0 {
		return nil
	}
	if t.replica != nil {
		return withoutTemporaryTables(ctx, *t.replica, func() error { return t.stop(ctx) })
	}
	return t.stop(ctx)
}

func (t *Takeover) stop(ctx context.Context) error {
	t.before.Begin = t.Begin
	if err := os.MkdirAll(t.cfg.DataDir, 0o700); err != nil {
		return coded.Failed("create the agent's data directory: %w", err)
	}
	if err := host.WriteInheritance(t.cfg, t.inherited); err != nil {
		return err
	}
	if err := t.before.write(t.cfg); err != nil {
		return err
	}
	if t.before.Unit != "" {
		if err := t.before.switchUnits(ctx, "disable"); err != nil {
			return err
		}
	}
	return StopProcess(ctx, t.pid)
}

// Undo stops the mysqld that an agent started and runs it as before the takeover. A dry run only returns
// what would be done.
func Undo(ctx context.Context, c *config.Config, login string, dryRun bool) (next string, err error) {
	b, err := readBefore(c)
	if err != nil {
		return "", coded.Refused(coded.CodeNotReady, "there is no record of how mysqld was run before: %w", err).WithHint("--back only undoes an earlier `ha takeover` on this host; start mysqld by hand, as you did before")
	}
	if local.Ping(ctx, c) == nil {
		return "", coded.Refused(coded.CodeNotReady, "the agent is running and would restart mysqld").WithHint("stop it first: systemctl disable --now ha")
	}
	if b.Source == nil {
		if err := refuseSecondPrimary(ctx, c); err != nil {
			return "", err
		}
	}
	h := doctor.NewHost(c, "")
	pid, _, ours := h.ExistingMysqld()
	if pid == 0 && b.Source != nil && !b.Back {
		return "", coded.Refused(coded.CodeNotReady, "mysqld is not running, so its original replication source cannot be restored").
			WithHint("start the agent, wait until mysqld runs, stop the agent, and run this again")
	}
	in, err := host.ReadInheritance(c)
	if err != nil {
		return "", coded.Failed("read %s: %w", host.InheritedFile, err).WithHint("repair or remove it")
	}
	command, unset := b.startAsBefore(in)
	note := ""
	if len(unset) > 0 {
		note = "\nthese variables were set with SET GLOBAL, and have to be set again: " + strings.Join(unset, ", ")
	}
	if dryRun {
		return "mysqld would be shut down, and then started as before the takeover, with: " + cmp.Or(b.Unit, command) + note, nil
	}
	if pid != 0 && ours {
		if err := replicateAsBefore(ctx, h, b.Source, login); err != nil {
			return "", err
		}
		b.Back = true
		if err := b.write(c); err != nil {
			return "", err
		}
		if err := StopProcess(ctx, pid); err != nil {
			return "", err
		}
	}
	if pid == 0 || ours {
		if err := releaseRelayLog(ctx, c); err != nil {
			return "", err
		}
	}
	if err := datadir.RestorePersisted(c.MySQL.DataDir); err != nil {
		return "", coded.Failed("restore the persisted variables: %w", err)
	}
	if b.Unit != "" {
		return "mysqld runs as before, under the systemd unit " + b.Unit + note, b.switchUnits(ctx, "enable")
	}
	return "start mysqld as before: " + command + note, nil
}

// releaseRelayLog lets the stopped mysqld replicate with the relay log that its own configuration names.
func releaseRelayLog(ctx context.Context, c *config.Config) error {
	if err := mysqlctl.New(host.StoredMysqldConfig(c), nil).ReleaseRelayLog(ctx); err != nil {
		return coded.Failed("remove the agent's relay log: %w", err).WithHint("mysqld is stopped: remove the cause, and run this again")
	}
	return nil
}

func (b before) write(c *config.Config) error {
	text, err := json.MarshalIndent(b, "", " ")
	if err == nil {
		err = statefile.BeforeTakeover.In(c.DataDir).Write(text) // the file can contain the replication password
	}
	if err != nil {
		return coded.Failed("record how mysqld was run: %w", err).WithHint("nothing has changed")
	}
	return nil
}

func readBefore(c *config.Config) (b before, err error) {
	file := statefile.BeforeTakeover.In(c.DataDir)
	b, found, err := statefile.ReadJSON[before](file)
	if !found {
		err = fmt.Errorf("%s: %w", file, fs.ErrNotExist)
	}
	return b, err
}

// refuseSecondPrimary returns an error if undoing the takeover would start this mysqld writable while other
// agents of its cluster are still running, because two servers would then accept writes.
func refuseSecondPrimary(ctx context.Context, c *config.Config) error {
	name, err := runningPeer(ctx, c)
	if name == "" || err != nil {
		return err
	}
	run, closed := host.StoredMysqldConfig(c), false
	variable, err := mysqlctl.ReadOnlyVariable(ctx, run)
	if err == nil {
		closed, err = mysqlctl.StartsReadOnly(ctx, run, variable)
	}
	if err != nil {
		return coded.Failed("check whether mysqld would be read-only: %w", err)
	}
	if !closed {
		return coded.Refused(coded.CodeClusterLives, "the cluster is still running (%s answers), and this mysqld would take writes as a second primary", name).
			WithHint("add %s=ON to [mysqld] in its my.cnf and run this again, or stop the other agents first", variable)
	}
	return nil
}

// runningPeer returns the name of another agent in this host's cluster that answers, or "".
func runningPeer(ctx context.Context, c *config.Config) (string, error) {
	var peers []string
	text, err := os.ReadFile(filepath.Join(c.DataDir, locate.PeersFile))
	if errors.Is(err, os.ErrNotExist) {
		return "", nil // this host has not joined a cluster
	}
	if err == nil {
		err = json.Unmarshal(text, &peers)
	}
	if err != nil {
		return "", coded.Failed("check whether the cluster is running: %w", err)
	}
	answers, err := pingAll(ctx, c, peers)
	if len(answers) == 0 {
		return "", err
	}
	return answers[0].Name, nil
}

// pingAll pings the agents at addrs, except this host's own, and returns the replies that arrive.
func pingAll(ctx context.Context, c *config.Config, addrs []string) (answers []api.Ping, err error) {
	own := *c
	if err := own.ReadSecret(); err != nil {
		return nil, coded.Failed("check whether the cluster is running: %w", err)
	}
	id, err := wire.NewIdentity(wire.DeriveKeys(own.Secret), "client")
	if err != nil {
		return nil, coded.Failed("check whether the cluster is running: %w", err)
	}
	client := wire.HTTPClient(id)
	defer client.CloseIdleConnections()
	for _, addr := range addrs {
		if addr == c.Advertise {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, local.AskTimeout)
		p, err := rpc.Call[api.Ping](ctx, client, addr, api.PathPing, nil)
		cancel()
		if err == nil {
			answers = append(answers, p)
		}
	}
	return answers, nil
}

// replicateAsBefore points a replica at its original source.
func replicateAsBefore(ctx context.Context, h *doctor.Host, src *mysqlctl.Source, login string) error {
	if src == nil {
		return nil
	}
	h.Mysqld.Account = doctor.Client(cmp.Or(login, doctor.ClientFile()))
	s, err := mysqlctl.Inspect(ctx, h.Mysqld)
	if err != nil {
		return coded.Failed("log in to mysqld: %w", err).WithHint("use --login FILE, with a [client] account that has all privileges")
	}
	defer s.Connections.Close()
	if err := s.Replica.Rejoin(ctx, *src); err != nil {
		return coded.Failed("restore replication from %s:%d: %w", src.Host, src.Port, err)
	}
	return nil
}

// caughtUpLag is the replication lag below which a takeover is complete. It is small because the operator
// next stops another replica for its takeover, and the source's commits may then depend on this replica.
const caughtUpLag = time.Second

// Progress describes the state of this host's mysqld under its new agent. healthy is true once mysqld
// is the primary or has caught up with its source.
func Progress(ctx context.Context, c *config.Config) (doing string, healthy bool) {
	ctx, cancel := context.WithTimeout(ctx, local.AskTimeout)
	defer cancel()
	self, err := local.Ask[api.Self](ctx, c, http.MethodGet, api.PathSelf, nil)
	if err != nil || self.Report == nil || self.Report.Mysqld == "" {
		return "the agent is starting", false
	}
	s, r := self.State, self.Report
	acks := s.External != nil && s.External.Acks && s.External.Receiver == self.Node
	switch channel := r.Replica; {
	case r.Mysqld != raftfsm.MysqldRunning:
		return "mysqld is " + string(r.Mysqld), false
	case s.Primary == self.Node:
		return "this server is the primary", s.Phase == raftfsm.PhaseSettled
	case channel == nil || !channel.IORunning || !channel.SQLRunning:
		return "replication is being set up", false
	case channel.Lag > caughtUpLag:
		return fmt.Sprintf("this replica is catching up: %s behind", channel.Lag.Round(time.Second)), false
	case acks && !channel.Ack:
		return "the source uses semi-sync: waiting for this replica to start acknowledging commits", false
	}
	return "this replica has caught up", true
}

// switchUnits enables and starts, or disables and stops, the units that ran mysqld. The socket unit comes first,
// because it cannot start while mysqld runs, and would start mysqld again after it has stopped.
func (b before) switchUnits(ctx context.Context, verb string) error {
	if b.Socket != "" {
		if err := Systemctl(ctx, verb, "--now", b.Socket); err != nil {
			return err
		}
	}
	return Systemctl(ctx, verb, "--now", b.Unit)
}

// Systemctl runs systemctl, and returns its output as part of any error.
func Systemctl(ctx context.Context, args ...string) error {
	out, err := exec.CommandContext(ctx, "systemctl", args...).CombinedOutput()
	if err != nil {
		return coded.Failed("systemctl %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(string(out)))
	}
	return nil
}

// StopProcess shuts mysqld down cleanly and waits until it has exited.
func StopProcess(ctx context.Context, pid int) error {
	ctx, cancel := context.WithTimeout(ctx, shutdownTimeout)
	defer cancel()
	if err := unix.Kill(pid, unix.SIGTERM); err != nil && !errors.Is(err, unix.ESRCH) {
		return coded.Failed("shut mysqld down: %w", err)
	}
	for unix.Kill(pid, 0) == nil {
		if err := wait.For(ctx, 50*time.Millisecond); err != nil {
			return coded.Timeout("mysqld (process %d) has not exited: %w", pid, err).WithHint("check its error log; then run this again")
		}
	}
	return nil
}

// FormerUnit returns the service that ran mysqld before a takeover, or "" if none is known.
func FormerUnit(c *config.Config) string {
	b, _ := readBefore(c)
	return b.Unit
}
