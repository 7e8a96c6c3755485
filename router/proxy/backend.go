package proxy

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/internal/wait"
	"ha/router/auth"
	"ha/router/protocol"
	"ha/router/state"
)

const (
	dialTimeout = 3 * time.Second
	// loginTimeout limits a login, like MySQL's connect_timeout, and the statements that the router runs itself.
	loginTimeout = 10 * time.Second
)

// backend is a session's connection to a server.
type backend struct {
	target
	cluster  string
	socket   *socket
	conn     *protocol.Conn
	greeting protocol.Greeting
	// reject reports that another server has answered, and returns true if the server has a further address to try.
	reject func() bool
	// tenure is the last one in which the server was the primary, or nil for a replica. epoch is that of the first.
	tenure   atomic.Pointer[tenure]
	epoch    uint64
	openedAt time.Duration // by clock
	// lostAt is when the session first found the connection closed.
	lostAt time.Time
}

// account is what a session needs to log in again. It is immutable.
type account struct {
	login      protocol.Login
	credential *auth.Credential
}

// distrust keeps sessions from repeating a failed verification, because each counts toward the server's max_connect_errors.
type distrust struct {
	config *tls.Config
	err    error
	at     time.Time
}

func dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	d := net.Dialer{KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: 15 * time.Second, Interval: 5 * time.Second, Count: 3}}
	return d.DialContext(ctx, "tcp", addr)
}

// dial connects to a server and reads its greeting.
func (p *Proxy) dial(v *view, t target) (*backend, error) {
	if d := t.distrust.Load(); d != nil && d.config == t.TLS && time.Since(d.at) < loginTimeout {
		return nil, d.err
	}
	ctx, cancel := context.WithTimeout(t.listed, dialTimeout)
	defer cancel()
	conn, err := p.config.Names.Dial(ctx, t.Address, dialTCP)
	if err != nil {
		return nil, err
	}
	addr, peer := t.Address, conn.RemoteAddr()
	b := &backend{target: t, cluster: v.Cluster, epoch: v.epoch, openedAt: clock(), reject: func() bool { return p.config.Names.Reject(addr, peer) }}
	b.socket, err = newSocket(conn, p.hangups, func() { wait.Signal(p.wakeMover) })
	if err != nil {
		return nil, err
	}
	b.conn = protocol.NewConn(b.socket)
	if t.Address == v.primaryAddress {
		b.tenure.Store(v.tenure)
	} else {
		b.socket.limitSilence(30 * time.Second) // no promotion ends the wait for a replica whose host is gone
	}
	return b, b.setUp(func() error {
		packet, err := b.conn.ReadPacket(protocol.MaxLoginPacket)
		if err == nil {
			b.greeting, err = protocol.ParseGreeting(packet)
		}
		return err
	})
}

// timed runs an exchange of the router's own with a deadline.
func (b *backend) timed(exchange func() error) error {
	_ = b.socket.SetDeadline(time.Now().Add(loginTimeout))
	defer func() { _ = b.socket.SetDeadline(time.Time{}) }()
	return exchange()
}

// Do runs commands of the router's own with a deadline. It closes the connection if that is no longer usable.
func (b *backend) Do(commands ...[]byte) (replies []protocol.Reply, err error) {
	err = b.timed(func() error {
		replies, err = b.conn.Do(commands...)
		return err
	})
	if err != nil && refusal(err) == nil {
		_ = b.socket.Close()
	}
	return replies, err
}

// setUp runs a step on a connection that no session uses yet. It closes the connection if the step fails or the server
// leaves the routes.
func (b *backend) setUp(step func() error) error {
	stop := context.AfterFunc(b.listed, func() { _ = b.socket.Close() })
	err := b.timed(step)
	if !stop() {
		err = net.ErrClosed
	}
	if err != nil {
		_ = b.socket.Close()
	}
	return err
}

