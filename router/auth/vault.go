// Package auth passes a client's login on to a server, and learns what it needs to repeat that login on another server.
// The server alone decides whether a login succeeds. Start at exchange.go.
package auth

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"slices"
	"sync"
	"time"
)

const (
	// secretsPerUser allows for a second password, and for a password that is being changed.
	secretsPerUser = 4
	// maxRefusals bounds the memory that clients can use without logging in.
	maxRefusals = 1024
	// askWait is how long a login waits for the outcome of asking another client of the same kind for its password.
	askWait = 250 * time.Millisecond
)

// Vault keeps the passwords that servers have accepted, in memory only. It is safe for concurrent use.
type Vault struct {
	key       *rsa.PrivateKey
	publicKey []byte // in PEM format
	log       *slog.Logger

	mu      sync.Mutex
	secrets map[string][]*secret // by user, newest first
	// refusals holds the clients that would not send their password over an unencrypted connection.
	refusals map[clientKind]bool
	asking   map[clientKind]chan struct{}
}

// clientKind groups clients that are probably configured alike.
type clientKind struct{ user, driver string }

// NewVault returns an empty vault.
func NewVault(log *slog.Logger) (*Vault, error) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return nil, err
	}
	der, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	if err != nil {
		return nil, err
	}
	return &Vault{
		key: key, publicKey: pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}), log: log,
		secrets: map[string][]*secret{}, refusals: map[clientKind]bool{}, asking: map[clientKind]chan struct{}{},
	}, nil
}

// find returns the secret from which a proof was computed, or nil.
func (v *Vault) find(user string, p proof) *secret {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, s := range v.secrets[user] {
		switch {
		case !s.produces(p):
		case p.plugin == native: // the client has not shown that it knows more than the digest
			return &secret{digest: s.digest}
		default:
			return s
		}
	}
	return nil
}

func (v *Vault) store(user string, s *secret) {
	v.mu.Lock()
	defer v.mu.Unlock()
	same := func(other *secret) bool { return other.digest == s.digest }
	if !s.hasPassword && slices.ContainsFunc(v.secrets[user], same) {
		return
	}
	others := slices.DeleteFunc(v.secrets[user], same)
	v.secrets[user] = slices.Insert(others[:min(len(others), secretsPerUser-1)], 0, s)
}

func (v *Vault) hasRefused(kind clientKind) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.refusals[kind]
}

func (v *Vault) setRefused(kind clientKind, refused bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !refused {
		delete(v.refusals, kind)
	} else if len(v.refusals) < maxRefusals {
		v.refusals[kind] = true
	}
}

// takeTurn waits briefly while another client of this kind is asked for its password. If a pool opens many connections at
// once and its driver refuses, only one of them fails.
func (v *Vault) takeTurn(kind clientKind) (done func()) {
	v.mu.Lock()
	turn, taken := v.asking[kind]
	if !taken {
		turn = make(chan struct{})
		v.asking[kind] = turn
	}
	v.mu.Unlock()
	if taken {
		select {
		case <-turn:
		case <-time.After(askWait):
		}
		return func() {}
	}
	return func() {
		v.mu.Lock()
		defer v.mu.Unlock()
		delete(v.asking, kind)
		close(turn)
	}
}
