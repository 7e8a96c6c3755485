package router

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"time"

	"ha/internal/coded"
	"ha/internal/selfsigned"
)

// clientTLS returns the TLS configuration that is offered to clients. Without files, it has a new self-signed
// certificate whose key exists only in memory.
func clientTLS(certFile, keyFile string) (*tls.Config, error) {
	cert, err := certificate(certFile, keyFile)
	if err != nil {
		return nil, err
	}
	return &tls.Config{Certificates: []tls.Certificate{cert}, MinVersion: tls.VersionTLS12}, nil
}

func certificate(certFile, keyFile string) (tls.Certificate, error) {
	const hint = "Give a certificate and its unencrypted key as PEM files, or omit both flags for a self-signed certificate."
	switch {
	case certFile == "" && keyFile == "":
		return selfSigned()
	case certFile == "" || keyFile == "":
		return tls.Certificate{}, coded.Usage("--tls-cert and --tls-key must be given together").WithHint(hint)
	}
	cert, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		return cert, coded.Usage("--tls-cert, --tls-key: %w", err).WithHint(hint)
	}
	return cert, nil
}

func selfSigned() (tls.Certificate, error) {
	text, err := selfsigned.ECDSA(&x509.Certificate{
		Subject:     pkix.Name{CommonName: "ha router"},
		NotBefore:   time.Now().AddDate(0, 0, -1),
		NotAfter:    time.Now().AddDate(10, 0, 0),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}, "localhost", "127.0.0.1", "::1")
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(text, text)
}
