// Package web serves read-only HTTP endpoints for load balancers, monitoring and browsers. It has the health checks,
// HAProxy's agent-check, the status page, and the token and TLS that protect them. Start at web.go. Package monitor
// supplies the data.
package web

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/klauspost/compress/gzhttp"

	"ha/api"
	"ha/internal/contain"
	"ha/internal/wire"
	"ha/raftfsm"
)

const (
	// The timeouts are short, because load balancers send and read their requests quickly.
	headerTimeout = 2 * time.Second
	idleTimeout   = 30 * time.Second
	writeTimeout  = 5 * time.Second
	maxHeader     = 16 << 10
	// maxConns limits open connections. At the limit, a connection of the client that has the most is closed.
	maxConns = 512
)

// Config configures a [Server].
type Config struct {
	// Pages, if set, contains a panic of the status page or the metrics. The health checks go on.
	Pages *contain.Part
	// Token returns the token for all endpoints except health checks. Without one, only health checks are served.
	Token func() string
	// TLS, if not nil, adds HTTPS on the same port. Plain HTTP is always served, so that adding a certificate does
	// not break health checks. Over plain HTTP, the token is accepted only from this host.
	TLS *tls.Config
	// Node returns this node's state from memory, without blocking.
	Node func() Node
	// Status returns the cluster's status. It may block briefly.
	Status func(ctx context.Context) (api.Status, error)
	Events func() api.Events
	// Metrics serves the Prometheus metrics.
	Metrics http.Handler
	Log     *slog.Logger
}

// Server serves the health checks, metrics and status page.
type Server struct {
	cfg    Config
	status statusCache
}

// New returns a Server.
func New(c Config) *Server {
	return &Server{cfg: c, status: statusCache{fetch: c.Status}}
}

// Serve serves HTTP requests on l until ctx ends.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	limiter := wire.ConnLimiter{Max: maxConns}
	front := &listener{Listener: l, tls: s.cfg.TLS, limiter: &limiter, ready: make(chan net.Conn), ended: make(chan struct{})}
	var accepting sync.WaitGroup
	defer accepting.Wait() // h.Serve closes l when it returns
	accepting.Go(func() { front.run(ctx) })
	h := &http.Server{
		Handler: s.Handler(), ReadHeaderTimeout: headerTimeout, ReadTimeout: headerTimeout, WriteTimeout: writeTimeout,
		IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeader, ErrorLog: slog.NewLogLogger(s.cfg.Log.Handler(), slog.LevelDebug),
		ConnState: func(c net.Conn, state http.ConnState) {
			if secure, ok := c.(*tls.Conn); ok {
				c = secure.NetConn()
			}
			if state == http.StateClosed || state == http.StateHijacked {
				limiter.Remove(c)
			}
		},
	}
	stop := context.AfterFunc(ctx, func() { _ = h.Close() })
	defer stop()
	if err := h.Serve(front); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve HTTP: %w", err)
	}
	return nil
}

// Handler returns the handler for all routes.
func (s *Server) Handler() http.Handler {
	mux := http.NewServeMux()
	for what, good := range checks {
		mux.HandleFunc("/"+what, s.health(good))
	}
	mux.HandleFunc("/health", s.health(func(n Node, _ time.Duration) bool { return n.Healthy() }))
	mux.HandleFunc("/drainable", func(w http.ResponseWriter, r *http.Request) {
		s.health(func(n Node, _ time.Duration) bool { return s.drainable(r.Context(), n) })(w, r)
	})
	mux.HandleFunc("GET /live", func(http.ResponseWriter, *http.Request) {}) // must not wait for anything that mysqld or a disk can delay
	pages := http.NewServeMux()
	mux.Handle("/", s.unlessStopped(pages))
	pages.Handle("GET /v1/status", gzhttp.GzipHandler(s.serveJSON(s.currentStatus)))
	pages.Handle("GET /v1/events", gzhttp.GzipHandler(s.serveJSON(func(http.Header, *http.Request) (any, error) {
		all := s.cfg.Events()
		all.Events = slices.Clone(all.Events)
		for i, e := range all.Events {
			all.Events[i] = e.Decoded() // decode the event, because the status page reads only its structured fields
		}
		return all, nil
	})))
	pages.HandleFunc("GET /metrics", s.requireToken(s.cfg.Metrics.ServeHTTP))
	pages.Handle("GET /{$}", gzhttp.GzipHandler(s.requireToken(pageFile("index.html"))))
	for _, name := range pageParts {
		pages.Handle("GET /page/"+name, gzhttp.GzipHandler(s.requireToken(pageFile(name))))
	}
	return mux
}

// unlessStopped serves what no load balancer depends on, until that panics.
func (s *Server) unlessStopped(pages http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !s.cfg.Pages.Call(func() { pages.ServeHTTP(w, r) }) {
			http.Error(w, "stopped after a panic: see the agent's log", http.StatusServiceUnavailable)
		}
	}
}