// negotiate starts TLS if the server is to be verified, and returns a client's login as this server needs it.
func (b *backend) negotiate(login protocol.Login) (protocol.Login, error) {
	login.Capabilities = login.Capabilities&^mysql.CLIENT_SSL | protocol.LoginCapabilities | mysql.CLIENT_SESSION_TRACK
	const layout = mysql.CLIENT_DEPRECATE_EOF | mysql.CLIENT_SESSION_TRACK
	if login.Capabilities&layout&^b.greeting.Capabilities != 0 || login.Extended&^b.greeting.Extended != 0 {
		return login, fmt.Errorf("%w: %s lacks protocol features that the session uses", state.NotRestored, b.Name)
	}
	b.conn.Capabilities = login.Capabilities
	if b.TLS == nil {
		return login, nil
	}
	if b.greeting.Capabilities&mysql.CLIENT_SSL == 0 {
		return login, fmt.Errorf("%s does not offer TLS: enable it there, or start the router with --server-tls off", b.Name)
	}
	login.Capabilities |= mysql.CLIENT_SSL
	b.conn.WritePacket(login.SSLRequest())
	if err := b.conn.StartTLS(tls.Client, b.TLS); err != nil {
		if err = fmt.Errorf("TLS to %s: %w", b.Name, err); !isNetworkError(err) && !b.reject() {
			b.distrust.Store(&distrust{b.TLS, err, time.Now()})
		}
		return login, err
	}
	b.distrust.Store(nil)
	return login, nil
}

func isNetworkError(err error) bool {
	_, network := errors.AsType[net.Error](err)
	return network || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// connect logs an account in without its client. It returns the server's OK packet too.
func (p *Proxy) connect(v *view, t target, a *account, schema string) (b *backend, ok []byte, err error) {
	ctx, cancel := context.WithTimeout(t.listed, loginTimeout)
	defer cancel()
	err = a.credential.Try(ctx, t.loginServer(v), func() (err error) {
		if b, err = p.dial(v, t); err != nil {
			return err
		}
		return b.setUp(func() error {
			login, err := b.negotiate(a.login)
			login.Schema = schema
			if err == nil {
				ok, err = a.credential.LogIn(b.conn, login, b.greeting.Nonce)
			}
			return err
		})
	})
	return b, ok, err
}

// quit ends a connection that is between commands, so that the server does not log it as aborted.
func (b *backend) quit() {
	if !b.socket.gone.Load() {
		b.conn.WriteCommand([]byte{mysql.COM_QUIT})
		_ = b.timed(b.conn.Flush)
	}
	_ = b.socket.Close()
}

// timedOut returns the error with which MySQL has closed an idle connection after wait_timeout, or nil.
func (b *backend) timedOut() *protocol.Error {
	if !b.socket.hungUp() { // the read would block
		return nil
	}
	packet, _ := b.conn.ReadPacket(protocol.MaxLoginPacket)
	if e := protocol.ParseError(packet); e.Code == errInactive && packet[0] == mysql.ERR_HEADER {
		return e
	}
	return nil
}

// term returns the last term in which the server was the primary, or 0 for a replica.
func (b *backend) term() uint64 {
	if t := b.tenure.Load(); t != nil {
		return t.term
	}
	return 0
}

// fromEarlierTerm reports whether the server was the primary before the last promotion.
func (b *backend) fromEarlierTerm(v *view) bool {
	term := b.term()
	return term != 0 && term < v.term
}

// replaced reports whether the server's cluster was replaced, or it was the primary and another one has been promoted since.
func (b *backend) replaced(v *view) bool {
	return b.cluster != v.Cluster || b.fromEarlierTerm(v) && b.Address != v.primaryAddress
}

// Error numbers that the library lacks.
const (
	errConnectionKilled = 1927 // MariaDB
	errOfflineMode      = 3032
	errSessionKilled    = 3169
	errInactive         = 4031
)

// refusal returns the error that a server has sent, unless it only says that the server is unavailable for now.
func refusal(err error) *protocol.Error {
	e, sent := errors.AsType[*protocol.Error](err)
	if !sent {
		return nil
	}
	switch e.Code {
	case mysql.ER_SERVER_SHUTDOWN, mysql.ER_QUERY_INTERRUPTED, errConnectionKilled, errOfflineMode, errSessionKilled:
		return nil
	}
	return e
}
