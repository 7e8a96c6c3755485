// Package wire implements an agent's single port: TLS 1.3 over TCP, with ALPN selecting the protocol, and UDP on the
// same number. All credentials derive from the cluster secret: its holders are trusted, routers get a protocol of their
// own, and everyone else fails the handshake. It also dials other agents, resolves their names, and derives the
// routers' credential.
//
// Start at server.go and dial.go. The messages are in package api. TLS for replication is in agent/certs, and MySQL's
// protocol in router/protocol.
package wire

import (
	"cmp"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
)

// noSecret is used in place of an empty cluster secret. It is public, so anyone who can reach the port
// can access such a cluster. The caller must therefore allow only loopback addresses.
const noSecret = "ha: a cluster without a secret is for loopback addresses only"

// Keys holds the keys derived from the cluster secret. A key reveals neither the secret nor another key.
type Keys struct {
	gossip              []byte
	ca                  ed25519.PrivateKey
	router, routerAgent ed25519.PrivateKey // of the two ends of a router's connection
	secondary           *Keys              // keys of the secondary secret, during a rotation
}

// DeriveKeys derives the keys by HKDF-SHA256; the same secret gives the same keys on every host. An
// empty secret gives well-known keys, good for loopback addresses only; the caller must enforce that.
//
// Anyone who connects sees a certificate signed with a derived key and can test guesses offline.
// HKDF does not slow that down, so secrets should come from [NewSecret].
//
// During a rotation, secret holds two values (see [Secrets]). This host authenticates with the first and accepts both.
func DeriveKeys(secret string) Keys {
	s := ReadSecrets(secret)
	k := deriveKeys(s.Uses)
	if other := s.Next + s.Last; other != "" {
		also := deriveKeys(other)
		k.secondary = &also
	}
	return k
}

func deriveKeys(secret string) Keys {
	secret = cmp.Or(secret, noSecret)
	return Keys{
		gossip:      derive(secret, "ha gossip 1", 32),
		ca:          ed25519.NewKeyFromSeed(derive(secret, "ha cluster CA 1", ed25519.SeedSize)),
		router:      ed25519.NewKeyFromSeed(derive(secret, "ha router 1", ed25519.SeedSize)),
		routerAgent: ed25519.NewKeyFromSeed(derive(secret, "ha agent for routers 1", ed25519.SeedSize)),
	}
}

func derive(secret, purpose string, n int) []byte {
	key, err := hkdf.Key(sha256.New, []byte(secret), nil, purpose, n)
	if err != nil { // happens only for an invalid key length, or for a secret that is too short for FIPS mode
		panic("derive " + purpose + ": " + err.Error())
	}
	return key
}

// GossipKey returns the 32-byte gossip key (AES-256), followed during a rotation by the secondary key.
func (k Keys) GossipKey() []byte {
	key := append([]byte(nil), k.gossip...)
	if k.secondary != nil {
		key = append(key, k.secondary.gossip...)
	}
	return key
}

// NewSecret returns a fresh cluster secret: 32 random bytes as 43 printable characters without
// spaces, quotes or shell metacharacters.
func NewSecret() string {
	b := make([]byte, 32)
	rand.Read(b) // never returns an error: crypto/rand crashes the process instead
	return base64.RawURLEncoding.EncodeToString(b)
}

// SettingsKeys returns an AES-256 key for each valid secret. They encrypt the credentials in the replicated state.
func (s Secrets) SettingsKeys() [][]byte {
	const purpose = "ha settings 1"
	keys := [][]byte{derive(cmp.Or(s.Uses, noSecret), purpose, 32)}
	if other := s.Next + s.Last; other != "" {
		keys = append(keys, derive(other, purpose, 32))
	}
	return keys
}
