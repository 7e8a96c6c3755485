package protocol

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/go-mysql-org/go-mysql/mysql"
)

// Supported are the capabilities under which this package can follow a session.
const Supported = (mysql.CLIENT_DEPRECATE_EOF<<1 - 1) | Compression

// SupportedExtended are the supported capabilities of MariaDB's own: bulk operations and extended type information.
const SupportedExtended uint32 = 1<<2 | 1<<3

// MaxLoginPacket limits the packets of a login. Connection attributes may take 64 kB.
const MaxLoginPacket = 128 << 10

const (
	protocolVersion = 10
	nonceSize       = 20
	sslRequestSize  = 32
)

var le = binary.LittleEndian

// Greeting is the first packet that a server sends.
type Greeting struct {
	Version                string
	ConnectionID           uint32
	Nonce                  []byte
	Capabilities, Extended uint32
	Collation              byte
	Status                 uint16
	Plugin                 string
}

// ParseGreeting decodes a greeting. If the server has sent an error instead, that is returned as an [*Error].
func ParseGreeting(packet []byte) (g Greeting, err error) {
	d := decoder{rest: packet}
	switch d.fixed(1) {
	case uint64(mysql.ERR_HEADER):
		return g, ParseError(packet)
	case protocolVersion:
	default:
		return g, ErrMalformed
	}
	g.Version, g.ConnectionID = d.terminated(), uint32(d.fixed(4))
	nonce := d.bytes(8)
	d.bytes(1)
	g.Capabilities, g.Collation, g.Status = uint32(d.fixed(2)), byte(d.fixed(1)), uint16(d.fixed(2))
	g.Capabilities |= uint32(d.fixed(2)) << 16
	d.bytes(7)
	g.Extended = uint32(d.fixed(4))
	g.Nonce = slices.Concat(nonce, d.bytes(nonceSize-8))
	d.bytes(1)
	g.Plugin = d.terminated()
	return g, d.err
}

// Packet encodes the greeting.
func (g Greeting) Packet() []byte {
	p := le.AppendUint32(appendTerminated([]byte{protocolVersion}, g.Version), g.ConnectionID)
	p = le.AppendUint16(append(append(p, g.Nonce[:8]...), 0), uint16(g.Capabilities))
	p = le.AppendUint16(le.AppendUint16(append(p, g.Collation), g.Status), uint16(g.Capabilities>>16))
	p = le.AppendUint32(append(p, nonceSize+1, 0, 0, 0, 0, 0, 0), g.Extended)
	return appendTerminated(append(append(p, g.Nonce[8:]...), 0), g.Plugin)
}

// Login is a client's answer to the greeting, or its COM_CHANGE_USER.
type Login struct {
	Capabilities, Extended uint32
	MaxPacket              uint32
	Collation              uint16
	User, Schema, Plugin   string
	// Response is the authentication plugin's first message.
	Response []byte
	// Attributes are the connection attributes, still encoded.
	Attributes []byte
}

// IsSSLRequest reports whether a client's first packet asks for TLS.
func IsSSLRequest(packet []byte) bool {
	return len(packet) == sslRequestSize && le.Uint32(packet)&mysql.CLIENT_SSL != 0
}

// ParseLogin decodes a client's answer to the greeting.
func ParseLogin(packet []byte) (l Login, err error) {
	d := decoder{rest: packet}
	l.Capabilities, l.MaxPacket, l.Collation = uint32(d.fixed(4)), uint32(d.fixed(4)), uint16(d.fixed(1))
	if l.Capabilities&mysql.CLIENT_PROTOCOL_41 == 0 {
		return l, ErrMalformed
	}
	d.bytes(19)
	l.Extended, l.User = uint32(d.fixed(4)), d.terminated()
	if l.Capabilities&mysql.CLIENT_PLUGIN_AUTH_LENENC_CLIENT_DATA != 0 {
		l.Response = bytes.Clone(d.counted())
	} else {
		l.Response = bytes.Clone(d.bytes(d.fixed(1)))
	}
	if l.Capabilities&mysql.CLIENT_CONNECT_WITH_DB != 0 {
		l.Schema = d.terminated()
	}
	l.decodePlugin(&d)
	return l, d.err
}

