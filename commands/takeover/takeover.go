// Package takeover puts a running mysqld under an agent's control, and undoes that. It implements `ha takeover` and `ha
// takeover --back`, and the adoption of a server by `ha setup`. Start at takeover.go for the plan, run.go for its steps and
// undo.go for the way back; most other files are checks that can refuse a takeover.
//
// mysqlctl/process_inherit.go collects the settings to keep. Moving writes from a server that stays outside the cluster
// is in agent/cutover.
package takeover

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"ha/config"
	"ha/config/host"
	"ha/health/doctor"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/external"
	"ha/mysqlctl/process"
)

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
	// Notices lists what else changes for the application.
	Notices []string `json:"notices,omitempty"`

	before    before
	inherited mysqlctl.Inheritance
	pid       int
	cfg       *config.Config
	source    string // host:port of the server that this mysqld replicates from
	needed    bool   // commits on the source would block without this replica's acknowledgements
	dropsLog  bool   // the repair of the GTIDs deletes binary logs

	login string // the file of --login
	// begun means that the old server may have been stopped, and signalled that its process has received SIGTERM.
	begun, signalled bool
	// sourceVariables are the global variables of the replica's source, if that has answered.
	sourceVariables  map[string]string
	overridden       []string // the server's options to which the cluster gives another value
	unknownToCluster []string // its options for the application that an existing cluster lacks
	// unshared and hostOnly name the options that do not become cluster-wide: see divide.
	unshared, hostOnly []string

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

// Plan inspects this host's running mysqld and returns the takeover's plan. login is the path of an option
// file with a MySQL account. discard names the mysqld settings that the takeover may drop.
func Plan(ctx context.Context, c *config.Config, login string, discard []string) (*Takeover, error) {
	h := doctor.NewHost(c, "")
	pid, unit, ours := h.ExistingMysqld()
	if t := interrupted(c); t != nil && (pid == 0 || ours) {
		t.login = login
		return t, nil
	}
	switch {
	case c.Witness:
		return nil, coded.Usage("a witness has no mysqld to take over").WithHint("start the witness's agent without a takeover")
	case pid == 0:
		return nil, coded.Refused(coded.CodeMysqldDown, "no mysqld runs on %s", c.MySQL.DataDir).WithHint("there is nothing to take over: start the agent")
	case ours:
		return nil, coded.Refused(coded.CodeAlready, "the mysqld on %s is already managed by an agent", c.MySQL.DataDir).WithHint("ha status")
	}
	t := &Takeover{Host: c.Name, cfg: c, pid: pid, login: login, before: before{Unit: unit, Socket: h.SocketUnit(unit)}}
	if earlier, err := readBefore(c); err == nil && earlier.Unfinished { // it may have disabled the socket
		t.before.Socket = cmp.Or(t.before.Socket, earlier.Socket)
	}
	if err := t.checkCluster(ctx); err != nil {
		return nil, err
	}
	args, err := process.CommandLine(pid)
	if err != nil {
		return nil, coded.Failed("read how mysqld was started: %w", err)
	}
	t.before.Args = args
	if err := h.LogInWith(login); err != nil {
		return nil, err
	}
	h.Mysqld.Shared = nil // the running server does not have the options of a cluster that it has left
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
	if err := t.refuseUnrelated(ctx, st); err != nil {
		return nil, err
	}
	if err := t.decide(st); err != nil {
		return nil, err
	}
	if err := t.checkSettings(ctx, s, discard); err != nil {
		return nil, err
	}
	if err := t.planEffects(ctx, s, discard); err != nil {
		return nil, err
	}
	return t, t.describe(ctx)
}

// askSource compares the replica s with its source, and checks whether writers on the source would wait while
// the replica restarts. served is the number of servers that replicate from s.
func (t *Takeover) askSource(ctx context.Context, s *mysqlctl.Server, served int, discard []string) error {
	src := *t.before.Source
	f, err := external.Connect(ctx, src)
	if err != nil {
		// A node that joins will replicate from the cluster, so it needs its old source only to repair its GTIDs.
		if repair, failed := s.Replica.PlanGTIDRepair(ctx, nil); len(t.cfg.Join) > 0 && failed == nil && !repair.Needed {
			return nil
		}
		return sourceDown(err)
	}
	defer f.Close()
	if err := s.Connections.CheckProduct(f); err != nil {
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
	t.sourceVariables, err = f.Variables(ctx)
	if err != nil {
		return coded.Failed("read the variables of %s:%d: %w", src.Host, src.Port, err)
	}
	return nil
}

func sourceDown(err error) error {
	return coded.Refused(coded.CodeNotReady, "the source of this replica does not answer: %w", err).
		WithHint("start the source, or correct this replica's account on the source")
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
			t.Writers = "wait until this replica is back, or until semi-sync on " + t.before.Source.Host +
				" times out: that source has too few other replicas to acknowledge its commits"
		}
		if join {
			t.Begin = BeginJoin
		}
	case writable && join:
		return coded.Refused(coded.CodeIsPrimary, "this mysqld accepts writes, so it cannot join a cluster").
			WithHint("run `ha cutover` on the cluster first: the cutover makes this server read-only and waits until the cluster has all its transactions")
	case join:
		t.Role = "read-only: the cluster continues from this server's last transaction"
		t.Begin = BeginJoin
		t.Writers = "notice nothing"
	case replicas > 0:
		return coded.Refused(coded.CodeIsPrimary, "this mysqld has %d replicas, and the takeover would block writes while it restarts", replicas).
			WithHint("begin with a replica: run `ha takeover` on each replica's host, and on this server last (docs/start/migrate.md)")
	default:
		t.Role = "a standalone server"
		t.Begin = BeginFound
		t.Writers = "wait until mysqld has restarted"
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
	t.Plan = append(t.Plan, t.scratchSteps()...)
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
	founding := "a new cluster is bootstrapped with this server as the primary"
	if hasJoined(t.cfg) {
		founding = "this server returns to its former cluster"
	}
	t.Plan = append(t.Plan, map[string]string{
		BeginFound:  founding,
		BeginFollow: "a new cluster is bootstrapped that replicates from " + t.source,
		BeginJoin:   "this server joins the cluster as a replica; it keeps its data, which is compared with the primary's",
	}[t.Begin])
	t.Plan = append(t.Plan, t.sharedSteps()...)
	t.Back = wayBack
	return nil
}
