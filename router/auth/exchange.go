package auth

import (
	"bytes"
	"fmt"
	"time"

	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/router/protocol"
)

// moreData begins a message of the server's authentication plugin.
const moreData = 0x01

// Exchange is one login of a client.
type Exchange struct {
	credential *Credential
	client     *protocol.Conn // nil if the router logs in by itself
	kind       clientKind
	// asked is true once the client has sent its password. It then expects only the result.
	asked bool
	// refusesByDefault is true if the driver needs an option to send its password without TLS.
	refusesByDefault bool
	// publicKey is the account's, if it has logged in with ed25519 or parsec.
	publicKey []byte
}

// Begin starts the login of a client that has answered a greeting with the given nonce.
func (v *Vault) Begin(client *protocol.Conn, login protocol.Login, nonce []byte) *Exchange {
	e := &Exchange{credential: &Credential{vault: v, user: login.User, clientNonce: nonce}, client: client, refusesByDefault: refusesByDefault(login)}
	e.credential.unchecked.Store(true)
	e.kind = clientKind{fmt.Sprintf("%.128s", login.User), fmt.Sprintf("%.64s", login.Attribute("_client_name"))}
	e.setProof(proof{login.Plugin, nonce, login.Response})
	return e
}

func (e *Exchange) setProof(p proof) {
	c := e.credential
	c.proof, c.secret = p, c.vault.find(c.user, p)
}

// Credential returns what is known about the client's password, once the server has answered or failed.
func (e *Exchange) Credential() *Credential {
	c := e.credential
	hasNoPassword := c.proof.empty() && (c.proof.plugin == native || c.proof.plugin == cachingSHA2)
	if c.secret == nil && hasNoPassword { // the server may have failed before it saw the login
		c.secret = newSecret(nil)
	}
	return c
}

// LogIn passes the login on to the server that chose the nonce. It returns the server's OK packet for [Exchange.Confirm].
// A [*protocol.Error] is for the client.
func (e *Exchange) LogIn(server *protocol.Conn, on Server, login protocol.Login) ([]byte, error) {
	server.WritePacket(login.Packet())
	return e.runAndLearn(server, on)
}

// ChangeUser is like LogIn, for COM_CHANGE_USER. The client's response may be for the nonce of an earlier server, so the
// router names a plugin that does not exist, which makes the server send a new challenge.
func (e *Exchange) ChangeUser(server *protocol.Conn, on Server, login protocol.Login, previous *Credential) ([]byte, error) {
	e.credential.clientNonce = previous.clientNonce
	// MariaDB's C library ignores a new challenge of mysql_native_password, so the router answers that one if it can.
	e.setProof(proof{native, previous.clientNonce, login.Response})
	if e.credential.secret == nil {
		e.setProof(proof{})
	}
	login.Plugin, login.Response = "ha_router", nil
	server.WriteCommand(login.ChangeUserPacket())
	return e.runAndLearn(server, on)
}

// Confirm tells the client that it is logged in.
func (e *Exchange) Confirm(ok []byte) error {
	if e.canAsk() {
		e.client.WritePacket([]byte{moreData, mysql.CACHE_SHA2_FAST_AUTH})
	}
	return e.client.SendOK(ok)
}

func (e *Exchange) runAndLearn(server *protocol.Conn, on Server) ([]byte, error) {
	c, began := e.credential, time.Now()
	ok, err := e.run(server, c.proof.plugin, c.proof.nonce)
	if err != nil {
		c.vault.noteFailure(c.user, c.secret, on, err)
		return nil, err
	}
	c.unchecked.Store(false)
	if err := e.learn(server); err != nil {
		return nil, err
	}
	if e.asked && !e.client.Secure() {
		c.vault.clients.setWilling(e.kind, true)
	}
	if c.secret != nil && c.vault.store(c.user, c.secret, on, began) {
		c.vault.retire(c.user, c.secret, on, readDefinition(server))
	}
	return ok, nil
}

// learn finds out what it can about a password that the server has accepted.
func (e *Exchange) learn(server *protocol.Conn) error {
	switch c := e.credential; {
	case c.secret != nil:
	case c.proof.plugin == ed25519 || c.proof.plugin == parsec:
		e.publicKey = readDefinition(server).publicKey(c.proof.plugin)
	case c.proof.plugin != native && c.proof.plugin != cachingSHA2:
	case c.proof.empty():
		c.secret = newSecret(nil)
	case c.proof.plugin == native:
		c.secret = readDefinition(server).recoverDigest(c.proof)
	default:
		if err := e.askIfWilling(); err != nil {
			return err
		}
		if c.secret != nil && !c.secret.produces(c.proof) { // the server has checked only the proof
			c.secret = nil
		}
	}
	return nil
}

// run answers the server until it accepts or refuses the login. It involves the client only if the secret is unknown.
func (e *Exchange) run(server *protocol.Conn, plugin string, nonce []byte) ([]byte, error) {
	for {
		if err := server.Flush(); err != nil {
			return nil, err
		}
		packet, err := server.ReadPacket(protocol.MaxLoginPacket)
		switch {
		case err != nil:
		case len(packet) == 0:
			err = protocol.ErrMalformed
		case packet[0] == mysql.OK_HEADER:
			return bytes.Clone(packet), nil
		case packet[0] == mysql.ERR_HEADER:
			err = protocol.ParseError(packet)
		case packet[0] == mysql.EOF_HEADER:
			plugin, nonce = protocol.ParseAuthSwitch(packet)
			err = e.switchPlugin(server, packet, plugin, nonce)
		case plugin != cachingSHA2:
			var response []byte
			if response, err = e.relay(packet); err == nil {
				server.WritePacket(response)
			}
		case bytes.Equal(packet, []byte{moreData, mysql.CACHE_SHA2_FULL_AUTH}):
			if err = e.requirePassword(); err == nil {
				err = sendPassword(server, e.credential.secret.password, plugin, nonce)
			}
		}
		if err != nil {
			return nil, err
		}
	}
}

func (e *Exchange) switchPlugin(server *protocol.Conn, request []byte, plugin string, nonce []byte) error {
	c := e.credential
	if plugin == native && c.secret == nil { // after the switch, the client would never send its password
		if err := e.askIfWilling(); err != nil {
			return err
		}
	}
	if !c.secret.supports(plugin) {
		response, err := e.relay(request)
		if err != nil {
			return err
		}
		if plugin == native {
			c.clientNonce = nonce
		}
		e.setProof(proof{plugin, nonce, response})
		if plugin != sha256 {
			server.WritePacket(response)
			return nil
		}
		if err := e.receivePassword(response); err != nil {
			return err
		}
	}
	if plugin == sha256 {
		return sendPassword(server, c.secret.password, plugin, nonce)
	}
	server.WritePacket(c.secret.scramble(plugin, nonce))
	return nil
}

// relay sends a packet to the client and returns its answer.
func (e *Exchange) relay(packet []byte) ([]byte, error) {
	if e.client == nil || e.asked {
		return nil, ErrNotRepeatable
	}
	if err := e.client.Send(packet); err != nil {
		return nil, err
	}
	response, err := e.client.ReadPacket(protocol.MaxLoginPacket)
	return bytes.Clone(response), err
}
