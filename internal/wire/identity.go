package wire

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"slices"
	"sync"
	"time"

	"ha/internal/hostnames"
)

// serverName is the name in every leaf certificate, and the one that clients verify. Addresses and
// host names are unreliable; only the cluster CA's signature matters.
const serverName = "ha"

// Certificates never expire: a host with a wrong clock must still reach its cluster, and revoking a
// certificate requires a new secret anyway.
var (
	validFrom = time.Unix(0, 0).UTC()
	validTo   = time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)
)

// Identity is the TLS certificate of a process. The process issues it at startup with the cluster CA,
// which is derived from the cluster secret. The certificate's private key exists only in memory.
type Identity struct {
	// Network carries this identity's traffic; nil means the host's network.
	Network Network
	// Names has the addresses of host names; nil means that each connection asks DNS.
	Names *hostnames.Book

	name string

	mu   sync.Mutex
	leaf tls.Certificate
	pool *x509.CertPool
	cas  []*x509.Certificate // the trusted CA certificates; the first one signed this identity's certificate

	routers []pinnedKeys // one for each accepted secret
}

// NewIdentity issues a certificate with name as its common name. An agent uses its node id, and the
// command-line client uses "client". Peers read the name with [PeerName].
func NewIdentity(k Keys, name string) (*Identity, error) {
	i := &Identity{name: name}
	return i, i.Use(k)
}

// Use replaces the identity's certificate with one issued from the keys k. Open connections are not affected.
func (i *Identity) Use(k Keys) error {
	ca, err := caCertificate(k)
	if err != nil {
		return fmt.Errorf("cluster CA: %w", err)
	}
	cas := []*x509.Certificate{ca}
	if k.secondary != nil {
		other, err := caCertificate(*k.secondary)
		if err != nil {
			return fmt.Errorf("cluster CA: %w", err)
		}
		cas = append(cas, other)
	}
	pool := x509.NewCertPool()
	for _, c := range cas {
		pool.AddCert(c)
	}
	pub, priv, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return fmt.Errorf("leaf key: %w", err)
	}
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 120))
	if err != nil {
		return fmt.Errorf("leaf serial: %w", err)
	}
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		SerialNumber: serial,
		Subject:      pkix.Name{CommonName: i.name},
		DNSNames:     []string{serverName},
		NotBefore:    validFrom,
		NotAfter:     validTo,
		KeyUsage:     x509.KeyUsageDigitalSignature,
		ExtKeyUsage:  []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}, ca, pub, k.ca)
	if err != nil {
		return fmt.Errorf("leaf certificate: %w", err)
	}
	routers, err := k.routerPins()
	if err != nil {
		return err
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.routers = routers
	i.leaf = tls.Certificate{Certificate: [][]byte{der}, PrivateKey: priv}
	i.pool = pool
	i.cas = cas
	return nil
}

func (i *Identity) current() (tls.Certificate, *x509.CertPool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.leaf, i.pool
}

// trusts reports whether the peer of a connection authenticated with a secret that is still accepted (trusted), and
// whether that is the secret that this process itself uses (same).
func (i *Identity) trusts(cs *tls.ConnectionState) (trusted, same bool) {
	if cs == nil || len(cs.VerifiedChains) == 0 {
		return false, false
	}
	chain := cs.VerifiedChains[0]
	i.mu.Lock()
	defer i.mu.Unlock()
	n := slices.IndexFunc(i.cas, chain[len(chain)-1].Equal)
	return n >= 0, n == 0
}

// caCertificate creates the cluster's CA certificate. It is identical on every host (Ed25519 signs
// deterministically), though only its key matters.
func caCertificate(k Keys) (*x509.Certificate, error) {
	tmpl := &x509.Certificate{
		SerialNumber:          big.NewInt(1),
		Subject:               pkix.Name{CommonName: "ha cluster CA"},
		NotBefore:             validFrom,
		NotAfter:              validTo,
		KeyUsage:              x509.KeyUsageCertSign,
		BasicConstraintsValid: true,
		IsCA:                  true,
		MaxPathLenZero:        true,
	}
	der, err := x509.CreateCertificate(rand.Reader, tmpl, tmpl, k.ca.Public(), k.ca)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}

func (i *Identity) network() Network {
	if i.Network == nil {
		return hostNetwork{}
	}
	return i.Network
}

// ServerTLS returns a TLS 1.3 configuration for a listener that speaks protos (ALPN names). Clients must
// present a certificate signed by the cluster CA.
func (i *Identity) ServerTLS(protos ...string) *tls.Config {
	leaf, pool := i.current()
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{leaf},
		ClientAuth:             tls.RequireAndVerifyClientCert,
		ClientCAs:              pool,
		NextProtos:             protos,
		SessionTicketsDisabled: true,
	}
}

// ClientTLS returns a TLS 1.3 configuration for a connection that speaks proto. The server must present
// a certificate signed by the cluster CA. Its address is not checked.
func (i *Identity) ClientTLS(proto string) *tls.Config {
	leaf, pool := i.current()
	return &tls.Config{
		MinVersion:   tls.VersionTLS13,
		Certificates: []tls.Certificate{leaf},
		RootCAs:      pool,
		ServerName:   serverName,
		NextProtos:   []string{proto},
	}
}

// PeerName returns the name in the peer's verified certificate, which is a node id or "client". It returns
// "" if there is no verified certificate. An HTTP handler passes r.TLS.
func PeerName(cs *tls.ConnectionState) string {
	if cs == nil || len(cs.VerifiedChains) == 0 {
		return ""
	}
	return cs.VerifiedChains[0][0].Subject.CommonName
}
