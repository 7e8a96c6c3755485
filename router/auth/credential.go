// This file repeats a session's login without its client.

package auth

import (
	"errors"

	"ha/router/protocol"
)

// ErrNotRepeatable means that the router does not know what the server asks for at a login.
var ErrNotRepeatable = errors.New("the router cannot repeat this login")

// Credential is what is known about a session's password. It is immutable.
type Credential struct {
	vault  *Vault
	user   string
	proof  proof
	secret *secret // nil if it was unknown at the login
}

// NoPassword returns the credential of an account without a password.
func NoPassword() *Credential { return &Credential{secret: newSecret(nil)} }

// find returns the secret, which another client may have supplied since the login.
func (c *Credential) find() *secret {
	if c.secret != nil {
		return c.secret
	}
	return c.vault.find(c.user, c.proof)
}

// Repeatable reports whether the router can log in without the client.
func (c *Credential) Repeatable() bool { return c.find() != nil }

// LogIn answers a server's greeting without the client, and returns the server's OK packet.
func (c *Credential) LogIn(server *protocol.Conn, login protocol.Login, nonce []byte) ([]byte, error) {
	e := Exchange{credential: *c}
	if e.credential.secret = c.find(); e.credential.secret == nil {
		return nil, ErrNotRepeatable
	}
	if login.Plugin = cachingSHA2; c.proof.plugin == native {
		login.Plugin = native
	}
	login.Response = e.credential.secret.scramble(login.Plugin, nonce)
	server.WritePacket(login.Packet())
	return e.run(server, login.Plugin, nonce)
}
