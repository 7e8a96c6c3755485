package web

import (
	"bufio"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ha/api"
	"ha/internal/polltest"
)

var (
	primary = Node{Name: "db1", Role: RolePrimary, Running: true, LagLimit: 10 * time.Second}
	replica = Node{Name: "db2", Role: RoleReplica, Running: true, Replicates: true, Lag: 3 * time.Second, LagLimit: 10 * time.Second}
)

func serverOf(n Node, token string) *Server {
	return New(Config{Token: func() string { return token }, Node: func() Node { return n }, Log: slog.New(slog.DiscardHandler),
		Status:  func(context.Context) (api.Status, error) { return api.Status{Primary: "db1"}, nil },
		Events:  func() api.Events { return api.Events{Source: "db1"} },
		Metrics: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "db1") })})
}

func TestHealth(t *testing.T) {
	down, away, closed := replica, replica, primary
	down.Running, away.Away, closed.Role = false, true, RoleNone
	for _, c := range []struct {
		name string
		n    Node
		// codes of /primary, /replica, /replica?lag=1s, /ready, /health
		want [5]int
	}{
		{"primary", primary, [5]int{200, 503, 503, 200, 200}},
		{"replica", replica, [5]int{503, 200, 503, 200, 200}},
		{"its mysqld is down", down, [5]int{503, 503, 503, 503, 503}},
		{"under maintenance", away, [5]int{503, 503, 503, 503, 200}},
		{"a primary that is being closed", closed, [5]int{503, 503, 503, 503, 200}},
		{"witness", Node{Role: RoleWitness}, [5]int{503, 503, 503, 503, 200}},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := serverOf(c.n, "").Handler()
			for i, path := range []string{"/primary", "/replica", "/replica?lag=1s", "/ready", "/health"} {
				for _, method := range []string{http.MethodGet, http.MethodHead, http.MethodOptions} {
					w := httptest.NewRecorder()
					h.ServeHTTP(w, httptest.NewRequest(method, path, nil))
					if w.Code != c.want[i] || (method == http.MethodGet) != (w.Body.Len() > 0) {
						t.Errorf("%s %s: %d %q, want %d", method, path, w.Code, w.Body, c.want[i])
					}
				}
			}
		})
	}
}

func TestBadRequests(t *testing.T) {
	h := serverOf(primary, "").Handler()
	for question, want := range map[string]int{
		"POST /primary": 405, "GET /replica?lag=10MB": 400, "GET /replica?lag=-1s": 400, "GET /replica?lag=2.5": 503, "GET /nothing": 404, "POST /v1/status": 405,
	} {
		method, path, _ := strings.Cut(question, " ")
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(method, path, nil))
		if w.Code != want {
			t.Errorf("%s: %d %s, want %d", question, w.Code, w.Body, want)
		}
	}
}

func TestCredential(t *testing.T) {
	for _, c := range []struct {
		name, token, from string
		auth              func(*http.Request)
		want              int
	}{
		{"none configured", "", "127.0.0.1:5", func(r *http.Request) { r.SetBasicAuth("x", "") }, 403},
		{"none given", "t0ken", "127.0.0.1:5", func(*http.Request) {}, 401},
		{"wrong", "t0ken", "127.0.0.1:5", func(r *http.Request) { r.SetBasicAuth("x", "t0kem") }, 401},
		{"password", "t0ken", "127.0.0.1:5", func(r *http.Request) { r.SetBasicAuth("x", "t0ken") }, 200},
		{"bearer", "t0ken", "[::1]:5", func(r *http.Request) { r.Header.Set("Authorization", "Bearer t0ken") }, 200},
		{"in the clear", "t0ken", "192.0.2.7:5", func(r *http.Request) { r.SetBasicAuth("x", "t0ken") }, 403},
	} {
		t.Run(c.name, func(t *testing.T) {
			for _, path := range []string{"/v1/status", "/v1/events", "/metrics"} {
				r, w := httptest.NewRequest(http.MethodGet, path, nil), httptest.NewRecorder()
				r.RemoteAddr = c.from
				c.auth(r)
				serverOf(primary, c.token).Handler().ServeHTTP(w, r)
				if w.Code != c.want || (c.want == 200) != strings.Contains(w.Body.String(), "db1") {
					t.Errorf("%s: %d %s, want %d", path, w.Code, w.Body, c.want)
				}
			}
		})
	}
}

// serving runs do on a local port until the test ends.
func serving(t *testing.T, do func(context.Context, net.Listener) error) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- do(ctx, l) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return l.Addr().String()
}

