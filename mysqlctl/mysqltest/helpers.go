package mysqltest

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/conn"
)

// Ctx returns a context that ends with the test, or after d.
func Ctx(t testing.TB, d time.Duration) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// DiscardSession closes a connection without returning it to its pool.
func DiscardSession(c *sql.Conn) {
	_ = c.Raw(func(any) error { return driver.ErrBadConn })
}

// Exec runs statements as root, translated for the server's version.
func (n *Node) Exec(statements ...string) {
	n.t.Helper()
	version := n.Version()
	for _, s := range statements {
		s = ForVersion(version, s)
		if _, err := n.Root.ExecContext(n.t.Context(), s); err != nil {
			n.t.Fatalf("%s: %v", s, err)
		}
	}
}

// Version returns the version of the installed binary.
func (n *Node) Version() string {
	n.t.Helper()
	return Version(n.t, n.Config.Mysqld)
}

// Value returns the first column of the first row, as root.
func (n *Node) Value(query string, args ...any) string {
	n.t.Helper()
	query = ForVersion(n.Version(), query)
	var v string
	if err := n.Root.QueryRowContext(n.t.Context(), query, args...).Scan(&v); err != nil {
		n.t.Fatalf("%s: %v", query, err)
	}
	return v
}

// Rows returns a table's rows in one string, to compare what servers hold: GTID sets
// may agree where rows do not.
func (n *Node) Rows(query string) string {
	n.t.Helper()
	rows, err := n.Root.QueryContext(n.t.Context(), query)
	if err != nil {
		n.t.Fatalf("%s: %v", query, err)
	}
	defer rows.Close()
	columns, _ := rows.Columns()
	var all strings.Builder
	for rows.Next() {
		values := make([]string, len(columns))
		dest := make([]any, len(columns))
		for i := range values {
			dest[i] = &values[i]
		}
		if err := rows.Scan(dest...); err != nil {
			n.t.Fatal(err)
		}
		all.WriteString(strings.Join(values, "\t") + "\n")
	}
	if err := rows.Err(); err != nil {
		n.t.Fatal(err)
	}
	return all.String()
}

// Source returns the connection settings for a replica of this node.
func (n *Node) Source() mysqlctl.Source {
	return mysqlctl.Source{Host: n.Config.Host, Port: n.Config.Port, User: ReplUser, Password: ReplPassword}
}

// MustStatus returns the node's status.
func (n *Node) MustStatus() mysqlctl.Status {
	n.t.Helper()
	st, err := n.Monitor.Status(Ctx(n.t, 10*time.Second))
	if err != nil {
		n.t.Fatal(err)
	}
	return st
}

// Signal sends a signal to mysqld.
func (n *Node) Signal(sig syscall.Signal) {
	n.t.Helper()
	pid := n.Process.PID()
	if pid == 0 {
		n.t.Fatal("no mysqld to signal")
	}
	if err := syscall.Kill(pid, sig); err != nil {
		n.t.Fatal(err)
	}
}

// Freeze suspends mysqld until Thaw or the end of the test, and waits until all its threads have stopped.
func (n *Node) Freeze() {
	n.t.Helper()
	n.Signal(syscall.SIGSTOP)
	polltest.Eventually(n.t, 10*time.Second, "mysqld is frozen", func() bool { return AllStopped(n.Process.PID()) })
}

// AllStopped reports whether all threads of the processes have stopped. SIGSTOP is asynchronous: on a busy
// machine, a server with 44 threads kept acknowledging for 80 ms after the signal.
func AllStopped(pids ...int) bool {
	for _, pid := range pids {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
		for _, stat := range threads {
			if text, err := os.ReadFile(stat); err == nil && !strings.Contains(string(text), ") T ") {
				return false
			}
		}
	}
	return true
}

// Thaw resumes a frozen mysqld.
func (n *Node) Thaw() { n.Signal(syscall.SIGCONT) }

