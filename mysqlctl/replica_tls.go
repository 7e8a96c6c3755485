package mysqlctl

import (
	"bytes"
	"context"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"

	"ha/mysqlctl/conn"
	"ha/mysqlctl/flavor"
)

// Certificates are the TLS certificates of a running server. MySQL generates a separate CA for each
// server, so agents exchange these over a trusted channel before they connect.
type Certificates struct {
	Off   bool   `json:"off,omitempty"` // the server has no TLS
	Chain string `json:"chain"`         // the presented chain in PEM, leaf first
	CA    string `json:"ca,omitempty"`  // the content of ssl_ca
}

// Certificates logs in to the server to obtain its certificates.
func (s *Replica) Certificates(ctx context.Context) (Certificates, error) {
	var ca, dir string
	if err := s.conn.readOne(ctx, []any{&ca, &dir}, "SELECT COALESCE(@@ssl_ca, ''), @@datadir"); err != nil {
		return Certificates{}, err
	}
	var c Certificates
	cfg := conn.NewConfig("unix", s.cfg.Socket, s.cfg.Account.User, s.cfg.Account.Password)
	cfg.TLS = &tls.Config{InsecureSkipVerify: true,
		VerifyPeerCertificate: func(raw [][]byte, _ [][]*x509.Certificate) error {
			c.Chain = encodePEM(raw...)
			return nil
		}}
	connector, err := mysql.NewConnector(cfg)
	if err != nil {
		return c, err
	}
	switch session, err := connector.Connect(ctx); {
	case errors.Is(err, mysql.ErrNoTLS):
		return Certificates{Off: true}, nil
	case err != nil && c.Chain == "":
		return c, conn.OrDeadline(ctx, err)
	case err == nil:
		_ = session.Close()
	}
	if ca != "" {
		text, err := os.ReadFile(absIn(dir, ca))
		if err != nil {
			return c, fmt.Errorf("ssl_ca: %w", err)
		}
		c.CA = string(text)
	}
	return c, nil
}

func encodePEM(certificates ...[]byte) string {
	var b strings.Builder
	for _, der := range certificates {
		_ = pem.Encode(&b, &pem.Block{Type: "CERTIFICATE", Bytes: der}) // writing to a Builder cannot fail
	}
	return b.String()
}

func decodePEM(text string) []*x509.Certificate {
	var out []*x509.Certificate
	for rest := []byte(text); ; {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			return out
		}
		if c, err := x509.ParseCertificate(block.Bytes); err == nil && block.Type == "CERTIFICATE" {
			out = append(out, c)
		}
	}
}

// Trust holds the TLS settings with which a replica or a clone verifies its source's certificate.
type Trust = flavor.Trust

// minRSA is the smallest RSA key size, in bits, that OpenSSL accepts by default on Debian and other distributions.
const minRSA = 2048

// Trust returns the TLS settings with which MySQL can verify a source at host that presents these certificates.
// It returns an error if MySQL would, or might, reject the certificates.
func (c Certificates) Trust(host string, now time.Time) (Trust, error) {
	chain := decodePEM(c.Chain)
	if len(chain) == 0 {
		return Trust{}, errors.New("the source presents no certificate")
	}
	roots, between := x509.NewCertPool(), x509.NewCertPool()
	for _, ca := range append(decodePEM(c.CA), chain...) {
		if bytes.Equal(ca.RawIssuer, ca.RawSubject) {
			roots.AddCert(ca)
		} else {
			between.AddCert(ca)
		}
	}
	paths, err := chain[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: between, CurrentTime: now})
	if err != nil {
		return Trust{}, err
	}
	var signers [][]byte
	const handshakeUsage = x509.KeyUsageDigitalSignature | x509.KeyUsageKeyEncipherment | x509.KeyUsageKeyAgreement
	if use := chain[0].KeyUsage; use != 0 && use&handshakeUsage == 0 {
		return Trust{}, errors.New("the source's certificate is not valid for a TLS server, according to its Key Usage extension")
	}
	for i, at := range paths[0] {
		if key, ok := at.PublicKey.(*rsa.PublicKey); ok && key.N.BitLen() < minRSA {
			return Trust{}, fmt.Errorf("the RSA key of the certificate %s has %d bits, but at least %d are required", at.Subject, key.N.BitLen(), minRSA)
		}
		if i > 0 || len(paths[0]) == 1 {
			signers = append(signers, at.Raw)
		}
	}
	return Trust{CA: encodePEM(signers...), Named: chain[0].VerifyHostname(host) == nil}, nil
}

