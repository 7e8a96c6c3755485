// This file lets MariaDB's clients verify the router's certificate with their password.

package auth

import (
	sha2 "crypto/sha256"
	"fmt"
	"slices"

	"ha/router/protocol"
)

// Sign returns the OK packet of a login with a signature for the router's certificate, in place of the server's for its
// own. From 11.4, MariaDB's clients accept a self-signed certificate only from a peer that knows their password's hash.
// The packet is unchanged if that hash is unknown.
func (e *Exchange) Sign(ok, certificate []byte) []byte {
	c, hash := e.credential, e.publicKey
	if c.proof.plugin == native && c.secret != nil && !c.proof.empty() {
		hash = c.secret.nativeHash()
	}
	if hash == nil {
		return ok
	}
	fingerprint := sha2.Sum256(certificate)
	return protocol.WithMessage(ok, fmt.Appendf(nil, "\x01%X", sha2.Sum256(slices.Concat(hash, c.clientNonce, fingerprint[:]))))
}
