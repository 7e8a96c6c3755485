// This file computes and recognizes the responses of the password plugins.

package auth

import (
	"crypto/sha1"
	"crypto/subtle"
	"slices"

	"github.com/go-mysql-org/go-mysql/mysql"
)

// The authentication plugins whose logins can be repeated.
const (
	native      = mysql.AUTH_NATIVE_PASSWORD
	cachingSHA2 = mysql.AUTH_CACHING_SHA2_PASSWORD
	sha256      = mysql.AUTH_SHA256_PASSWORD
)

// MariaDB's plugins that store a public key, as clients name them.
const (
	ed25519 = "client_ed25519"
	parsec  = "parsec"
)

// proof is a client's answer to a server's challenge.
type proof struct {
	plugin          string
	nonce, response []byte
}

// empty reports whether the client has sent no password. Some clients send a single zero byte.
func (p proof) empty() bool { return len(p.response) == 0 || string(p.response) == "\x00" }

// secret is a password, or only its SHA-1 digest, which is enough for mysql_native_password. It is immutable.
type secret struct {
	digest      [sha1.Size]byte
	password    []byte
	hasPassword bool
}

func newSecret(password []byte) *secret {
	return &secret{digest: sha1.Sum(password), password: slices.Clone(password), hasPassword: true}
}

func (s *secret) supports(plugin string) bool {
	return s != nil && (plugin == native || s.hasPassword && (plugin == cachingSHA2 || plugin == sha256))
}

// scramble answers a challenge of mysql_native_password or caching_sha2_password.
func (s *secret) scramble(plugin string, nonce []byte) []byte {
	switch {
	case s.hasPassword && len(s.password) == 0:
		return nil
	case plugin == native:
		return nativeXOR(s.digest[:], nonce, s.nativeHash())
	default:
		return mysql.CalcCachingSha2Password(nonce, s.password)
	}
}

func (s *secret) produces(p proof) bool {
	return !p.empty() && s.supports(p.plugin) && subtle.ConstantTimeCompare(s.scramble(p.plugin, p.nonce), p.response) == 1
}

// nativeXOR turns a password's digest into the response of mysql_native_password, and the response back into the digest.
func nativeXOR(value, nonce, storedHash []byte) []byte {
	mask := sha1.Sum(slices.Concat(nonce, storedHash))
	return mysql.Xor(value, mask[:])
}

// nativeHash returns what a server stores for mysql_native_password.
func (s *secret) nativeHash() []byte {
	hash := sha1.Sum(s.digest[:])
	return hash[:]
}
