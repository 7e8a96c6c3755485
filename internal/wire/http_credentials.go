// This file derives the token and the certificates of the monitoring port from the cluster's secret. They use ECDSA,
// because browsers do not accept Ed25519. The signatures are deterministic, so a certificate survives a restart.

package wire

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net/netip"
	"slices"
	"time"
)

// ErrNoSecret means that credentials cannot be derived, because anyone could compute them.
var ErrNoSecret = errors.New("the cluster has no secret")

// HTTPToken returns the token for metrics and the status page, or "" if the cluster has no secret.
func (s Secrets) HTTPToken() string {
	if s.Uses == "" {
		return ""
	}
	return hex.EncodeToString(derive(s.Uses, "ha http token 1", 24))
}

func (s Secrets) httpKey(purpose string) *ecdsa.PrivateKey {
	for ; ; purpose += "+" { // one value in 2^32 is not a key
		if key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), derive(s.Uses, purpose, 32)); err == nil {
			return key
		}
	}
}

func (s Secrets) httpAuthority() (*x509.Certificate, *ecdsa.PrivateKey) {
	id := derive(s.Uses, "ha http CA name 1", 8)
	return &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "ha cluster " + hex.EncodeToString(id)}, SubjectKeyId: id,
		NotBefore: time.Unix(0, 0), NotAfter: time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
	}, s.httpKey("ha http CA 1")
}

// HTTPAuthority returns the PEM certificate that verifies those of [Secrets.HTTPCertificate].
func (s Secrets) HTTPAuthority() ([]byte, error) {
	if s.Uses == "" {
		return nil, ErrNoSecret
	}
	ca, key := s.httpAuthority()
	der, err := x509.CreateCertificate(nil, ca, ca, key.Public(), key)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), err
}

// HTTPCertificate returns a server certificate for names and IP addresses. It changes once a year, and is always
// valid for another two months.
func (s Secrets) HTTPCertificate(now time.Time, hosts ...string) (*tls.Certificate, error) {
	if s.Uses == "" {
		return nil, ErrNoSecret
	}
	hosts = slices.Compact(slices.Sorted(slices.Values(hosts)))
	year := time.Date(now.UTC().Year(), 1, 1, 0, 0, 0, 0, time.UTC)
	leaf := &x509.Certificate{
		SerialNumber: new(big.Int).SetBytes(derive(s.Uses, fmt.Sprint("ha http serial 1 ", year.Year(), hosts), 16)),
		Subject:      pkix.Name{CommonName: "ha agent"}, NotBefore: year.AddDate(0, 0, -1), NotAfter: year.AddDate(1, 2, 0),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	for _, host := range hosts {
		if ip, err := netip.ParseAddr(host); err == nil {
			leaf.IPAddresses = append(leaf.IPAddresses, ip.AsSlice())
		} else if host != "" {
			leaf.DNSNames = append(leaf.DNSNames, host)
		}
	}
	ca, caKey := s.httpAuthority()
	key := s.httpKey("ha http server 1")
	der, err := x509.CreateCertificate(nil, leaf, ca, key.Public(), caKey)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
}
