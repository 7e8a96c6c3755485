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
	"io"
	"log"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"

	"ha/mysqlctl/conn"
	"ha/mysqlctl/flavor"
)

// Certificates are what a running server proves with who it is. It tells others, by a way
// that they trust, before they connect: MySQL makes each server a CA of its own.
type Certificates struct {
	Off   bool   `json:"off,omitempty"` // it has no TLS
	Chain string `json:"chain"`         // what it shows, in PEM, its own first
	CA    string `json:"ca,omitempty"`  // its ssl_ca
}

// Certificates asks the server for them, by a login.
func (s *replicaRole) Certificates(ctx context.Context) (Certificates, error) {
	var ca, dir string
	if err := s.conn.readOne(ctx, []any{&ca, &dir}, "SELECT COALESCE(@@ssl_ca, ''), @@datadir"); err != nil {
		return Certificates{}, err
	}
	var c Certificates
	cfg := mysql.NewConfig()
	cfg.Net, cfg.Addr, cfg.User, cfg.Passwd = "unix", s.cfg.Socket, s.cfg.Account.User, s.cfg.Account.Password
	cfg.Timeout, cfg.Logger = conn.ConnectTimeout, log.New(io.Discard, "", 0)
	cfg.TLS = &tls.Config{InsecureSkipVerify: true, //nolint:gosec // it is looked at, over this host's own socket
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
		if !filepath.IsAbs(ca) {
			ca = filepath.Join(dir, ca)
		}
		text, err := os.ReadFile(ca)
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
		_ = pem.Encode(&b, &pem.Block{Type: "CERTIFICATE", Bytes: der}) // a Builder takes everything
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

// Trust is by what a replica, or a clone, knows its source.
type Trust struct {
	// CA are the certificates, in PEM, up to the one that signed itself. None: any source
	// that has TLS is taken.
	CA string
	// Named: the source's certificate names its address, and has to.
	Named bool
	// Plain: the source has no TLS.
	Plain bool
	// Source is a word for it that stays the same when its certificates change, good for a file's name.
	Source string
}

// minRSA is the shortest key that OpenSSL accepts as Debian and others set it up.
const minRSA = 2048

// Trust works out how MySQL verifies a source with these certificates at host. An error says
// why it cannot be verified at all: MySQL would turn it down as well. So it is rather too strict.
func (c Certificates) Trust(host string, now time.Time) (Trust, error) {
	chain := decodePEM(c.Chain)
	if len(chain) == 0 {
		return Trust{}, errors.New("it shows no certificate")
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
	const greets = x509.KeyUsageDigitalSignature | x509.KeyUsageKeyEncipherment | x509.KeyUsageKeyAgreement
	if use := chain[0].KeyUsage; use != 0 && use&greets == 0 {
		return Trust{}, errors.New("its certificate is not for a server (its key usage)")
	}
	for i, at := range paths[0] {
		if key, ok := at.PublicKey.(*rsa.PublicKey); ok && key.N.BitLen() < minRSA {
			return Trust{}, fmt.Errorf("the key of %s has %d bits, and less than %d are not accepted", at.Subject, key.N.BitLen(), minRSA)
		}
		if i > 0 || len(paths[0]) == 1 {
			signers = append(signers, at.Raw)
		}
	}
	return Trust{CA: encodePEM(signers...), Named: chain[0].VerifyHostname(host) == nil}, nil
}

type trustKey struct{}

// WithTrust has [Server.Follow] verify its source. Without it it asks for TLS and takes whoever has it.
func WithTrust(ctx context.Context, t Trust) context.Context {
	return context.WithValue(ctx, trustKey{}, t)
}

func trustOf(ctx context.Context) (Trust, bool) {
	t, ok := ctx.Value(trustKey{}).(Trust)
	return t, ok
}

// caPrefix begins the names of the files with the certificates of sources, in the data directory.
const caPrefix = "ha.ca-"

// file is the name of the file that holds the CA; "" for none.
func (t Trust) file() string {
	if t.CA == "" {
		return ""
	}
	return caPrefix + t.Source + ".pem"
}

// Keep writes the CA where mysqld finds it. A receiver reads it each time it connects, so that one whose
// source has got new certificates needs no word of it.
func (s *replicaRole) Keep(t Trust) error {
	if t.CA == "" {
		return nil
	}
	path := filepath.Join(s.cfg.DataDir, t.file())
	if have, err := os.ReadFile(path); err == nil && string(have) == t.CA {
		return nil
	}
	f, err := os.CreateTemp(s.cfg.DataDir, "."+caPrefix) // mysqld's user may write there: no name that it could have put a link at
	if err != nil {
		return fmt.Errorf("the CA of the source: %w", err)
	}
	_, err = f.WriteString(t.CA)
	if err = errors.Join(err, f.Chmod(0o644), f.Close()); err == nil { // it is no secret, and for mysqld's user
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("the CA of the source: %w", err), os.Remove(f.Name()))
	}
	return nil
}

// Kept gives what [Server.Keep] wrote of a source last; without a CA: nothing.
func (s *replicaRole) Kept(source string) Trust {
	t := Trust{Source: source, CA: "?"}
	text, _ := os.ReadFile(filepath.Join(s.cfg.DataDir, t.file()))
	t.CA = string(text)
	return t
}

// settings returns the TLS settings of a channel that verifies its source by t.
func (t Trust) settings() flavor.TLS {
	return flavor.TLS{Enabled: !t.Plain, CAFile: t.file(), VerifyName: t.Named}
}

// Channel is how a replica's channel goes about its source.
type Channel struct {
	Host       string
	Port       int
	Connecting bool // it tries to
	Verifies   bool
	Error      ReplicaError // why it does not connect
	tls        flavor.TLS
}

// Refuses says that the channel does not take who answers for its source.
func (c Channel) Refuses() bool {
	return c.Connecting && c.Verifies && c.Error.Class() == flavor.TLSFailed
}

// Fits says whether the channel knows its source by that.
func (c Channel) Fits(t Trust) bool {
	return c.tls == t.settings()
}

// Channel reads it; no Host: there is none.
func (s *replicaRole) Channel(ctx context.Context) (Channel, error) {
	fl, err := s.conn.flavor()
	if err != nil {
		return Channel{}, err
	}
	c, err := fl.Channel(ctx, s.conn.read)
	return Channel{Host: c.Host, Port: c.Port, Connecting: c.Connecting, Verifies: c.TLS.Enabled && c.TLS.CAFile != "", Error: c.Error, tls: c.TLS}, err
}

// verifies says whether the channel knows its source as it should.
func (s *replicaRole) verifies(ctx context.Context) (bool, error) {
	t, ok := trustOf(ctx)
	if !ok {
		return true, nil
	}
	c, err := s.Channel(ctx)
	return err == nil && c.Fits(t), errors.Join(err, s.Keep(t))
}

// KnowDonor sets by what the donor of the next clone is known. A clone_ssl_ca of somebody else's stays
// where there is nothing to know it by.
func (s *replicaRole) KnowDonor(ctx context.Context, t Trust) error {
	fl, err := s.conn.flavor()
	if err != nil {
		return err
	}
	variable := fl.Name(flavor.CloneDonorCA)
	if t.CA != "" {
		return errors.Join(s.Keep(t), s.conn.exec(ctx, "SET GLOBAL "+variable+" = "+flavor.Quote(filepath.Join(s.cfg.DataDir, t.file()))))
	}
	var now string
	if err := s.conn.readOne(ctx, []any{&now}, "SELECT COALESCE(@@"+variable+", '')"); err != nil || !strings.Contains(now, caPrefix) {
		return err
	}
	return s.conn.exec(ctx, "SET GLOBAL "+variable+" = DEFAULT")
}

// RequireTLS has the accounts of replicas and copies need TLS, or do without. It writes nothing where that is so.
func (s *accountManager) RequireTLS(ctx context.Context, on bool) error {
	want, others := "NONE", flavor.AccountsWithTLS
	if on {
		want, others = "SSL", flavor.AccountsWithoutTLS
	}
	users, err := s.replicationAccounts(ctx, others)
	for _, user := range users {
		err = errors.Join(err, s.conn.commit(ctx, "ALTER USER "+flavor.Quote(user)+"@'%' REQUIRE "+want))
	}
	return err
}