func TestAgentCheck(t *testing.T) {
	for _, c := range []struct {
		n          Node
		send, want string
	}{
		{primary, "", "up"}, {replica, "", "down #not primary"}, {replica, "replica\n", "up"}, {replica, "replica 1s\n", "down #not replica"},
		{replica, "replica lag=5s\n", "up"}, {primary, "ready\n", "up"}, {primary, "master\n", "down #unknown check"}, {replica, strings.Repeat("x", 1000), "down #unknown check"},
	} {
		// The server waits only sendTimeout for the request, so it starts once the request is sent.
		sent := make(chan struct{})
		addr := serving(t, func(ctx context.Context, l net.Listener) error {
			select {
			case <-sent:
			case <-ctx.Done():
			}
			return serverOf(c.n, "").ServeChecks(ctx, l)
		})
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.WriteString(conn, c.send)
		close(sent)
		got := make([]byte, 200)
		n, _ := conn.Read(got)
		conn.Close()
		if !strings.HasPrefix(string(got[:n]), c.want) || got[n-1] != '\n' {
			t.Errorf("%q: %q, want %q", c.send, got[:n], c.want)
		}
	}
}

// stalledConn delays every read past sendTimeout, as a stall of the agent would.
type stalledConn struct{ *net.TCPConn }

func (c stalledConn) Read(p []byte) (int, error) {
	time.Sleep(2 * sendTimeout)
	return c.TCPConn.Read(p)
}

// A stalled agent still answers the check that was requested, and does not wait for a client that sends nothing.
func TestAgentCheckAfterStall(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("other kernels discard the received data on CloseRead")
	}
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for send, want := range map[string]string{"replica\n": "up\n", "replica": "up\n", "": "down #not primary\n"} {
		client, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.WriteString(client, send)
		server, err := l.AcceptTCP()
		if err != nil {
			t.Fatal(err)
		}
		serverOf(replica, "").check(stalledConn{server})
		server.Close()
		if got, err := io.ReadAll(client); string(got) != want {
			t.Errorf("%q: %q, want %q: %v", send, got, want, err)
		}
		client.Close()
	}
}

// Idle connections, however many, do not lock out a load balancer.
func TestSilentClients(t *testing.T) {
	addr := serving(t, serverOf(primary, "").Serve)
	var silent []net.Conn
	for range 2 * maxConns {
		c, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		silent = append(silent, c)
	}
	// The server has accepted them all when it has closed the older half, long before they are idle.
	last := silent[maxConns-1]
	_ = last.SetDeadline(time.Now().Add(idleTimeout / 3))
	if _, err := last.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Fatalf("the oldest connections are not closed: %v", err)
	}
	client := http.Client{Timeout: time.Second}
	r, err := client.Get("http://" + addr + "/primary")
	if err != nil {
		t.Fatal(err)
	}
	r.Body.Close()
	if r.StatusCode != http.StatusOK {
		t.Errorf("status %d", r.StatusCode)
	}
}

// A slow cluster gets one status request at a time, and callers get a cached result instead of waiting.
func TestStatusCache(t *testing.T) {
	var asked atomic.Int32
	hangs := make(chan struct{})
	c := statusCache{fetch: func(ctx context.Context) (api.Status, error) {
		if asked.Add(1) > 1 {
			select {
			case <-hangs:
			case <-ctx.Done():
			}
		}
		return api.Status{Primary: "db1"}, nil
	}}
	if st, _, err := c.get(t.Context(), refreshWait); err != nil || st.Primary != "db1" {
		t.Fatalf("%+v, %v", st, err)
	}
	c.mu.Lock()
	c.at = c.at.Add(-2 * cacheTTL)
	c.mu.Unlock()
	for range 3 {
		began := time.Now()
		if st, _, err := c.get(t.Context(), refreshWait); err != nil || st.Primary != "db1" || time.Since(began) > time.Second {
			t.Errorf("%+v, %v after %s", st, err, time.Since(began))
		}
	}
	polltest.Eventually(t, 10*time.Second, "the refresh in the background begins", func() bool { return asked.Load() >= 2 })
	if n := asked.Load(); n != 2 {
		t.Errorf("asked %d times", n)
	}
	close(hangs)
}

func BenchmarkHealth(b *testing.B) {
	h := serverOf(primary, "").Handler()
	r := httptest.NewRequest(http.MethodHead, "/primary", nil)
	for b.Loop() {
		h.ServeHTTP(httptest.NewRecorder(), r)
	}
}

// Requests may be fragmented, pipelined or long.
func TestFragmentedRequests(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() { _ = serverOf(primary, "").Serve(ctx, l) }()
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(10 * time.Second))
	in := bufio.NewReader(c)
	long := "X-Long: " + strings.Repeat("x", 5000) + "\r\n"
	for _, part := range []string{"HEAD /pri", "mary HTTP/1.1\r\nHo", "st: a\r\n\r", "\nHEAD /replica HTTP/1.1\r\nHost: a\r\n\r\nHEAD /ready HTTP/1.1\r\n", "Host: a\r\n\r\nHEAD /replica HTTP/1.1\r\nHost: a\r\n" + long + "\r\nHEAD /health HTTP/1.1\r\nHost: a\r\n\r\n"} {
		if _, err := io.WriteString(c, part); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Millisecond)
	}
	for i, want := range []int{200, 503, 200, 503, 200} {
		resp, err := http.ReadResponse(in, &http.Request{Method: http.MethodHead})
		if err != nil {
			t.Fatalf("answer %d: %v", i, err)
		}
		if resp.StatusCode != want {
			t.Errorf("answer %d: %s, want %d", i, resp.Status, want)
		}
	}
}
