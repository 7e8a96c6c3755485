package wire

import (
	"bytes"
	"crypto/x509"
	"testing"
	"time"
)

func TestHTTPCredentials(t *testing.T) {
	s, now := Secrets{Uses: "one"}, time.Date(2030, 12, 31, 23, 0, 0, 0, time.UTC)
	cert, err := s.HTTPCertificate(now, "db1", "10.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	if again, _ := s.HTTPCertificate(now.AddDate(0, -1, 0), "10.0.0.1", "db1"); !bytes.Equal(again.Certificate[0], cert.Certificate[0]) {
		t.Error("the certificate changed within a year")
	}
	leaf, _ := x509.ParseCertificate(cert.Certificate[0])
	for _, c := range []struct {
		secret, host string
		valid        bool
	}{{"one", "db1", true}, {"one", "10.0.0.1", true}, {"one", "db2", false}, {"two", "db1", false}} {
		ca, _ := Secrets{Uses: c.secret}.HTTPAuthority()
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(ca)
		if _, err := leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: c.host, CurrentTime: now.AddDate(0, 1, 0)}); (err == nil) != c.valid {
			t.Errorf("%+v: %v", c, err)
		}
	}
	if _, err := (Secrets{}).HTTPCertificate(now); err == nil || (Secrets{}).HTTPToken() != "" {
		t.Error("a cluster without a secret has credentials")
	}
}