// ParseChangeUser decodes the COM_CHANGE_USER of a client that logged in with l.
func ParseChangeUser(packet []byte, l Login) (Login, error) {
	d := decoder{rest: packet}
	d.bytes(1)
	l.User = d.terminated()
	l.Response = bytes.Clone(d.bytes(d.fixed(1)))
	l.Schema = d.terminated()
	if d.more() {
		l.Collation = uint16(d.fixed(2))
	}
	l.decodePlugin(&d)
	return l, d.err
}

func (l *Login) decodePlugin(d *decoder) {
	l.Plugin = mysql.AUTH_NATIVE_PASSWORD
	if l.Capabilities&mysql.CLIENT_PLUGIN_AUTH != 0 && d.more() {
		l.Plugin = d.terminated()
	}
	if l.Capabilities&mysql.CLIENT_CONNECT_ATTRS != 0 && d.more() {
		l.Attributes = bytes.Clone(d.counted())
	}
}

// LoginCapabilities are the capabilities that [Login.Packet] and [Login.ChangeUserPacket] need.
const LoginCapabilities = mysql.CLIENT_PROTOCOL_41 | mysql.CLIENT_SECURE_CONNECTION | mysql.CLIENT_CONNECT_WITH_DB |
	mysql.CLIENT_PLUGIN_AUTH | mysql.CLIENT_PLUGIN_AUTH_LENENC_CLIENT_DATA | mysql.CLIENT_CONNECT_ATTRS

// SSLRequest encodes the packet that precedes the TLS handshake.
func (l Login) SSLRequest() []byte {
	p := append(le.AppendUint32(le.AppendUint32(nil, l.Capabilities), l.MaxPacket), byte(l.Collation))
	return le.AppendUint32(append(p, make([]byte, 19)...), l.Extended)
}

// Packet encodes the login as an answer to the greeting.
func (l Login) Packet() []byte {
	p := appendCounted(appendTerminated(l.SSLRequest(), l.User), l.Response)
	return appendCounted(appendTerminated(appendTerminated(p, l.Schema), l.Plugin), l.Attributes)
}

// ChangeUserPacket encodes the login as COM_CHANGE_USER.
func (l Login) ChangeUserPacket() []byte {
	p := appendCounted(appendTerminated([]byte{mysql.COM_CHANGE_USER}, l.User), l.Response)
	p = le.AppendUint16(appendTerminated(p, l.Schema), l.Collation)
	return appendCounted(appendTerminated(p, l.Plugin), l.Attributes)
}

// Attribute returns a connection attribute, or "".
func (l Login) Attribute(name string) string {
	for d := (decoder{rest: l.Attributes}); d.more(); {
		if key, value := d.counted(), d.counted(); string(key) == name {
			return string(value)
		}
	}
	return ""
}

// ParseAuthSwitch decodes a server's request for another authentication plugin.
func ParseAuthSwitch(packet []byte) (plugin string, nonce []byte) {
	d := decoder{rest: packet}
	d.bytes(1)
	plugin = d.terminated()
	return plugin, bytes.Clone(d.rest[:min(len(d.rest), nonceSize)])
}

// WithMessage returns an OK packet with another message. A malformed packet is returned as it is.
func WithMessage(ok, message []byte) []byte {
	d := decoder{rest: ok}
	d.bytes(1)
	d.number() // affected rows
	d.number() // insert ID
	d.bytes(4) // status and warnings
	head := ok[:len(ok)-len(d.rest)]
	if d.more() {
		d.counted()
	}
	if d.err != nil {
		return ok
	}
	return append(appendCounted(slices.Clip(head), message), d.rest...)
}
