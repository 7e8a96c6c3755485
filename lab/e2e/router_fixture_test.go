package e2e

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ha/api"
	"ha/lab/stage"
	"ha/mysqlctl/mysqltest"
)

const routerTimeout = 30 * time.Second

// testRouter is an `ha router` process that is configured with the first agent only.
type testRouter struct {
	e           *e2e
	name, dir   string
	write, read string
	http        string
	cmd         *exec.Cmd
}

// router starts the nth router of a test, and waits until it has a primary.
func (e *e2e) router(n int) *testRouter {
	e.Helper()
	host, _, _ := net.SplitHostPort(e.Nodes[0].Agent)
	r := &testRouter{e: e, name: fmt.Sprint("r", n), dir: e.TempDir(), write: fmt.Sprintf("%s:%d", host, 7440+2*n), read: fmt.Sprintf("%s:%d", host, 7441+2*n)}
	r.http = fmt.Sprintf("%s:%d", host, 7540+n)
	e.must(e.Exec(e.Context(), "CREATE TABLE IF NOT EXISTS routed (id INT AUTO_INCREMENT PRIMARY KEY)"))
	r.writeCredential()
	r.start()
	e.Cleanup(func() {
		r.kill()
		if e.Failed() {
			e.Logf("router %s:\n%s", r.name, r.log())
		}
	})
	r.await("it has a primary", func(st api.RouterStatus) bool { return st.Primary != "" })
	return r
}

func (r *testRouter) writeCredential() {
	text, err := stage.Output(stage.Command(r.e.Context(), r.e.Binary, "router", "credential", "--config", r.e.ClientConfig()))
	r.e.must(err)
	r.e.must(os.WriteFile(filepath.Join(r.dir, "credential"), []byte(text), 0o600))
}

func (r *testRouter) start() {
	log, err := os.OpenFile(filepath.Join(r.dir, "log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	r.e.must(err)
	defer log.Close()
	r.cmd = stage.Command(context.Background(), r.e.Binary, "router", "--name", r.name, "--agent", r.e.Nodes[0].Agent, "--state-dir", r.dir,
		"--credential-file", filepath.Join(r.dir, "credential"), "--listen", r.write, "--read-listen", r.read, "--max-lag", "2s", "--http", r.http)
	r.cmd.Stderr = log
	r.e.must(r.cmd.Start())
	r.e.eventually(routerTimeout, "the router listens", func() (bool, string) {
		c, err := new(net.Dialer).DialContext(r.e.Context(), "tcp", r.read)
		return err == nil && c.Close() == nil, r.log()
	})
}

func (r *testRouter) kill() {
	_ = r.cmd.Process.Kill()
	_ = r.cmd.Wait()
}

func (r *testRouter) log() string {
	text, _ := os.ReadFile(filepath.Join(r.dir, "log"))
	return string(text)
}

func (r *testRouter) awaitLog(text string) {
	r.e.Helper()
	r.e.eventually(routerTimeout, "the router logs "+text, func() (bool, string) { return strings.Contains(r.log(), text), "" })
}

func (r *testRouter) awaitHealth(want string) {
	r.e.Helper()
	req, err := http.NewRequestWithContext(mysqltest.Ctx(r.e, routerTimeout), http.MethodGet, "http://"+r.http+"/health", nil)
	r.e.must(err)
	req.Close = true
	r.e.eventually(routerTimeout, fmt.Sprint("/health answers ", want), func() (bool, string) {
		resp, err := new(http.Transport).RoundTrip(req)
		r.e.must(err)
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		r.e.must(err)
		return resp.StatusCode == http.StatusOK && string(body) == want+"\n", resp.Status + " " + string(body)
	})
}

// await waits until the cluster's status lists the router in a state that ok accepts.
func (r *testRouter) await(what string, ok func(api.RouterStatus) bool) {
	r.e.Helper()
	r.e.eventually(routerTimeout, r.name+": "+what, func() (bool, string) {
		all := r.e.status().Routers
		return slices.ContainsFunc(all, func(st api.RouterStatus) bool { return st.Name == r.name && ok(st) }), fmt.Sprintf("%+v", all)
	})
}

// routedSession is one connection, which is never replaced.
type routedSession struct {
	e    *e2e
	conn *sql.Conn
}

func (e *e2e) sessionAt(addr string, statements ...string) routedSession {
	e.Helper()
	return e.sessionAs(stage.App(addr), statements...)
}

func (e *e2e) sessionAs(login stage.Login, statements ...string) routedSession {
	e.Helper()
	db, err := sql.Open("mysql", login.DSN())
	e.must(err)
	conn, err := db.Conn(mysqltest.Ctx(e, routerTimeout))
	e.must(err)
	e.Cleanup(func() { conn.Close(); db.Close() })
	s := routedSession{e, conn}
	e.must(s.run(statements...))
	return s
}

func (s routedSession) run(statements ...string) error {
	ctx, cancel := context.WithTimeout(s.e.Context(), routerTimeout)
	defer cancel()
	for _, statement := range statements {
		if _, err := s.conn.ExecContext(ctx, statement); err != nil {
			return fmt.Errorf("%s: %w", statement, err)
		}
	}
	return nil
}

func (s routedSession) number(query string) (n int64) {
	s.e.Helper()
	s.e.must(s.conn.QueryRowContext(mysqltest.Ctx(s.e, routerTimeout), query).Scan(&n))
	return n
}

func (s routedSession) isOn(node string) {
	s.e.Helper()
	if got, want := s.number("SELECT @@server_id"), s.e.number(node, "SELECT @@server_id"); got != want {
		s.e.Fatalf("the session is on server %d, and %s is %d", got, node, want)
	}
}

const routedInsert = "INSERT INTO routed VALUES ()"

// writers runs transactions in n sessions, without retries. Any error fails the test. stop checks the number of rows.
func (r *testRouter) writers(n int) (stop func()) {
	const count = "SELECT COUNT(*) FROM routed"
	var sessions []routedSession
	for range n {
		sessions = append(sessions, r.e.sessionAt(r.write))
	}
	var wg sync.WaitGroup
	var stopped atomic.Bool
	var rows atomic.Int64
	rows.Store(sessions[0].number(count))
	longest := make([]time.Duration, n)
	for i, s := range sessions {
		wg.Go(func() {
			for ; !stopped.Load(); time.Sleep(4 * pace) {
				began := time.Now()
				if err := s.run("BEGIN", routedInsert, "COMMIT"); err != nil {
					r.e.Errorf("a writer behind %s: %v", r.name, err)
					return
				}
				rows.Add(1)
				longest[i] = max(longest[i], time.Since(began))
			}
		})
	}
	r.e.Cleanup(wg.Wait)
	return func() {
		r.e.Helper()
		stopped.Store(true)
		wg.Wait()
		if got := sessions[0].number(count); got != rows.Load() {
			r.e.Errorf("%d rows, want %d", got, rows.Load())
		}
		r.e.Logf("%d rows; the longest transaction took %v", rows.Load(), slices.Max(longest).Round(time.Millisecond))
	}
}

// switchOver runs a switchover that must succeed and report on routers.
func (e *e2e) switchOver(args ...string) (out api.Outcome) {
	e.Helper()
	text := e.ha(append([]string{"switchover", "-o", "json"}, args...)...)
	e.must(json.Unmarshal([]byte(text[max(strings.Index(text, "{"), 0):]), &out))
	if out.Sessions == nil {
		e.Fatalf("no report on sessions: %s", text)
	}
	return out
}
