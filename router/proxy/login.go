package proxy

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/flavor/detect"
	"ha/router/auth"
	"ha/router/protocol"
	"ha/router/state"
)

// logIn connects to a server first and passes its challenge on, so that any authentication plugin works.
func (s *session) logIn() error {
	if err := s.firstBackend(s.proxy.dial); err != nil {
		return err
	}
	b := s.backend.Load()
	dialect, err := dialectOf(b)
	if err != nil {
		return err
	}
	_ = s.socket.SetDeadline(time.Now().Add(loginTimeout - time.Second)) // give up before the server does
	login, err := s.greet(b.greeting, dialect)
	if err != nil {
		b.abandon(failingLogin("ha_router_client_left"))
		return err
	}
	exchange := s.proxy.vault.Begin(s.client, login, b.greeting.Nonce)
	var ok []byte
	err = b.timed(func() error {
		forServer, err := b.negotiate(login)
		if err == nil {
			ok, err = exchange.LogIn(b.conn, b.loginServer(s.proxy.routing.view()), forServer)
		}
		return err
	})
	_ = s.socket.SetDeadline(time.Time{})
	if err == nil {
		err = s.checkPrimary(b, dialect)
	}
	a := &account{login, exchange.Credential()}
	if err != nil && refusal(err) == nil && !s.socket.gone.Load() && a.credential.Repeatable() { // the server has failed
		_ = b.socket.Close()
		err = s.firstBackend(func(v *view, t target) (b *backend, err error) {
			if b, ok, err = s.proxy.connect(v, t, a, login.Schema); err == nil {
				err = s.checkPrimary(b, dialect)
			}
			return b, err
		})
	}
	if err != nil {
		return s.loginError(err)
	}
	return s.confirm(exchange, ok, a, dialect)
}

// loginServer describes the target to the vault.
func (t target) loginServer(v *view) auth.Server {
	return auth.Server{Name: t.Name, Primary: t.Address == v.primaryAddress}
}

var errDemoted = errors.New("it is read-only, and no agent has named another primary")

// checkPrimary closes a new connection of the write port if its server is read-only and could accept the account's
// writes anyway. A router that has missed a change of the primary would otherwise confirm writes that are lost.
func (s *session) checkPrimary(b *backend, dialect *flavor.ClientSession) error {
	if s.port != Write || !dialect.AdminsWrite {
		return nil
	}
	err := b.timed(func() error {
		readOnly, err := b.readOnly()
		if readOnly {
			return errDemoted
		}
		return err
	})
	if err == nil || refusal(err) != nil { // for example, because the password has expired
		return nil
	}
	b.quit()
	return err
}

func dialectOf(b *backend) (*flavor.ClientSession, error) {
	fl, err := detect.ForVersion(b.greeting.Version)
	if err != nil {
		return nil, protocol.Errorf(mysql.ER_HANDSHAKE_ERROR, "cannot use %s: %v", b.Name, err)
	}
	return fl.ClientSession(), nil
}

// firstBackend waits until open succeeds with a server of the session's port.
func (s *session) firstBackend(open func(*view, target) (*backend, error)) error {
	return s.await(func(v *view) error {
		t, found := s.proxy.routing.pick(v, s.port)
		switch {
		case v.gate != gateOpen && (!found || t.Address == v.primaryAddress):
			return heldBack
		case !found:
			return unavailable(v, s.port)
		}
		b, err := open(v, t)
		switch {
		case err == nil:
			s.backend.Store(b)
			return nil
		case refusal(err) != nil:
			return withAddressHint(refusal(err))
		}
		return unreachable(t, err)
	})
}

// greet sends a server's greeting to the client, without the features that the router lacks, and reads the answer.
func (s *session) greet(g protocol.Greeting, dialect *flavor.ClientSession) (login protocol.Login, err error) {
	g.ConnectionID, g.Plugin = s.id, dialect.DefaultPlugin
	g.Capabilities, g.Extended = g.Capabilities&protocol.Supported|mysql.CLIENT_SSL|mysql.CLIENT_COMPRESS, g.Extended&protocol.SupportedExtended
	if err := s.client.Send(g.Packet()); err != nil {
		return login, err
	}
	packet, err := s.client.ReadPacket(protocol.MaxLoginPacket)
	if err == nil && protocol.IsSSLRequest(packet) {
		if err = s.client.StartTLS(tls.Server, s.proxy.config.ClientTLS); err == nil {
			packet, err = s.client.ReadPacket(protocol.MaxLoginPacket)
		}
	}
	if err != nil {
		return login, err
	}
	if login, err = protocol.ParseLogin(packet); err != nil {
		return login, protocol.Errorf(mysql.ER_HANDSHAKE_ERROR, "bad handshake")
	}
	login.Capabilities &= g.Capabilities | mysql.CLIENT_LONG_PASSWORD // MariaDB recognizes its own clients by the lack of this
	login.Extended &= g.Extended
	s.client.Capabilities = login.Capabilities
	login.Capabilities &^= protocol.Compression // it ends at the router
	return login, nil
}

