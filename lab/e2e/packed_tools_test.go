package e2e

import (
	"context"
	"database/sql"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"ha/backup/s3"
)

// in returns e for use in a subtest.
func (e *e2e) in(t *testing.T) *e2e {
	sub := *e
	sub.T = t
	return &sub
}

func (e *e2e) must(err error) {
	e.Helper()
	if err != nil {
		e.Fatal(err)
	}
}

// backupKey creates a key pair, and returns the file with the private key and the public key.
func (e *e2e) backupKey() (file, public string) {
	e.Helper()
	file = filepath.Join(e.TempDir(), "backup.key")
	out, err := exec.CommandContext(e.Context(), e.Binary, "backup", "keygen", file).Output()
	e.must(err)
	return file, strings.TrimSpace(string(out))
}

// bucketSettings returns the lines of [backup] that name a bucket.
func bucketSettings(c s3.Config) string {
	return fmt.Sprintf("s3 = %q\nendpoint = %q\nregion = %q\ncredentials_file = %q\n", c.Place, c.Endpoint, c.Region, c.CredentialsFile)
}

// started is a program that runs in the background until the test ends.
type started struct {
	cmd  *exec.Cmd
	log  string
	done chan struct{}
}

func (e *e2e) background(program string, args ...string) *started {
	e.Helper()
	out, err := os.CreateTemp(e.Stage.Dir, "output-")
	e.must(err)
	defer out.Close()
	s := &started{exec.Command(program, args...), out.Name(), make(chan struct{})}
	s.cmd.Stdout, s.cmd.Stderr = out, out
	e.must(s.cmd.Start())
	go func() { _ = s.cmd.Wait(); close(s.done) }()
	e.Cleanup(s.kill)
	return s
}

func (s *started) output() string {
	text, _ := os.ReadFile(s.log)
	return string(text)
}

func (s *started) ended() bool {
	select {
	case <-s.done:
		return true
	default:
		return false
	}
}

// kill sends SIGKILL and waits for the exit.
func (s *started) kill() {
	_ = s.cmd.Process.Kill()
	<-s.done
}

// numberAt runs a query that returns one integer on the server that s is starting, once that server answers.
func (e *e2e) numberAt(s *started, socket, query string) (n int64) {
	e.Helper()
	db, err := sql.Open("mysql", "root@unix("+socket+")/")
	e.must(err)
	defer db.Close()
	ctx, cancel := context.WithTimeout(e.Context(), 2*time.Minute)
	defer cancel()
	e.eventually(2*time.Minute, "an answer at "+socket, func() (bool, string) { return s.ended() || db.PingContext(ctx) == nil, s.output() })
	if err := db.QueryRowContext(ctx, query).Scan(&n); err != nil {
		e.Fatalf("%s: %v\n%s", query, err, s.output())
	}
	return n
}

// gate is a proxy in front of an S3 server. It can stop all traffic just before a chosen request.
type gate struct {
	url string

	mu     sync.Mutex
	at     func(*http.Request) bool
	closed chan struct{} // not nil while requests are held; closing it aborts them
}

func newGate(t *testing.T, endpoint string) *gate {
	t.Helper()
	to, err := url.Parse(endpoint)
	if err != nil {
		t.Fatal(err)
	}
	g, direct := &gate{}, &http.Transport{DisableCompression: true}
	proxy := &httputil.ReverseProxy{
		Transport:    direct,
		Rewrite:      func(r *httputil.ProxyRequest) { r.SetURL(to); r.Out.Host = r.In.Host }, // the signature covers the host
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if held := g.holds(r); held != nil {
			<-held
			panic(http.ErrAbortHandler)
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(func() { g.open(); server.Close(); direct.CloseIdleConnections() })
	g.url = server.URL
	return g
}

func (g *gate) holds(r *http.Request) <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed == nil && g.at != nil && g.at(r) {
		g.closed = make(chan struct{})
	}
	return g.closed
}

// closeAt makes the gate close before the n-th request that has the method and has text in its path.
func (g *gate) closeAt(n int, method, text string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.at = func(r *http.Request) bool {
		if r.Method == method && strings.Contains(r.URL.Path, text) {
			n--
		}
		return n == 0
	}
}

func (g *gate) isClosed() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.closed != nil
}

// open aborts the requests that are held, and lets new ones pass.
func (g *gate) open() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed != nil {
		close(g.closed)
	}
	g.at, g.closed = nil, nil
}
