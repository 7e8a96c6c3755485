package agentlog

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"time"

	"ha/internal/selfsigned"
	"ha/internal/statefile"
)

// certificate loads or creates the TLS certificate with which the log is served to replicas.
func certificate(dir, host string) (tls.Certificate, error) {
	file := statefile.LogCertificate.In(dir)
	saved, _, _ := file.Read() // a damaged certificate is replaced
	if pair, err := tls.X509KeyPair([]byte(saved), []byte(saved)); err == nil {
		return pair, nil
	}
	text, err := makeCertificate(host)
	if err == nil {
		err = file.Write(text)
	}
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(text, text)
}

func makeCertificate(host string) ([]byte, error) {
	return selfsigned.ECDSA(&x509.Certificate{Subject: pkix.Name{CommonName: "ha witness"},
		NotBefore: time.Now().AddDate(-1, 0, 0), NotAfter: time.Now().AddDate(100, 0, 0),
		KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign, BasicConstraintsValid: true, IsCA: true}, host)
}

// encode returns the public part of c as PEM.
func encode(c tls.Certificate) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Certificate[0]}))
}
