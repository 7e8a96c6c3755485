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

// passwordsPerUser allows for a second password, and for a password that is being changed.
const passwordsPerUser = 4

// Vault keeps the passwords that servers have accepted, in memory only. It is safe for concurrent use.
type Vault struct {
	key       *rsa.PrivateKey
	publicKey []byte // in PEM format
	clients   *clients

	mu        sync.Mutex
	passwords map[string][]*history // by user; the one that a client has used last comes first
	trying    map[trial]chan struct{}
}

// NewVault returns an empty vault.
func NewVault(log *slog.Logger) (*Vault, error) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return nil, err
	}
	return newVault(key, log)
}

func newVault(key *rsa.PrivateKey, log *slog.Logger) (*Vault, error) {
	der, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	if err != nil {
		return nil, err
	}
	return &Vault{
		key: key, publicKey: pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}), clients: newClients(log),
		passwords: map[string][]*history{}, trying: map[trial]chan struct{}{},
	}, nil
}

// find returns the secret from which a proof was computed, or nil.
func (v *Vault) find(user string, p proof) *secret {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, h := range v.passwords[user] {
		switch {
		case !h.secret.produces(p):
		case p.plugin == native: // the client has not shown that it knows more than the digest
			return &secret{digest: h.secret.digest}
		default:
			return h.secret
		}
	}
	return nil
}

// historyOf returns nil for a password that was never accepted, or has been forgotten. The caller holds mu.
func (v *Vault) historyOf(user string, s *secret) *history {
	for _, h := range v.passwords[user] {
		if h.secret.digest == s.digest {
			return h
		}
	}
	return nil
}

// store records that a server has accepted a client's login, which began at the given time. It reports whether the
// password is a new one for a known user.
func (v *Vault) store(user string, s *secret, on Server, began time.Time) (changed bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	h := v.historyOf(user, s)
	others := slices.DeleteFunc(v.passwords[user], func(other *history) bool { return other == h })
	if h == nil {
		h, changed = &history{secret: s, since: began, servers: map[string]*verdicts{}}, len(others) > 0
	} else if s.hasPassword {
		h.secret = s
	}
	h.accept(on, began)
	v.passwords[user] = slices.Insert(others[:min(len(others), passwordsPerUser-1)], 0, h)
	return changed
}

// retire stops the use of the passwords that a new one has replaced, as far as the account's definition tells.
func (v *Vault) retire(user string, newer *secret, on Server, account definition) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for i, h := range v.passwords[user] {
		mayLag := !on.Primary && !h.cluster.accepted.IsZero()
		if h.secret.digest != newer.digest && !mayLag && !account.worthTrying(h.secret, i) {
			h.cluster.refused = time.Now()
		}
	}
}

// noteFailure records the error of a login, if it says that the password is wrong.
func (v *Vault) noteFailure(user string, s *secret, on Server, err error) {
	if s == nil || !wrongPassword(err) {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if h := v.historyOf(user, s); h != nil {
		h.refuse(on, v.passwords[user])
	}
}
