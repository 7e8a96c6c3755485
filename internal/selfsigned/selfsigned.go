// Package selfsigned creates a key with a self-signed certificate.
package selfsigned

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"net"
)

// ECDSA returns a new key and its certificate for the given names and addresses, both in PEM.
func ECDSA(template *x509.Certificate, hosts ...string) ([]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return sign(*template, hosts, key, &pem.Block{Type: "PRIVATE KEY", Bytes: private})
}

// RSA is like [ECDSA] with an RSA key, which all clients support.
func RSA(bits int, template *x509.Certificate, hosts ...string) ([]byte, error) {
	key, err := rsa.GenerateKey(rand.Reader, bits)
	if err != nil {
		return nil, err
	}
	return sign(*template, hosts, key, &pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})
}

func sign(c x509.Certificate, hosts []string, key crypto.Signer, private *pem.Block) ([]byte, error) {
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			c.IPAddresses = append(c.IPAddresses, ip)
		} else {
			c.DNSNames = append(c.DNSNames, host)
		}
	}
	der, err := x509.CreateCertificate(rand.Reader, &c, &c, key.Public(), key)
	if err != nil {
		return nil, err
	}
	return append(pem.EncodeToMemory(private), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...), nil
}