// Log returns the error log.
func (n *Node) Log() string {
	text, err := os.ReadFile(n.Config.LogFile)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

// logState writes the server's state to the test's output. To a client, a crash of mysqld is only a
// lost connection, and the error log with the stack trace is removed with the test's directory.
func (n *Node) logState() {
	const tailLines = 50
	lines := strings.SplitAfter(n.Log(), "\n")
	tail := strings.Join(lines[max(0, len(lines)-tailLines):], "")
	n.t.Logf("mysqld on %s (running: %t), end of the error log:\n%s", n.Config.Host, n.Process.PID() != 0, tail)
}

// Primary makes node 0 a writable primary, and the others its acknowledging
// replicas, with k acks: 0 leaves semi-sync off. It makes a table app.t(id, v).
func Primary(t testing.TB, k int, nodes ...*Node) *Node {
	t.Helper()
	ctx := Ctx(t, startTime)
	p := nodes[0]
	must(t, p.Primary.ConfigureSource(ctx, 0))
	must(t, p.Primary.OpenWrites(ctx))
	must(t, p.Tables.EnsureSchema(ctx, "test"))
	p.Exec("CREATE TABLE app.t (id BIGINT AUTO_INCREMENT PRIMARY KEY, v VARCHAR(2000) NOT NULL)")
	for _, r := range nodes[1:] {
		must(t, r.Replica.Follow(ctx, p.Source(), k > 0))
	}
	for _, r := range nodes[1:] {
		CaughtUp(t, p, r)
	}
	if k > 0 {
		must(t, p.Primary.ConfigureSource(ctx, k))
	}
	return p
}

// Session logs in over the network, with TLS, as replicas do.
func (n *Node) Session(user, password string) *sql.Conn {
	n.t.Helper()
	src := n.Source()
	cfg := mysql.NewConfig()
	cfg.Net, cfg.Addr, cfg.User, cfg.Passwd, cfg.TLSConfig = "tcp", fmt.Sprintf("%s:%d", src.Host, src.Port), user, password, "skip-verify"
	connector, err := mysql.NewConnector(cfg)
	if err != nil {
		n.t.Fatal(err)
	}
	db := sql.OpenDB(connector)
	n.t.Cleanup(func() { go db.Close() })
	c, err := db.Conn(n.t.Context())
	if err != nil {
		n.t.Fatalf("log in as %s: %v", user, err)
	}
	return c
}

// CaughtUp waits until to has executed what from has executed now.
func CaughtUp(t testing.TB, from, to *Node) {
	t.Helper()
	if _, err := to.Replica.WaitExecuted(Ctx(t, 30*time.Second), from.MustStatus().Executed); err != nil {
		t.Fatalf("the replica did not catch up: %v", err)
	}
}

// AwaitApplierError waits until the applier has stopped with an error, and returns the error. The error is
// visible before the thread has exited, when START REPLICA would still do nothing.
func (n *Node) AwaitApplierError() mysqlctl.ReplicaError {
	n.t.Helper()
	var found mysqlctl.ReplicaError
	polltest.Eventually(n.t, 30*time.Second, "the applier stops with an error", func() bool {
		r := n.MustStatus().Replica
		found = r.SQLError
		return r.SQLState == "No" && found.Number != 0
	})
	return found
}

// Insert writes a row as an ordinary client and returns the answer.
func (n *Node) Insert(ctx context.Context, v string) error {
	_, err := n.App.ExecContext(ctx, "INSERT INTO app.t (v) VALUES (?)", v)
	return err
}

// InsertWaiting starts an INSERT and returns when it is in the binary log and waits for an
// acknowledgement. The channel gives its answer, if one ever comes.
func (n *Node) InsertWaiting(v string) <-chan error {
	n.t.Helper()
	before, logged := n.MustStatus().Waiting, n.binlogSize()
	answer := make(chan error, 1)
	go func() { answer <- n.Insert(context.Background(), v) }()
	polltest.Eventually(n.t, 10*time.Second, "a commit waits", func() bool {
		return n.MustStatus().Waiting > before && n.binlogSize() > logged // a commit shows as waiting before it is written
	})
	return answer
}

// binlogSize returns the total size of the binary logs on disk. No statement reports it while commits wait.
func (n *Node) binlogSize() int64 {
	n.t.Helper()
	names, err := filepath.Glob(filepath.Join(n.Config.DataDir, "binlog.0*"))
	must(n.t, err)
	sum := int64(0)
	for _, name := range names {
		if info, err := os.Stat(name); err == nil { // it may have been purged since
			sum += info.Size()
		}
	}
	return sum
}

// ErrorNumber returns the MySQL error number of err, or 0 if err is not a server error.
func ErrorNumber(err error) uint16 {
	if my, ok := errors.AsType[*mysql.MySQLError](err); ok {
		return my.Number
	}
	return 0
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// OpenDB is like sql.Open for an ordinary account, but its sessions are set up like the agent's.
func OpenDB(dsn string) (*sql.DB, error) {
	cfg, err := mysql.ParseDSN(dsn)
	if err != nil {
		return nil, err
	}
	c, err := conn.NewConnector(cfg, false)
	if err != nil {
		return nil, err
	}
	return sql.OpenDB(c), nil
}
