package auth

import (
	"bytes"
	"crypto/rsa"
	"crypto/sha1"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"slices"

	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/router/protocol"
)

const passwordAdvice = "connect through the router's Unix socket or with TLS, or let the driver fetch the public key " +
	"(allowPublicKeyRetrieval, --get-server-public-key)"

// keyRequests holds the message with which each plugin asks for the other side's public key.
var keyRequests = map[string][]byte{sha256: {1}, cachingSHA2: {2}}

// canAsk reports whether the client waits to learn whether caching_sha2_password needs its password.
func (e *Exchange) canAsk() bool {
	return e.client != nil && !e.asked && e.credential.proof.plugin == cachingSHA2 && !e.credential.proof.empty()
}

// askIfWilling asks for a password that only the router needs, unless such a client is likely to refuse.
func (e *Exchange) askIfWilling() error {
	if !e.canAsk() {
		return nil
	}
	if clients := e.credential.vault.clients; !e.client.Secure() {
		defer clients.takeTurn(e.kind)()
		if !clients.mayAsk(e.kind, e.refusesByDefault) {
			return nil
		}
	}
	return e.ask()
}

// requirePassword gets a password that the server has asked for.
func (e *Exchange) requirePassword() error {
	switch {
	case e.credential.secret.supports(cachingSHA2):
		return nil
	case !e.canAsk():
		return ErrNotRepeatable
	}
	return e.ask()
}

func (e *Exchange) ask() error {
	response, err := e.relay([]byte{moreData, mysql.CACHE_SHA2_FULL_AUTH})
	if err == nil {
		err = e.receivePassword(response)
	}
	// A request for the key proves nothing: Connector/NET hangs up when the key arrives.
	_, sentSomething := errors.AsType[*protocol.Error](err)
	willing := sentSomething && bytes.Equal(response, keyRequests[cachingSHA2])
	if clients := e.credential.vault.clients; err != nil && !willing && !e.client.Secure() {
		clients.setWilling(e.kind, false)
		clients.log.Warn("a login failed because the client does not send its password without TLS",
			"user", e.kind.User, "driver", e.kind.Driver, "fix", passwordAdvice)
	}
	return err
}

// receivePassword reads the client's password, beginning with its first message.
func (e *Exchange) receivePassword(message []byte) (err error) {
	c := e.credential
	encrypted := !e.client.Secure() && !(proof{response: message}).empty()
	if bytes.Equal(message, keyRequests[c.proof.plugin]) {
		if message, err = e.relay(append([]byte{moreData}, c.vault.publicKey...)); err != nil {
			return err
		}
		encrypted = true
	}
	if encrypted {
		if message, err = rsa.DecryptOAEP(sha1.New(), nil, c.vault.key, message, nil); err != nil || len(c.proof.nonce) == 0 {
			return protocol.Errorf(mysql.ER_ACCESS_DENIED_ERROR, "the password was not encrypted with the router's public key: %s", passwordAdvice)
		}
		message = mysql.Xor(message, c.proof.nonce)
	}
	c.secret, e.asked = newSecret(bytes.TrimSuffix(message, []byte{0})), true
	return nil
}

// sendPassword buffers the password for the server. Without TLS, it encrypts it with the server's public key.
func sendPassword(server *protocol.Conn, password []byte, plugin string, nonce []byte) error {
	if server.Secure() || len(password) == 0 {
		server.WritePacket(append(slices.Clip(password), 0))
		return nil
	}
	if err := server.Send(keyRequests[plugin]); err != nil {
		return err
	}
	packet, err := server.ReadPacket(protocol.MaxLoginPacket)
	switch {
	case err != nil:
		return err
	case len(packet) == 0 || len(nonce) == 0:
		return protocol.ErrMalformed
	case packet[0] == mysql.ERR_HEADER:
		return protocol.ParseError(packet)
	}
	key, err := parsePublicKey(packet[1:])
	if err != nil {
		return err
	}
	encrypted, err := mysql.EncryptPassword(string(password), nonce, key)
	if err == nil {
		server.WritePacket(encrypted)
	}
	return err
}

func parsePublicKey(text []byte) (*rsa.PublicKey, error) {
	if block, _ := pem.Decode(text); block != nil {
		key, _ := x509.ParsePKIXPublicKey(block.Bytes)
		if key, ok := key.(*rsa.PublicKey); ok {
			return key, nil
		}
	}
	return nil, errors.New("the server sent no RSA public key")
}
