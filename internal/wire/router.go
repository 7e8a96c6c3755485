package wire

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"math/big"
	"net"
	"slices"
	"strings"

	"ha/internal/hostnames"
)

// Routers and agents recognize each other by two key pairs that are derived from the cluster secret, one for each
// side. The cluster CA signs neither, so a router fails the handshake of every other protocol.

// ErrWrongCredential means that a router's credential was not derived from a secret that the agent accepts.
var ErrWrongCredential = errors.New("the router's credential does not match the cluster's secret")

const credentialPrefix = "ha-router-1."

// RouterCredential returns the text of a router's credential: its private key, and the agents' public key.
func (k Keys) RouterCredential() string {
	return credentialPrefix + base64.RawURLEncoding.EncodeToString(slices.Concat(k.router.Seed(), []byte(publicKey(k.routerAgent))))
}

// Credential lets a router connect to agents.
type Credential struct{ keys pinnedKeys }

// ParseCredential parses the result of [Keys.RouterCredential]. Its error does not quote the text.
func ParseCredential(text string) (Credential, error) {
	encoded, ok := strings.CutPrefix(strings.TrimSpace(text), credentialPrefix)
	if !ok {
		return Credential{}, errors.New("not a router credential")
	}
	b, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil || len(b) != ed25519.SeedSize+ed25519.PublicKeySize {
		return Credential{}, errors.New("the router credential is incomplete or damaged")
	}
	keys, err := pin(ed25519.NewKeyFromSeed(b[:ed25519.SeedSize]), b[ed25519.SeedSize:])
	return Credential{keys}, err
}

// Dial connects to the agent at addr (host:port) with [ProtoRouter]. ctx applies only to connecting.
func (c Credential) Dial(ctx context.Context, names *hostnames.Book, addr string) (net.Conn, error) {
	raw, err := names.Dial(ctx, addr, hostNetwork{}.Dial)
	if err != nil {
		return nil, err
	}
	cfg := c.keys.config()
	cfg.ServerName = keyName(c.keys.peer)
	conn := tls.Client(raw, cfg)
	if err := conn.HandshakeContext(ctx); err != nil {
		raw.Close()
		if strings.Contains(err.Error(), "no application protocol") { // crypto/tls does not export its alert type
			err = errors.New("the agent runs a release that does not support routers")
		} else if errors.As(err, new(tls.RecordHeaderError)) {
			err = errors.New("this is not an agent's port: give --agent the port of `ha agent` (8801 by default), not that of mysqld")
		}
		return nil, fmt.Errorf("dial %s: %w", addr, err)
	}
	return conn, nil
}

// pinnedKeys is one side's certificate, and the only key that it accepts from the other side.
type pinnedKeys struct {
	name string // see keyName
	own  tls.Certificate
	peer ed25519.PublicKey
}

func pin(own ed25519.PrivateKey, peer ed25519.PublicKey) (pinnedKeys, error) {
	tmpl := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: validFrom, NotAfter: validTo}
	der, err := x509.CreateCertificate(rand.Reader, tmpl, tmpl, own.Public(), own)
	if err != nil {
		return pinnedKeys{}, fmt.Errorf("router certificate: %w", err)
	}
	return pinnedKeys{keyName(publicKey(own)), tls.Certificate{Certificate: [][]byte{der}, PrivateKey: own}, peer}, nil
}

func publicKey(k ed25519.PrivateKey) ed25519.PublicKey { return k.Public().(ed25519.PublicKey) }

// keyName returns the TLS server name with which a router selects an agent's key. There are two during a rotation.
func keyName(k ed25519.PublicKey) string { return "ha-" + hex.EncodeToString(k[:8]) }

func (p pinnedKeys) accepts(cs tls.ConnectionState) bool {
	return cs.NegotiatedProtocol == ProtoRouter && len(cs.PeerCertificates) > 0 && p.peer.Equal(cs.PeerCertificates[0].PublicKey)
}

func (p pinnedKeys) config() *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{p.own},
		NextProtos:             []string{ProtoRouter},
		SessionTicketsDisabled: true,
		ClientAuth:             tls.RequireAnyClientCert,
		InsecureSkipVerify:     true,
		VerifyConnection: func(cs tls.ConnectionState) error {
			if !p.accepts(cs) {
				return ErrWrongCredential
			}
			return nil
		},
	}
}

// routerPins returns an agent's side of the router keys, for each secret that it accepts.
func (k Keys) routerPins() (out []pinnedKeys, err error) {
	for at := &k; at != nil; at = at.secondary {
		p, err := pin(at.routerAgent, publicKey(at.router))
		if err != nil {
			return nil, err
		}
		out = append(out, p)
	}
	return out, nil
}

// routerPin returns the keys that a router asks for, or else those of the current secret.
func (i *Identity) routerPin(name string) pinnedKeys {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.routers[max(slices.IndexFunc(i.routers, func(p pinnedKeys) bool { return p.name == name }), 0)]
}

// routerTLS returns the TLS configuration for a client that offers [ProtoRouter], and nil for any other.
func (i *Identity) routerTLS(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	if !slices.Contains(hello.SupportedProtos, ProtoRouter) {
		return nil, nil // keeps the listener's configuration
	}
	return i.routerPin(hello.ServerName).config(), nil
}
