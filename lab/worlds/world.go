package worlds

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ha/commands/sandbox"
	"ha/internal/polltest"
	"ha/lab/load"
	"ha/lab/stage"
	"ha/lab/truth"
	"ha/mysqlctl/mysqltest"
)

// journey is one operation in a cluster's life, such as a failover.
type journey int

const (
	form journey = iota
	join
	crash
	switchover
	shutdown
	rebuild
	restart
	journeys
)

func (j journey) String() string {
	return [...]string{"form", "join", "crash", "switchover", "shutdown", "rebuild", "restart"}[j]
}

const (
	bound    = 3 * time.Minute       // for one journey on a busy machine
	pace     = 10 * time.Millisecond // of the writers
	enough   = 20                    // rows before and after each journey
	behind   = 90 * time.Second      // for replicas to hold what was acknowledged
	lastSaid = 12                    // lines of each log in a report of a failure
)

// order returns the order of the journeys. A rebuild needs three servers, since the only acker
// may not leave.
func order(r *rand.Rand) []journey {
	out := []journey{form}
	for _, i := range r.Perm(int(journeys) - 1) {
		out = append(out, journey(i+1))
	}
	j, b := slices.Index(out, join), slices.Index(out, rebuild)
	if b < j {
		out[b], out[j] = join, rebuild
	}
	return out
}

// leg is a journey that succeeded.
type leg struct {
	journey journey
	gap     time.Duration // the longest that clients waited
}

// trip is the result of one world.
type trip struct {
	legs   []leg
	failed journey
	err    error
	lost   int
	rows   int
	detail string // diagnostics for a failure
}

func (t trip) String() string {
	var names []string
	for _, l := range t.legs {
		names = append(names, l.journey.String())
	}
	return strings.Join(names, " ")
}

func (t trip) verdict() string {
	if t.err != nil {
		return fmt.Sprintf("FAILED in %s: %s", t.failed, t.err)
	}
	return fmt.Sprintf("%d rows acknowledged, none lost", t.rows)
}

// world is a cluster with these settings, under load.
type world struct {
	*sandbox.Sandbox
	options  Options
	settings []Setting
	dir      string
	servers  []load.Server
	epoch    uint64 // when the load began
	acks     []load.Ack
}

// play creates a world and runs the journeys in the seed's order, stopping after last if it is set.
func play(ctx context.Context, o Options, settings []Setting, seed uint64, last string) (t trip) {
	dir, err := os.MkdirTemp("", "ha-world-")
	if err != nil {
		return trip{err: err}
	}
	r := rand.New(rand.NewPCG(seed, 2))
	w := &world{options: o, settings: settings, dir: dir}
	defer w.end()
	for _, j := range order(r)[:o.Journeys] {
		l, err := w.travel(ctx, j)
		if err != nil {
			t.failed, t.err, t.detail = j, err, w.detail()
			if lost, ok := errors.AsType[lostError](err); ok {
				t.lost = lost.Lost()
			}
			return t
		}
		t.legs, t.rows = append(t.legs, l), len(w.acks)
		if j.String() == last {
			break
		}
	}
	return t
}

// lostError means that acknowledged rows are missing or that two servers acknowledged.
type lostError struct{ load.Verdict }

func (e lostError) Error() string { return "rows were lost, or differ: " + e.String() }

// travel runs one journey under load and checks every row acknowledged since the world began.
func (w *world) travel(ctx context.Context, j journey) (leg, error) {
	ctx, cancel := context.WithTimeout(ctx, w.options.Bound)
	defer cancel()
	if j == form {
		if err := w.form(ctx); err != nil {
			return leg{}, err
		}
	}
	l, err := load.Start(context.WithoutCancel(ctx), w.servers, pace)
	if err != nil {
		return leg{}, err
	}
	defer l.Stop()
	status := truth.Start(watched{w.Sandbox})
	defer func() { _ = status.Stop() }()
	if err := grow(ctx, l); err != nil {
		return leg{}, fmt.Errorf("before it: %w", err)
	}
	from := time.Now()
	if err := w.take(ctx, j); err != nil {
		return leg{}, err
	}
	if err := w.healthy(ctx); err != nil {
		return leg{}, err
	}
	if err := grow(ctx, l); err != nil {
		return leg{}, fmt.Errorf("after it: %w", err)
	}
	if err := w.business(ctx, j); err != nil {
		return leg{}, fmt.Errorf("the application's own statements: %w", err)
	}
	if err := status.Stop(); err != nil {
		return leg{}, err
	}
	acks := l.Stop()
	w.acks = append(w.acks, acks...)
	now, err := w.Status(ctx)
	if err != nil {
		return leg{}, err
	}
	v, err := load.Check(ctx, w.servers, w.acks, int(now.Epoch-w.epoch), behind)
	if err != nil {
		return leg{}, err
	}
	if !v.OK() {
		return leg{}, lostError{v}
	}
	if err := stage.CheckSandboxKills(w.Sandbox); err != nil {
		return leg{}, err
	}
	return leg{j, load.Gap(acks, from, time.Now())}, w.same(ctx)
}

