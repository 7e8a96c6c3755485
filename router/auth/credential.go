// This file repeats a session's login without its client.

package auth

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/router/protocol"
)

// ErrNotRepeatable means that the router does not know what the server asks for at a login.
var ErrNotRepeatable = errors.New("the router cannot repeat this login")

// provenFor is how long a successful login of the router lets others with that password run in parallel.
const provenFor = 100 * time.Millisecond

// Credential is what is known about a session's password. It is safe for concurrent use.
type Credential struct {
	vault  *Vault
	user   string
	proof  proof
	secret *secret // nil if it was unknown at the login
	// clientNonce is the last challenge that the client got in a greeting or for mysql_native_password.
	clientNonce []byte
	// unchecked is true until a server has accepted the client's login.
	unchecked atomic.Bool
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

// Try calls connect, which opens a connection and uses [Credential.LogIn], unless the password is known to be wrong. It
// then returns a [*protocol.Error] as the server would. While the password is in doubt, a user's logins to a server take
// turns, and ctx limits the wait.
func (c *Credential) Try(ctx context.Context, on Server, connect func() error) error {
	s, v := c.find(), c.vault
	if s == nil {
		return ErrNotRepeatable
	}
	if !c.unchecked.Load() { // otherwise this is the client's own attempt, whose first server has failed
		done, err := v.admit(ctx, c.user, s, on)
		if err != nil {
			return err
		}
		defer done()
	}
	began := time.Now()
	if err := connect(); err != nil {
		v.noteFailure(c.user, s, on, err)
		return err
	}
	if c.unchecked.Swap(false) && v.store(c.user, s, on, began) {
		v.retire(c.user, s, on, nil)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if h := v.historyOf(c.user, s); h != nil {
		h.accept(on, began)
		h.at(on).repeated = time.Now()
	}
	return nil
}

// trial identifies the logins that count toward the same limit.
type trial struct{ user, server string }

// admit waits until the password has just worked on the server, or no other login of the user is trying one there.
func (v *Vault) admit(ctx context.Context, user string, s *secret, on Server) (done func(), err error) {
	key, recently := trial{user, on.Name}, time.Now().Add(-provenFor)
	v.mu.Lock()
	defer v.mu.Unlock()
	for ctx.Err() == nil {
		h, turn := v.historyOf(user, s), v.trying[key]
		switch {
		case h == nil || !h.usable(on):
			return nil, protocol.Errorf(mysql.ER_ACCESS_DENIED_ERROR,
				"this password of '%s' was refused or replaced, and trying it could lock the account: connect with the current one", user)
		case h.at(on).repeated.After(recently):
			return func() {}, nil
		case turn == nil:
			v.trying[key] = make(chan struct{})
			return func() { v.endTrial(key) }, nil
		}
		v.mu.Unlock()
		select {
		case <-turn:
		case <-ctx.Done():
		}
		v.mu.Lock()
	}
	return nil, fmt.Errorf("waiting to log in as '%s': %w", user, ctx.Err())
}

func (v *Vault) endTrial(key trial) {
	v.mu.Lock()
	defer v.mu.Unlock()
	close(v.trying[key])
	delete(v.trying, key)
}

// LogIn answers a server's greeting without the client, and returns the server's OK packet. For a real account, it must
// be called through [Credential.Try].
func (c *Credential) LogIn(server *protocol.Conn, login protocol.Login, nonce []byte) ([]byte, error) {
	e := Exchange{credential: &Credential{}}
	e.credential.secret = c.find()
	if e.credential.secret == nil {
		return nil, ErrNotRepeatable
	}
	login.Plugin = cachingSHA2
	if c.proof.plugin == native {
		login.Plugin = native
	}
	login.Response = e.credential.secret.scramble(login.Plugin, nonce)
	server.WritePacket(login.Packet())
	return e.run(server, login.Plugin, nonce)
}
