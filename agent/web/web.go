// Package web serves read-only HTTP endpoints for load balancers, monitoring and browsers.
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

	"ha/api"
	"ha/wire"
)

const (
	// A client that is slower than that is no balancer.
	headerBound = 2 * time.Second
	idleBound   = 30 * time.Second
	writeBound  = 5 * time.Second
	maxHeader   = 16 << 10
	// maxConns limits open connections. At the limit, the client with the most connections loses one.
	maxConns = 512
)

// Config says what is served, and to whom.
type Config struct {
	// Token protects everything except health checks. If it is empty, those endpoints are disabled.
	Token string
	// TLS adds HTTPS on the same port; it may be nil. Plain HTTP is always answered, so that a
	// certificate does not break a balancer's checks, but takes the credential from this host only.
	TLS *tls.Config
	// Look returns this node's state from memory, without blocking.
	Look func() Node
	// Status is the cluster's, which may take a moment.
	Status func(ctx context.Context) (api.Status, error)
	Events func() api.Events
	// Metrics answers Prometheus.
	Metrics http.Handler
	Log     *slog.Logger
}

// Server serves the health checks, metrics and status page.
type Server struct {
	cfg    Config
	status recent
}

// New returns a Server.
func New(c Config) *Server {
	return &Server{cfg: c, status: recent{ask: c.Status}}
}

// Serve answers at l until ctx ends.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	crowd := wire.ConnLimiter{Max: maxConns}
	front := &listener{Listener: l, tls: s.cfg.TLS, crowd: &crowd, ready: make(chan net.Conn), ended: make(chan struct{})}
	var accepting sync.WaitGroup
	defer accepting.Wait() // h.Serve closes l when it returns
	accepting.Go(func() { front.run(ctx) })
	h := &http.Server{
		Handler: s.Handler(), ReadHeaderTimeout: headerBound, ReadTimeout: headerBound, WriteTimeout: writeBound,
		IdleTimeout: idleBound, MaxHeaderBytes: maxHeader, ErrorLog: slog.NewLogLogger(s.cfg.Log.Handler(), slog.LevelDebug),
		ConnState: func(c net.Conn, state http.ConnState) {
			if secure, ok := c.(*tls.Conn); ok {
				c = secure.NetConn()
			}
			if state == http.StateClosed || state == http.StateHijacked {
				crowd.Remove(c)
			}
		},
	}
	stop := context.AfterFunc(ctx, func() { _ = h.Close() })
	defer stop()
	if err := h.Serve(front); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("answer balancers: %w", err)
	}
	return nil
}

// Handler has all paths.
func (s *Server) Handler() http.Handler {
	mux := http.NewServeMux()
	for what, good := range questions {
		mux.HandleFunc("/"+what, s.health(good))
	}
	mux.HandleFunc("/health", s.health(func(n Node, _ time.Duration) bool { return n.Healthy() }))
	mux.Handle("GET /v1/status", small(s.known(s.tellStatus)))
	mux.Handle("GET /v1/events", small(s.known(func(http.Header, *http.Request) (any, error) {
		all := s.cfg.Events()
		all.Events = slices.Clone(all.Events)
		for i, e := range all.Events {
			all.Events[i] = e.Decoded() // the page reads fields only
		}
		return all, nil
	})))
	mux.HandleFunc("GET /metrics", s.trusted(s.cfg.Metrics.ServeHTTP))
	mux.Handle("GET /{$}", small(s.trusted(pageFile("index.html"))))
	for _, name := range pageParts {
		mux.Handle("GET /page/"+name, small(s.trusted(pageFile(name))))
	}
	return mux
}

// health answers by the status code, as balancers want it.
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
		lag, err := Lag(r.URL.Query().Get("lag"))
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		n := s.cfg.Look()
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

// trusted wraps a handler to require the token.
func (s *Server) trusted(next http.HandlerFunc) http.HandlerFunc {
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

// tellStatus returns the status with its age, because the cluster may be unreachable for a while.
func (s *Server) tellStatus(h http.Header, r *http.Request) (any, error) {
	st, at, err := s.status.get(r.Context())
	h.Set("Age", strconv.Itoa(int(time.Since(at).Seconds())))
	return st, err
}

// known serves a JSON document to authenticated clients, with ETag support.
func (s *Server) known(answer func(http.Header, *http.Request) (any, error)) http.HandlerFunc {
	return s.trusted(func(w http.ResponseWriter, r *http.Request) {
		out, err := answer(w.Header(), r)
		var text bytes.Buffer
		if err == nil {
			err = json.NewEncoder(&text).Encode(out)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Cache-Control", "no-store")
		w.Header().Set("ETag", fmt.Sprintf(`W/"%x"`, sha256.Sum256(text.Bytes())))
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(text.Bytes()))
	})
}

// refuse returns the HTTP status and reason for rejecting a request, or 0 to allow it.
func (s *Server) refuse(r *http.Request) (code int, why string) {
	if s.cfg.Token == "" {
		return http.StatusForbidden, "no credential is configured for this: set http.token_file"
	}
	if r.TLS == nil && !fromHere(r) {
		return http.StatusForbidden, "the credential may not cross a network in the clear: use HTTPS (set http.certificate and http.key), or ask from this host"
	}
	given, bearer := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	if !bearer {
		_, given, _ = r.BasicAuth()
	}
	if subtle.ConstantTimeCompare([]byte(given), []byte(s.cfg.Token)) != 1 {
		return http.StatusUnauthorized, "give the token in http.token_file, as a bearer token or as the password of any user"
	}
	return 0, ""
}

// fromHere says that the client is on this host. It may have come to an address of the network: then
// that is its own as well.
func fromHere(r *http.Request) bool {
	client, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return false
	}
	at, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return client.Addr().Unmap().IsLoopback() || at != nil && client.Addr().Unmap() == at.AddrPort().Addr().Unmap()
}

// recent caches a result briefly, so that many requests cost as much as one.
type recent struct {
	ask func(ctx context.Context) (api.Status, error)

	mu    sync.Mutex
	at    time.Time
	now   api.Status
	err   error
	doing chan struct{} // closed when the next one is there; nil: nobody asks
}

const (
	// keptFor is how old an answer may be, and patience how long a newer one is waited for
	// where there is an older one.
	keptFor  = time.Second
	patience = 50 * time.Millisecond
	askBound = 5 * time.Second
)

// get returns the newest result and the time it arrived.
func (c *recent) get(ctx context.Context) (api.Status, time.Time, error) {
	c.mu.Lock()
	if time.Since(c.at) < keptFor {
		defer c.mu.Unlock()
		return c.now, c.at, c.err
	}
	if c.doing == nil {
		doing := make(chan struct{})
		c.doing = doing
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), askBound)
			defer cancel()
			now, err := c.ask(ctx)
			c.mu.Lock()
			c.now, c.err, c.at, c.doing = now, err, time.Now(), nil
			c.mu.Unlock()
			close(doing)
		}()
	}
	doing, old := c.doing, !c.at.IsZero()
	c.mu.Unlock()
	if old {
		limited, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		ctx = limited
	}
	select {
	case <-doing:
	case <-ctx.Done():
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.at.IsZero() {
		return c.now, time.Now(), errors.New("the cluster status is not available yet")
	}
	return c.now, c.at, c.err
}