// watched is a sandbox as package truth sees it.
type watched struct{ *sandbox.Sandbox }

// Root connects to a node's server as root.
func (w watched) Root(node string) (*sql.DB, error) {
	return sql.Open(mysqltest.Driver, "root@unix("+filepath.Join(w.NodeDir(node), "mysqld.sock")+")/")
}

// grow waits for some more rows.
func grow(ctx context.Context, l *load.Load) error {
	for want := l.Count() + enough; l.Count() < want; {
		select {
		case <-ctx.Done():
			return fmt.Errorf("no primary takes rows: %d, not %d", l.Count(), want)
		case <-time.After(pace):
		}
	}
	return nil
}

// form writes my.cnf, starts two servers and a witness, and runs the settings' statements.
func (w *world) form(ctx context.Context) error {
	cnf := filepath.Join(w.dir, "company.cnf")
	var text strings.Builder
	text.WriteString("[mysqld]\n")
	for _, s := range w.settings {
		if s.Cnf != "" {
			text.WriteString(strings.TrimSpace(strings.ReplaceAll(s.Cnf, "@DIR@", w.dir)) + "\n")
		}
	}
	if err := os.WriteFile(cnf, []byte(text.String()), 0o600); err != nil {
		return err
	}
	// For init_file: it is run at each start, also of a read-only server.
	if err := os.WriteFile(filepath.Join(w.dir, "init.sql"), []byte("SET GLOBAL max_sort_length = 1025;\n"), 0o600); err != nil {
		return err
	}
	// For file_key_management.
	if err := os.WriteFile(filepath.Join(w.dir, "keys"), []byte("1;"+strings.Repeat("5a", 32)+"\n"), 0o600); err != nil {
		return err
	}
	s, _, err := sandbox.Up(ctx, sandbox.Options{
		Dir: filepath.Join(w.dir, "s"), Nodes: 2, Witnesses: 1, Base: "127.0.141.0",
		Binary: w.options.Binary, Mysqld: w.options.Mysqld, DefaultsFile: cnf,
	})
	w.Sandbox = s
	if err != nil {
		return err
	}
	if w.options.ByMysqld {
		if err := w.ha(ctx, "config", "set", "acks_by=mysqld"); err != nil {
			return err
		}
	}
	for _, n := range s.Nodes {
		if err := w.meet(ctx, n); err != nil {
			return err
		}
	}
	st, err := s.Status(ctx)
	if err != nil {
		return err
	}
	w.epoch = st.Epoch
	for _, s := range w.settings {
		if err := w.say(ctx, st.Primary, s.SQL); err != nil {
			return err
		}
	}
	return w.say(ctx, st.Primary, schema)
}

// meet runs the settings' per-server statements on a node and adds it to the clients' servers.
func (w *world) meet(ctx context.Context, n sandbox.Node) error {
	if n.Witness {
		return nil
	}
	for _, s := range w.settings {
		if err := w.say(ctx, n.Name, s.On); err != nil {
			return err
		}
	}
	dsn, err := w.DSN(n.Name)
	w.servers = append(w.servers, load.Server{Name: n.Name, DSN: dsn + w.sessions(), Commit: true})
	return err
}

// schema imitates an application: mixed-case names, updated and deleted rows, and computed values
// that must be equal on all servers.
const schema = `CREATE TABLE app.load_rows (writer BIGINT, seq BIGINT, PRIMARY KEY (writer, seq)) ENGINE=InnoDB;
CREATE TABLE app.Orders (id INT AUTO_INCREMENT PRIMARY KEY, Customer VARCHAR(40) CHARACTER SET utf8mb4, made TIMESTAMP DEFAULT CURRENT_TIMESTAMP, price DECIMAL(9,2), doc JSON, token CHAR(36)) ENGINE=InnoDB`

// sessions returns the session settings as DSN parameters.
func (w *world) sessions() (params string) {
	for _, s := range w.settings {
		if s.App != "" {
			params += "&" + s.App
		}
	}
	return params
}

// say runs an operator's statements on a server.
func (w *world) say(ctx context.Context, node, statements string) error {
	if strings.TrimSpace(statements) == "" {
		return nil
	}
	db, err := sql.Open(mysqltest.Driver, "root@unix("+filepath.Join(w.NodeDir(node), "mysqld.sock")+")/?timeout=5s"+w.sessions())
	if err != nil {
		return err
	}
	defer db.Close()
	c, err := db.Conn(ctx)
	if err != nil {
		return fmt.Errorf("%s: %w", node, err)
	}
	defer c.Close()
	for s := range strings.SplitSeq(statements, ";") {
		if s = strings.TrimSpace(s); s == "" {
			continue
		}
		if _, err := c.ExecContext(ctx, s); err != nil {
			return fmt.Errorf("%s: %s: %w", node, s, err)
		}
	}
	return nil
}

