package monitor

import (
	"crypto/tls"
	"net"
	"os"
	"time"

	"ha/internal/coded"
)

// token returns the source of the HTTP token: the host's file, or else the cluster's current secret.
func (svc *Service) token() func() string {
	if svc.Config.HTTP.TokenFile == "" {
		return func() string { return svc.secrets().HTTPToken() }
	}
	token, err := svc.Config.HTTP.Token()
	if err != nil {
		svc.Log.Warn("metrics and the status page are disabled", "err", coded.Usage("http.token_file: %w", err))
	}
	return func() string { return token }
}

// tlsConfig presents the host's certificate, or else one from the cluster for this host's names and for the address
// that the client has connected to.
func (svc *Service) tlsConfig() *tls.Config {
	if own := svc.Config.HTTP.TLS(); own != nil {
		return own
	}
	hostname, _ := os.Hostname()
	advertised, _, _ := net.SplitHostPort(svc.Config.Advertise)
	return &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		local, _, _ := net.SplitHostPort(hello.Conn.LocalAddr().String())
		return svc.secrets().HTTPCertificate(time.Now(), svc.Config.Name, hostname, advertised, local, "localhost")
	}}
}
