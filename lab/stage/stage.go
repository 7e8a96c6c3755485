// Package stage sets up and tears down sandboxes, which are clusters on loopback, for benchmarks and end-to-end
// tests. Start with [Up].
package stage

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ha/api"
	"ha/commands/sandbox"
	"ha/internal/polltest"
	"ha/lab/load"
	"ha/lab/mycnf"
	"ha/mysqlctl"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/mysqltest"
	"ha/raftfsm"
)

// Stage is a sandbox in a temporary directory.
type Stage struct {
	*sandbox.Sandbox
	Dir     string
	Flavor  flavor.Flavor
	Servers []load.Server
	// EarlyAgents is set by a test in which agents from before release 0.3.0 take part.
	EarlyAgents bool
}

// Up builds ha (unless binary names one) and brings up three nodes at base.
func Up(ctx context.Context, binary, base string) (*Stage, error) {
	return UpWith(ctx, binary, sandbox.Options{Base: base, Witnesses: -1})
}

// UpWith is like Up with other sandbox options. Unless they name a my.cnf, the servers read that of package mycnf.
func UpWith(ctx context.Context, binary string, o sandbox.Options) (*Stage, error) {
	return up(ctx, binary, o, "")
}

// UpWithSettings is like [Up], with more lines for the [mysqld] group of every server's my.cnf.
func UpWithSettings(ctx context.Context, binary, base, settings string) (*Stage, error) {
	return up(ctx, binary, sandbox.Options{Base: base, Witnesses: -1}, settings)
}

func up(ctx context.Context, binary string, o sandbox.Options, settings string) (*Stage, error) {
	dir, err := os.MkdirTemp("", "ha-bench-")
	if err != nil {
		return nil, err
	}
	st := &Stage{Dir: dir}
	if o.DefaultsFile == "" {
		o.DefaultsFile, err = mycnf.Write(dir, settings)
		if err != nil {
			st.Down()
			return nil, err
		}
	}
	if binary == "" {
		binary = filepath.Join(dir, "ha")
		if err := Build(ctx, binary, "ha"); err != nil {
			st.Down()
			return nil, err
		}
	}
	uctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	o.Dir, o.Binary, o.Mysqld = filepath.Join(dir, "sandbox"), binary, mysqld()
	st.Sandbox, _, err = sandbox.Up(uctx, o)
	if err != nil {
		st.Down()
		return nil, fmt.Errorf("sandbox up: %w", err)
	}
	st.Flavor, err = sandbox.FlavorOf(ctx, st.Mysqld)
	if err != nil {
		st.Down()
		return nil, err
	}
	for _, n := range st.Nodes {
		if dsn, err := st.DSN(n.Name); err == nil {
			st.Servers = append(st.Servers, load.Server{Name: n.Name, DSN: dsn})
		}
	}
	return st, nil
}

// mysqld returns the server installed by `make deps`, unless HA_MYSQLD is set.
func mysqld() string {
	if os.Getenv("HA_MYSQLD") != "" {
		return ""
	}
	for _, server := range []string{"mysql-8.4", "mysql"} {
		path, _ := filepath.Abs(".deps/" + server + "/bin/mysqld") // after an error, Stat fails too
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	return ""
}

// Down stops the sandbox, in whatever state, and removes its files.
func (st *Stage) Down() {
	if st.Sandbox != nil {
		if err := st.Sandbox.Down(context.Background(), true, nil); err != nil {
			fmt.Fprintln(os.Stderr, "sandbox down:", err)
			return // keep the files for diagnosis
		}
	}
	os.RemoveAll(st.Dir)
}

func (st *Stage) client() (*api.Client, error) {
	cluster, err := st.Cluster()
	if err != nil {
		return nil, err
	}
	return cluster.Client()
}

// Set changes the policy.
func (st *Stage) Set(ctx context.Context, settings ...string) error {
	client, err := st.client()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	return client.Post(ctx, api.PathPolicy, api.SetPolicy{Set: settings}, new(api.Policy))
}

// AcksBy sets whether the replicas' mysqlds or their agents acknowledge, and waits until they do.
func (st *Stage) AcksBy(ctx context.Context, by raftfsm.AcksBy) error {
	if err := st.Set(ctx, "acks_by="+string(by)); err != nil {
		return err
	}
	want := 0
	if by == raftfsm.AcksByAgent {
		want-- // the primary
	}
	for _, n := range st.Nodes {
		if n.KeepsLog || !n.Witness && by == raftfsm.AcksByAgent {
			want++
		}
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return st.AwaitAcksBy(ctx, want)
}

// AwaitAcksBy waits until want agents acknowledge instead of their mysqlds.
func (st *Stage) AwaitAcksBy(ctx context.Context, want int) error {
	name, err := st.Primary(ctx)
	if err != nil {
		return err
	}
	primary, err := st.Root(name)
	if err != nil {
		return err
	}
	defer primary.Close()
	_, err = polltest.Until(ctx, math.MaxInt64, func() error {
		var n int
		err := primary.QueryRowContext(ctx,
			"SELECT COUNT(*) FROM performance_schema.user_variables_by_thread WHERE VARIABLE_NAME = ?", mysqlctl.AcksFor).Scan(&n)
		if err == nil && n == want {
			return nil
		}
		return errors.Join(fmt.Errorf("%d agents acknowledge, want %d", n, want), err)
	})
	return err
}

// Primary returns the primary's name.
func (st *Stage) Primary(ctx context.Context) (string, error) {
	s, err := st.Status(ctx)
	if err == nil && s.Primary == "" {
		err = fmt.Errorf("there is no primary: %s", s.Health)
	}
	return s.Primary, err
}

// Root connects to a node's server as root. Statements are translated for the server's flavor.
func (st *Stage) Root(node string) (*sql.DB, error) {
	return sql.Open(mysqltest.Driver, "root@unix("+filepath.Join(st.NodeDir(node), "mysqld.sock")+")/app?timeout=5s")
}

// Percentile returns the p-th percentile by nearest rank.
func Percentile(d []time.Duration, p int) time.Duration {
	if len(d) == 0 {
		return 0
	}
	s := slices.Sorted(slices.Values(d))
	return s[min(len(s)-1, (len(s)*p+99)/100-1)]
}

// Explain prints what the agents logged between from and to, with times since at.
func (st *Stage) Explain(at, from, to time.Time) {
	var lines []string
	for _, n := range st.Nodes {
		text, _ := os.ReadFile(st.AgentLog(n.Name))
		for line := range strings.Lines(string(text)) {
			stamp, rest, _ := strings.Cut(strings.TrimPrefix(line, "time="), " ")
			if t, err := time.Parse(time.RFC3339, stamp); err == nil && t.After(from) && t.Before(to) {
				lines = append(lines, fmt.Sprintf("    %6d ms %s %s", t.Sub(at).Milliseconds(), n.Name, rest))
			}
		}
	}
	slices.Sort(lines)
	fmt.Print(strings.Join(lines, ""))
}