// health serves a health check. Load balancers read the result from the status code.
func (s *Server) health(good func(Node, time.Duration) bool) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-store")
		switch r.Method {
		case http.MethodGet, http.MethodHead, http.MethodOptions:
		default:
			w.Header().Set("Allow", "GET, HEAD, OPTIONS")
			http.Error(w, "only GET, HEAD and OPTIONS", http.StatusMethodNotAllowed)
			return
		}
		lag, err := ParseLag(r.URL.Query().Get("lag"))
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		n := s.cfg.Node()
		code := http.StatusServiceUnavailable
		if good(n, lag) {
			code = http.StatusOK
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(code)
		if r.Method == http.MethodGet {
			_ = json.NewEncoder(w).Encode(n)
		}
	}
}

// drainable reports whether the coordinator has just found that this node is in service, and that a host may be stopped.
func (s *Server) drainable(ctx context.Context, self Node) bool {
	st, at, err := s.status.get(ctx, drainWait)
	return err == nil && time.Since(at) < cacheTTL+drainWait &&
		slices.ContainsFunc(st.Nodes, func(n api.NodeStatus) bool { return n.Name == self.Name && n.Drainable }) && self.Healthy()
}

// requireToken wraps a handler to require the token.
func (s *Server) requireToken(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if code, why := s.refuse(r); code != 0 {
			if code == http.StatusUnauthorized {
				w.Header().Set("WWW-Authenticate", `Basic realm="ha"`)
			}
			http.Error(w, why, code)
			return
		}
		next(w, r)
	}
}

// currentStatus returns the cached status and sets the Age header, because the status may be old if the cluster is unreachable.
func (s *Server) currentStatus(h http.Header, r *http.Request) (any, error) {
	st, at, err := s.status.get(r.Context(), refreshWait)
	h.Set("Age", strconv.Itoa(int(time.Since(at).Seconds())))
	return st, err
}

// serveJSON serves a JSON document to authenticated clients, with ETag support.
func (s *Server) serveJSON(answer func(http.Header, *http.Request) (any, error)) http.HandlerFunc {
	return s.requireToken(func(w http.ResponseWriter, r *http.Request) {
		out, err := answer(w.Header(), r)
		var text bytes.Buffer
		if err == nil {
			err = json.NewEncoder(&text).Encode(out)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		if r.URL.Query().Has("display") { // the status page; other readers may parse the stored wording
			text = *bytes.NewBufferString(raftfsm.Reworded(text.String()))
		}
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Cache-Control", "no-store")
		w.Header().Set("ETag", fmt.Sprintf(`W/"%x"`, sha256.Sum256(text.Bytes())))
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(text.Bytes()))
	})
}

// refuse returns the HTTP status and reason for rejecting a request, or 0 to allow it.
func (s *Server) refuse(r *http.Request) (code int, why string) {
	if s.cfg.Token == nil || s.cfg.Token() == "" {
		return http.StatusForbidden, "no token is configured: set http.token_file"
	}
	if r.TLS == nil && !fromHere(r) {
		return http.StatusForbidden, "the token must not be sent unencrypted over a network: use HTTPS, or connect from this host"
	}
	given, bearer := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	if !bearer {
		_, given, _ = r.BasicAuth()
	}
	if subtle.ConstantTimeCompare([]byte(given), []byte(s.cfg.Token())) != 1 {
		return http.StatusUnauthorized, "send the token from `ha config show http.token` or http.token_file as a bearer token, " +
			"or as the password in basic authentication (with any user name)"
	}
	return 0, ""
}

// fromHere reports whether the client is on this host: its address is a loopback address, or the
// address that it connected to.
func fromHere(r *http.Request) bool {
	client, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return false
	}
	at, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return client.Addr().Unmap().IsLoopback() || at != nil && client.Addr().Unmap() == at.AddrPort().Addr().Unmap()
}

// statusCache caches the cluster's status briefly, so that many HTTP requests cause only one query.
type statusCache struct {
	fetch func(ctx context.Context) (api.Status, error)

	mu      sync.Mutex
	at      time.Time
	now     api.Status
	err     error
	pending chan struct{} // closed when the running request ends; nil if there is none
}

const (
	// cacheTTL is how long the cached status is reused. After that, a caller waits up to refreshWait for a fresh
	// status, and otherwise gets the old one.
	cacheTTL      = time.Second
	refreshWait   = 50 * time.Millisecond
	drainWait     = time.Second // replaces refreshWait for /drainable
	statusTimeout = 5 * time.Second
)

// get returns the most recent cluster status and the time at which it was fetched.
func (c *statusCache) get(ctx context.Context, maxWait time.Duration) (api.Status, time.Time, error) {
	c.mu.Lock()
	if time.Since(c.at) < cacheTTL {
		defer c.mu.Unlock()
		return c.now, c.at, c.err
	}
	if c.pending == nil {
		pending := make(chan struct{})
		c.pending = pending
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), statusTimeout)
			defer cancel()
			var now api.Status
			err := contain.Err(ctx, func() (err error) { now, err = c.fetch(ctx); return err })()
			c.mu.Lock()
			c.now = now
			c.err = err
			c.at = time.Now()
			c.pending = nil
			c.mu.Unlock()
			close(pending)
		}()
	}
	pending, old := c.pending, !c.at.IsZero()
	c.mu.Unlock()
	if old {
		limited, cancel := context.WithTimeout(ctx, maxWait)
		defer cancel()
		ctx = limited
	}
	select {
	case <-pending:
	case <-ctx.Done():
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.at.IsZero() {
		return c.now, time.Now(), errors.New("the cluster status is not available yet")
	}
	return c.now, c.at, c.err
}