// Names reports whether the server's certificate contains host, which is a name or an IP address.
func (c Certificates) Names(host string) bool {
	chain := decodePEM(c.Chain)
	return len(chain) > 0 && chain[0].VerifyHostname(host) == nil
}

// SelfSigned reports whether the server's certificate is its own CA, so that the CA alone identifies the server.
func (c Certificates) SelfSigned() bool {
	chain := decodePEM(c.Chain)
	return len(chain) > 0 && bytes.Equal(chain[0].RawIssuer, chain[0].RawSubject)
}

// VerifySource checks that the server at the address of src has a certificate that trust accepts for name. The server
// need not accept the account.
func VerifySource(ctx context.Context, dial DialFunc, src Source, trust Trust, name string) error {
	verify, err := TLSConfig(Trust{CA: trust.CA, Named: true}, name)
	if err != nil {
		return err
	}
	verified := false
	verify.VerifyConnection = func(c tls.ConnectionState) error { verified = len(c.VerifiedChains) > 0; return nil }
	err = LogIn(ctx, dial, src, verify)
	if err == nil || verified && errors.As(err, new(*mysql.MySQLError)) { // an answer over TLS proves that the server has the key
		return nil
	}
	return fmt.Errorf("cannot verify that the server at %s is %s: %w", src.Host, name, err)
}

// DialFunc opens a TCP connection to host:port.
type DialFunc = func(ctx context.Context, addr string) (net.Conn, error)

// LogIn logs in to src and out again. Unlike a bare connection, that does not count towards max_connect_errors.
func LogIn(ctx context.Context, dial DialFunc, src Source, verify *tls.Config) error {
	cfg := conn.NewConfig("tcp", net.JoinHostPort(src.Host, strconv.Itoa(src.Port)), src.User, src.Password)
	cfg.TLS = verify
	cfg.DialFunc = func(ctx context.Context, _, addr string) (net.Conn, error) { return dial(ctx, addr) }
	connector, err := mysql.NewConnector(cfg)
	if err != nil {
		return err
	}
	session, err := connector.Connect(ctx)
	if err == nil {
		_ = session.Close()
	}
	return err
}

// TLSConfig returns a TLS configuration that verifies a server as MySQL does: it checks the host name only if trust.Named is set.
func TLSConfig(trust Trust, host string) (*tls.Config, error) {
	switch {
	case trust.Plain:
		return nil, nil // no TLS
	case trust.CA == "":
		return &tls.Config{InsecureSkipVerify: true}, nil
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(trust.CA)) {
		return nil, errors.New("the source's certificates cannot be read")
	}
	if trust.Named {
		return &tls.Config{RootCAs: roots, ServerName: host}, nil
	}
	return &tls.Config{InsecureSkipVerify: true, VerifyConnection: func(c tls.ConnectionState) error {
		intermediates := x509.NewCertPool()
		for _, ca := range c.PeerCertificates[1:] {
			intermediates.AddCert(ca)
		}
		_, err := c.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: intermediates})
		return err
	}}, nil
}

// caPrefix is the name prefix of the files in the data directory that hold the CA certificates of sources.
const caPrefix = "ha.ca-"

// caFile returns the name of the file that holds the source's CA certificates, or "" if there are none.
func caFile(t Trust) string {
	if t.CA == "" {
		return ""
	}
	return caPrefix + t.Source + ".pem"
}

