package mysqlctl_test

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

// issuer is a CA with its signing key.
type issuer struct {
	cert *x509.Certificate
	key  *rsa.PrivateKey
}

// issue signs a certificate; with nil as its issuer it signs itself.
func issue(t *testing.T, by *issuer, name string, edit func(*x509.Certificate)) *issuer {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	must(t, err)
	c := &x509.Certificate{SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: name},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), BasicConstraintsValid: true}
	if edit != nil {
		edit(c)
	}
	parent, signer := c, key
	if by != nil {
		parent, signer = by.cert, by.key
	}
	der, err := x509.CreateCertificate(rand.Reader, c, parent, key.Public(), signer)
	must(t, err)
	made, err := x509.ParseCertificate(der)
	must(t, err)
	return &issuer{made, key}
}

func isCA(c *x509.Certificate) { c.IsCA, c.KeyUsage = true, x509.KeyUsageCertSign }

func (i *issuer) pem() string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: i.cert.Raw}))
}

// Trust predicts whether MySQL will accept a source's certificates.
func TestTrust(t *testing.T) {
	ca := issue(t, nil, "company", isCA)
	between := issue(t, ca, "department", isCA)
	here := func(c *x509.Certificate) {
		c.IPAddresses, c.DNSNames = []net.IP{net.IPv4(10, 0, 0, 1)}, []string{"db1"}
	}
	leaf := issue(t, between, "db1", here)
	bare := issue(t, ca, "MySQL_Server_Auto_Generated", nil)
	past := issue(t, ca, "old", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) })
	alone := issue(t, nil, "alone", nil)
	other := issue(t, nil, "company", isCA) // as MySQL's own are called the same on each host
	for _, c := range []struct {
		name, chain, ca, host string
		named                 bool
		signers               int // 0: it cannot be verified
	}{
		{"its address", leaf.pem(), ca.pem() + between.pem(), "10.0.0.1", true, 2},
		{"its name, and sent with it", leaf.pem() + between.pem(), ca.pem(), "db1", true, 2},
		{"another address", leaf.pem() + between.pem(), ca.pem(), "10.0.0.2", false, 2},
		{"no address", bare.pem(), other.pem() + ca.pem(), "10.0.0.1", false, 1},
		{"signed by itself", alone.pem(), "", "10.0.0.1", false, 1},
		{"a CA's own", ca.pem(), "", "10.0.0.1", false, 0},
		{"another CA of that name", bare.pem(), other.pem(), "10.0.0.1", false, 0},
		{"over", past.pem(), ca.pem(), "10.0.0.1", false, 0},
		{"a link is missing", leaf.pem(), ca.pem(), "10.0.0.1", false, 0},
		{"nothing", "", ca.pem(), "10.0.0.1", false, 0},
	} {
		got, err := mysqlctl.Certificates{Chain: c.chain, CA: c.ca}.Trust(c.host, time.Now())
		if n := strings.Count(got.CA, "BEGIN"); n != c.signers || got.Named != c.named || (err == nil) != (c.signers > 0) {
			t.Errorf("%s: %d signers, named %v, %v", c.name, n, got.Named, err)
		}
	}
}

// A replica and a clone accept only the expected source, not any server with TLS.
func TestSourceIsVerified(t *testing.T) {
	r, donor := mysqltest.New(t), mysqltest.New(t)
	pems, err := filepath.Glob(filepath.Join(donor.Config.DataDir, "*.pem"))
	must(t, err)
	for _, path := range pems { // it makes new ones, as every server does, and is another CA
		must(t, os.Remove(path))
	}
	ctx := mysqltest.Ctx(t, 2*time.Minute)
	must(t, r.Start(ctx))
	must(t, donor.Start(ctx))
	mysqltest.Primary(t, 0, donor)

	own, err := r.Replica.Certificates(ctx)
	must(t, err)
	its, err := donor.Replica.Certificates(ctx)
	must(t, err)
	right, err := its.Trust(donor.Source().Host, time.Now())
	must(t, err)
	wrong, err := own.Trust(donor.Source().Host, time.Now())
	must(t, err)
	if right.CA == "" || right.CA == wrong.CA || right.Named != mysqltest.OnMariaDB(t) { // only ha's own certificates name the address
		t.Fatalf("certificates: %+v, %+v", right, wrong)
	}

	// A channel to an IP address has only the CA, and the agent checks the name.
	for name, want := range map[string]bool{"localhost": right.Named, "db.invalid": false} {
		if err := mysqlctl.VerifySource(ctx, dialTCP, donor.Source(), right, name); (err == nil) != want {
			t.Errorf("the source as %s: %v", name, err)
		}
	}
	if mysqlctl.VerifySource(ctx, dialTCP, donor.Source(), wrong, "localhost") == nil {
		t.Error("the agent accepts a source of another CA")
	}
	right.Source, wrong.Source, right.Named, wrong.Named = "donor", "donor", false, false
	trusted := func(trust mysqlctl.Trust) mysqlctl.Source {
		src := donor.Source()
		src.Trust = &trust
		return src
	}
	short := mysqltest.Ctx(t, 3*time.Second)
	if err := r.Replica.Follow(short, trusted(wrong), true); err == nil || !strings.Contains(err.Error(), "SSL connection error") {
		t.Errorf("a replica and a source of another CA: %v", err)
	}
	if c, err := r.Replica.Channel(ctx); err != nil || !c.VerificationFailed() {
		t.Errorf("its channel: %+v, %v", c, err)
	}
	if kept := r.Replica.SavedTrust("donor"); kept.CA != wrong.CA || r.Replica.SavedTrust("missing").CA != "" {
		t.Errorf("kept: %+v", kept)
	}
	must(t, r.Replica.SaveTrust(right)) // with the new certificates the receiver reconnects by itself
	polltest.Eventually(t, 10*time.Second, "the receiver connected", func() bool {
		c, err := r.Replica.Channel(ctx)
		return err == nil && !c.Connecting && c.Verifies && c.Matches(right)
	})
	must(t, r.Replica.Follow(ctx, trusted(right), true)) // nothing to do
	must(t, donor.Insert(ctx, "over a verified channel"))
	sameRows(t, donor, r)
	must(t, r.Replica.Follow(ctx, trusted(mysqlctl.Trust{}), true))
	if c, err := r.Replica.Channel(ctx); err != nil || c.Verifies || !c.Matches(mysqlctl.Trust{}) || c.Host != donor.Source().Host {
		t.Errorf("a source that cannot be verified any more: %+v, %v", c, err)
	}

	if mysqltest.OnMariaDB(t) { // its copies travel between the agents
		return
	}
	parent := t.TempDir()
	must(t, os.Chmod(parent, 0o755))
	must(t, r.Replica.SetDonorCA(ctx, wrong))
	if err := r.Cloner.Clone(ctx, donor.Source(), filepath.Join(parent, "a"), 0, nil); err == nil {
		t.Error("a copy is taken from a donor of another CA")
	}
	must(t, r.Replica.SetDonorCA(ctx, right))
	must(t, r.Cloner.Clone(ctx, donor.Source(), filepath.Join(parent, "b"), 0, nil))
	must(t, r.Replica.SetDonorCA(ctx, mysqlctl.Trust{}))
	must(t, r.Cloner.Clone(ctx, donor.Source(), filepath.Join(parent, "c"), 0, nil))
}

func dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}