// abandon ends a handshake that the client has left, with a login that fails. A server blocks a host after
// max_connect_errors unfinished handshakes, which a port check would otherwise cause for all of the router's clients.
func (b *backend) abandon(login protocol.Login) {
	_ = b.timed(func() error {
		_, err := auth.NoPassword().LogIn(b.conn, login, b.greeting.Nonce)
		return err
	})
}

// failingLogin returns the login of a user that does not exist. The name explains it in the server's log.
func failingLogin(user string) protocol.Login {
	const utf8mb4 = 45
	return protocol.Login{Capabilities: protocol.LoginCapabilities, Collation: utf8mb4, User: user}
}

func (s *session) loginError(err error) error {
	s.proxy.counters.failedLogins.Add(1)
	if e, sent := errors.AsType[*protocol.Error](err); sent {
		return withAddressHint(e)
	}
	return protocol.Errorf(mysql.ER_HANDSHAKE_ERROR, "the login to %s failed: %v", s.backend.Load().Name, err)
}

// withAddressHint explains why an account that works directly may be refused through the router.
func withAddressHint(e *protocol.Error) *protocol.Error {
	if e.FromRouter() || e.Code != mysql.ER_ACCESS_DENIED_ERROR && e.Code != mysql.ER_HOST_NOT_PRIVILEGED {
		return e
	}
	e.Message += fmt.Sprintf(" [%sthe server sees the router's address, not the client's address or certificate]", protocol.RouterPrefix)
	return e
}

// confirm completes a login that the server has accepted.
func (s *session) confirm(exchange *auth.Exchange, ok []byte, a *account, dialect *flavor.ClientSession) error {
	s.state = state.New(dialect, a.login.Schema)
	s.account.Store(a)
	if dialect.SignsCertificate && a.login.Capabilities&mysql.CLIENT_SSL != 0 {
		ok = exchange.Sign(ok, s.proxy.config.ClientTLS.Certificates[0].Certificate[0])
	}
	if err := exchange.Confirm(ok); err != nil {
		return err
	}
	s.client.StartCompression()
	s.client.Shrink()
	s.startTracking()
	return nil
}

// startTracking runs while the client prepares its next command. If the server fails meanwhile, the session can be moved.
func (s *session) startTracking() {
	b := s.backend.Load()
	err := b.timed(func() error { return s.state.Start(b.conn) })
	switch {
	case refusal(err) != nil: // for example, because the password has expired
		s.state.Pin(state.Untracked)
	case err != nil:
		_ = b.socket.Close()
	}
}

// changeUser handles COM_CHANGE_USER. Like MySQL, it closes the connection if the login fails.
func (s *session) changeUser(packet []byte) error {
	b := s.backend.Load()
	login, err := protocol.ParseChangeUser(packet, s.account.Load().login)
	if err != nil {
		return net.ErrClosed
	}
	dialect, err := dialectOf(b)
	if err != nil {
		return err
	}
	_ = s.socket.SetDeadline(time.Now().Add(loginTimeout))
	defer func() { _ = s.socket.SetDeadline(time.Time{}) }()
	exchange := s.proxy.vault.Begin(s.client, login, nil)
	var ok []byte
	err = b.timed(func() (err error) {
		ok, err = exchange.ChangeUser(b.conn, b.loginServer(s.proxy.routing.view()), login, s.account.Load().credential)
		return err
	})
	if err != nil {
		return s.loginError(err)
	}
	login.Collation = s.account.Load().login.Collation // a login has room for only one byte, and a move sets the collation anyway
	return s.confirm(exchange, ok, &account{login, exchange.Credential()}, dialect)
}