// SaveTrust writes the source's CA file. A receiver rereads it at each connection, so new certificates
// need no change to the channel.
func (s *Replica) SaveTrust(t Trust) error {
	if t.CA == "" {
		return nil
	}
	path := filepath.Join(s.cfg.DataDir, caFile(t))
	if have, err := os.ReadFile(path); err == nil && string(have) == t.CA {
		return nil
	}
	f, err := os.CreateTemp(s.cfg.DataDir, "."+caPrefix) // use a random name, because mysqld's user could put a symbolic link at a predictable one
	if err != nil {
		return fmt.Errorf("write the source's CA: %w", err)
	}
	_, err = f.WriteString(t.CA)
	if err = errors.Join(err, f.Chmod(0o644), f.Close()); err == nil { // a CA certificate is not secret, and mysqld's user must be able to read it
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("write the source's CA: %w", err), os.Remove(f.Name()))
	}
	return nil
}

// SavedTrust returns the CA that SaveTrust last wrote for a source. CA is empty if there is none.
func (s *Replica) SavedTrust(source string) Trust {
	t := Trust{Source: source, CA: "?"}
	text, _ := os.ReadFile(filepath.Join(s.cfg.DataDir, caFile(t)))
	t.CA = string(text)
	return t
}

// channelTLS converts t to the TLS settings of a replication channel.
func channelTLS(t Trust) flavor.TLS {
	return flavor.TLS{Enabled: !t.Plain, CAFile: caFile(t), VerifyName: t.Named}
}

// Channel is the connection and TLS state of a replication channel.
type Channel struct {
	Host       string
	Port       int
	Connecting bool // the receiver is trying to connect
	Verifies   bool
	Error      ReplicaError // why the receiver cannot connect
	tls        flavor.TLS
}

// VerificationFailed reports whether TLS verification of the source failed.
func (c Channel) VerificationFailed() bool {
	return c.Connecting && c.Verifies && c.Error.Class() == flavor.TLSFailed
}

// Matches reports whether the channel's TLS settings match t.
func (c Channel) Matches(t Trust) bool {
	return c.tls == channelTLS(t)
}

// Channel reads the channel's state. Host is empty if there is no channel.
func (s *Replica) Channel(ctx context.Context) (Channel, error) {
	c, err := s.conn.flavor().Channel(ctx, s.conn.read)
	return Channel{Host: c.Host, Port: c.Port, Connecting: c.Connecting, Verifies: c.TLS.Enabled && c.TLS.CAFile != "", Error: c.Error, tls: c.TLS}, err
}

// verifies reports whether the channel's TLS settings match t. Any settings match a nil t.
func (s *Replica) verifies(ctx context.Context, t *Trust) (bool, error) {
	if t == nil {
		return true, nil
	}
	c, err := s.Channel(ctx)
	return err == nil && c.Matches(*t), errors.Join(err, s.SaveTrust(*t))
}

// SetDonorCA sets the CA that verifies the donor of the next clone. If t has no CA, a clone_ssl_ca set
// by the user is kept.
func (s *Replica) SetDonorCA(ctx context.Context, t Trust) error {
	fl, err := s.conn.runningFlavor()
	if err != nil {
		return err
	}
	variable := fl.Name(flavor.CloneDonorCA)
	if t.CA != "" {
		return errors.Join(s.SaveTrust(t), s.conn.exec(ctx, "SET GLOBAL "+variable+" = "+flavor.Quote(filepath.Join(s.cfg.DataDir, caFile(t)))))
	}
	var now string
	if err := s.conn.readOne(ctx, []any{&now}, "SELECT COALESCE(@@"+variable+", '')"); err != nil || !strings.Contains(now, caPrefix) {
		return err
	}
	return s.conn.exec(ctx, "SET GLOBAL "+variable+" = DEFAULT")
}
