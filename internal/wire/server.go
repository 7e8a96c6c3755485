package wire

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"syscall"
	"time"

	"ha/internal/hostnames"
	"ha/internal/wait"
)

// These are the ALPN protocol names that the port accepts besides "h2" and "http/1.1". Each ends with a version
// number, so that incompatible agents fail the TLS handshake.
const (
	ProtoRaft   = "ha-raft/1"
	ProtoGossip = "ha-gossip/1"
	ProtoRouter = "ha-router/1"
)

const (
	handshakeTimeout  = 3 * time.Second
	readHeaderTimeout = 5 * time.Second
)

// Server listens on an agent's TCP and UDP port. After the TLS handshake, it passes Raft, gossip and router
// connections to their listeners, and all other connections to an HTTP server.
type Server struct {
	tcp        net.Listener
	udp        net.PacketConn
	id         *Identity
	log        *slog.Logger
	rejects    LogThrottle
	refused    refusals
	handshakes ConnLimiter
	api        *acceptor
	ctx        context.Context // canceled to abort the TLS handshakes in progress
	stop       context.CancelFunc
	wg         sync.WaitGroup // the accept loop and the handshakes

	mu   sync.Mutex
	http *http.Server
	subs map[string]*acceptor // by ALPN name
	idle map[net.Conn]bool    // HTTP connections; true if no request is running
}

// Listen binds addr (host:port; port 0 lets the kernel choose) for TCP and UDP and starts to accept.
// ctx applies only to binding, which includes [hostnames.Book.AwaitLocal]. Failed handshakes are logged as warnings,
// at most one a minute for each remote host. If the port is in use, the error names addr and wraps
// syscall.EADDRINUSE.
func Listen(ctx context.Context, addr string, id *Identity, log *slog.Logger) (*Server, error) {
	if host, port, _ := net.SplitHostPort(addr); hostnames.IsName(host) { // binding reports a malformed address
		ip, err := id.Names.AwaitLocal(ctx, host, log)
		if err != nil {
			return nil, fmt.Errorf("listen on %s: %w", addr, err)
		}
		addr = net.JoinHostPort(ip, port)
	}
	tcp, udp, err := id.network().Listen(ctx, addr)
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", addr, err)
	}
	s := &Server{tcp: tcp, udp: udp, id: id, log: log, api: newAcceptor(tcp.Addr(), false), subs: map[string]*acceptor{}, idle: map[net.Conn]bool{}}
	s.ctx, s.stop = context.WithCancel(context.Background())
	s.wg.Go(s.accept)
	return s, nil
}

// Addr returns the bound TCP address. If port 0 was requested, it contains the port that the kernel chose.
func (s *Server) Addr() net.Addr { return s.tcp.Addr() }

// Packets returns the UDP socket on the same port. It belongs to the server: [Server.Close] closes it.
func (s *Server) Packets() net.PacketConn { return s.udp }

// Raft returns a listener for the connections that speak [ProtoRaft]. Closing the listener also closes
// the connections that it has accepted. Raft connections are then dropped until Raft is called again,
// which returns a new listener.
func (s *Server) Raft() net.Listener { return s.listener(ProtoRaft) }

// Gossip is like [Server.Raft], but returns the listener for [ProtoGossip] connections.
func (s *Server) Gossip() net.Listener { return s.listener(ProtoGossip) }

// Routers is like [Server.Raft], but returns the listener for [ProtoRouter] connections.
func (s *Server) Routers() net.Listener { return s.listener(ProtoRouter) }

func (s *Server) listener(proto string) net.Listener {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a := s.subs[proto]; a != nil && !a.closed() {
		return a
	}
	a := newAcceptor(s.tcp.Addr(), true)
	if s.ctx.Err() != nil {
		_ = a.Close()
	}
	s.subs[proto] = a
	return a
}

// Serve answers API requests with h until the server is closed, then returns nil. [PeerName] of r.TLS
// identifies the client. Connections that arrive before Serve is called wait for up to 3 s.
func (s *Server) Serve(h http.Handler) error {
	var p http.Protocols
	p.SetHTTP1(true)
	p.SetHTTP2(true)
	srv := &http.Server{
		Handler:           s.requireTrusted(h),
		ConnState:         s.trackConn,
		Protocols:         &p,
		ReadHeaderTimeout: readHeaderTimeout,
		IdleTimeout:       2 * time.Minute,
		HTTP2:             &http.HTTP2Config{SendPingTimeout: 5 * time.Second, PingTimeout: 5 * time.Second},
		ErrorLog:          slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
	}
	s.mu.Lock()
	closed := s.ctx.Err() != nil
	s.http = srv
	s.mu.Unlock()
	if closed {
		return nil
	}
	if err := srv.Serve(s.api); !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) {
		return err
	}
	return nil
}

// Close closes the port and every connection that came in through it.
func (s *Server) Close() error {
	s.stop()
	s.tcp.Close()
	_ = s.udp.Close()
	s.mu.Lock()
	srv := s.http
	for _, a := range s.subs {
		_ = a.Close()
	}
	s.mu.Unlock()
	s.wg.Wait()
	_ = s.api.Close()
	if srv != nil {
		return srv.Close()
	}
	return nil
}

func (s *Server) accept() {
	for {
		conn, err := s.tcp.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil: // probably out of file descriptors, which may be temporary
			s.log.Warn("cannot accept a connection", "err", err)
			if !wait.Sleep(s.ctx, 100*time.Millisecond) {
				return
			}
		default:
			s.handshakes.Add(conn)
			s.wg.Go(func() { s.handshake(conn) })
		}
	}
}

// handshake authenticates a connection and passes it to its protocol's listener.
func (s *Server) handshake(raw net.Conn) {
	ctx, cancel := context.WithTimeout(s.ctx, handshakeTimeout)
	defer cancel()
	cfg := s.id.ServerTLS("h2", "http/1.1", ProtoRaft, ProtoGossip)
	cfg.GetConfigForClient = s.id.routerTLS
	conn := tls.Server(raw, cfg)
	err := conn.HandshakeContext(ctx)
	s.handshakes.Remove(raw)
	if err != nil {
		if certificateRefused(err) && conn.ConnectionState().NegotiatedProtocol == ProtoRouter {
			err = ErrWrongCredential
		}
		s.reject(raw, err)
		return
	}
	to := s.api
	if proto := conn.ConnectionState().NegotiatedProtocol; proto == ProtoRaft || proto == ProtoGossip || proto == ProtoRouter {
		s.mu.Lock()
		to = s.subs[proto]
		s.mu.Unlock()
	}
	if to == nil || !to.offer(ctx, conn) {
		conn.Close()
	}
}

func (s *Server) reject(raw net.Conn, err error) {
	defer raw.Close()
	if s.ctx.Err() != nil || errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
		return // shutting down, or a port check that sent nothing
	}
	var plain tls.RecordHeaderError
	if errors.As(err, &plain) && plain.Conn != nil {
		_ = plain.Conn.SetWriteDeadline(time.Now().Add(time.Second))
		_, _ = io.WriteString(plain.Conn, "HTTP/1.0 400 Bad Request\r\n\r\nThis port accepts only TLS connections with a certificate of this cluster.\n")
	}
	host, _, _ := net.SplitHostPort(raw.RemoteAddr().String())
	if errors.Is(err, ErrWrongCredential) {
		s.refused.add(host)
	}
	if s.rejects.Allow(host) {
		s.log.Warn("connection refused", "remote", host, "err", ClassifyDialError(err))
	}
}