// business runs an application's other work: updates and deletes.
func (w *world) business(ctx context.Context, j journey) error {
	st, err := w.Status(ctx)
	if err != nil {
		return err
	}
	return w.say(ctx, st.Primary, fmt.Sprintf(`BEGIN;
INSERT INTO app.Orders (Customer, price, doc, token) VALUES ('Żółć 東京 %[1]s', 9.99, '{"a": 1, "b": [1, 2]}', UUID()), ('%[1]s', 1/3, NULL, UUID());
UPDATE app.Orders SET price = price + 1, doc = JSON_SET(doc, '$.a', 2) WHERE price > 5;
DELETE FROM app.Orders WHERE price < 1 AND Customer <> '%[1]s';
COMMIT`, j))
}

// same compares what [world.business] did on all servers.
func (w *world) same(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, behind)
	defer cancel()
	var readErr error // ends the wait
	_, err := polltest.Until(ctx, behind, polltest.Described(func() (bool, string) {
		var sums []string
		for _, s := range w.servers {
			sum, err := checksum(ctx, s)
			if err != nil {
				readErr = fmt.Errorf("read the orders of %s: %w", s.Name, err)
				return true, ""
			}
			sums = append(sums, sum)
		}
		return len(slices.Compact(slices.Clone(sums))) == 1, fmt.Sprint("the servers hold different orders: ", sums)
	}))
	return errors.Join(err, readErr)
}

func checksum(ctx context.Context, s load.Server) (sum string, err error) {
	db, err := sql.Open("mysql", s.DSN)
	if err != nil {
		return "", err
	}
	defer db.Close()
	var table string
	err = db.QueryRowContext(ctx, "CHECKSUM TABLE Orders").Scan(&table, &sum)
	return sum, err
}

// take performs the journey.
func (w *world) take(ctx context.Context, j journey) error {
	st, err := w.Status(ctx)
	if err != nil {
		return err
	}
	switch j {
	case join:
		n, err := w.Add(ctx)
		if err == nil {
			err = w.healthy(ctx)
		}
		if err == nil {
			err = w.meet(ctx, n)
		}
		return err
	case crash:
		_, err = w.Kill(st.Primary, sandbox.KillMysqld)
	case switchover:
		return w.ha(ctx, "switchover")
	case shutdown:
		return w.say(ctx, st.Primary, "SHUTDOWN")
	case rebuild:
		for _, n := range st.Nodes {
			if n.Role == "replica" {
				return w.ha(ctx, "rebuild", "--node", n.Name, "--from", "best")
			}
		}
		return errors.New("there is no replica")
	case restart:
		if err = w.Down(ctx, false, nil); err == nil {
			_, _, err = sandbox.Up(ctx, sandbox.Options{Dir: w.Dir, Witnesses: -1, Binary: w.options.Binary, Mysqld: w.options.Mysqld})
		}
	}
	return err
}

// ha runs an ha command.
func (w *world) ha(ctx context.Context, args ...string) error {
	cmd := exec.CommandContext(ctx, w.options.Binary, args...)
	cmd.Env = append(os.Environ(), "HA_CONFIG="+w.ClientConfig())
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("ha %s: %w: %s", strings.Join(args, " "), err, tail(string(out), 4))
	}
	return nil
}

// healthy waits until the cluster is healthy.
func (w *world) healthy(ctx context.Context) error {
	_, err := w.AwaitHealthy(ctx, nil)
	return err
}

// detail returns the cluster's status and the end of its logs.
func (w *world) detail() string {
	if w.Sandbox == nil {
		return ""
	}
	var b strings.Builder
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	st, err := w.Status(ctx)
	fmt.Fprintf(&b, "status: %s, primary %q, acks %d of %d, %s %v\n", st.Health, st.Primary, st.Acks, st.AcksWanted, st.Doing, err)
	for _, i := range st.Issues {
		fmt.Fprintf(&b, "  %s %s: %s (next: %s)\n", i.Code, i.Node, i.Text, i.Next)
	}
	for _, n := range w.Nodes {
		text, _ := os.ReadFile(w.AgentLog(n.Name))
		fmt.Fprintf(&b, "agent of %s:\n%s\n", n.Name, tail(string(text), lastSaid))
		text, _ = os.ReadFile(filepath.Join(w.NodeDir(n.Name), "mysqld.log"))
		var errs []string
		for line := range strings.Lines(string(text)) {
			// A replica logs an error each time it cannot write to the log tables.
			if strings.Contains(line, "[ERROR]") && !strings.Contains(line, "MY-013483") {
				errs = append(errs, line)
			}
		}
		if len(errs) > 0 {
			fmt.Fprintf(&b, "mysqld of %s:\n%s\n", n.Name, tail(strings.Join(errs, ""), lastSaid))
		}
	}
	return b.String()
}

func tail(text string, n int) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}

// end stops the world and removes its files.
func (w *world) end() {
	if w.Sandbox != nil {
		if err := w.Down(context.Background(), true, nil); err != nil {
			fmt.Fprintln(w.options.Out, "sandbox down:", err)
			return // keep the files for diagnosis
		}
	}
	os.RemoveAll(w.dir)
}
