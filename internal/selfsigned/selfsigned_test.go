package selfsigned

import (
	"crypto/tls"
	"crypto/x509"
	"testing"
)

func TestCertificateNamesItsHosts(t *testing.T) {
	for kind, create := range map[string]func(*x509.Certificate, ...string) ([]byte, error){
		"ECDSA": ECDSA,
		"RSA":   func(c *x509.Certificate, hosts ...string) ([]byte, error) { return RSA(2048, c, hosts...) },
	} {
		text, err := create(&x509.Certificate{}, "db1", "10.0.0.1", "::1")
		if err != nil {
			t.Fatal(kind, err)
		}
		pair, err := tls.X509KeyPair(text, text)
		if err != nil {
			t.Fatal(kind, err)
		}
		for host, want := range map[string]bool{"db1": true, "10.0.0.1": true, "::1": true, "db2": false, "10.0.0.2": false} {
			if err := pair.Leaf.VerifyHostname(host); (err == nil) != want {
				t.Errorf("%s for %s: %v", kind, host, err)
			}
		}
	}
}
