package mysqlctl

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"path/filepath"
	"slices"
	"time"

	"ha/internal/fsutil"
	"ha/internal/selfsigned"
	"ha/internal/statefile"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/option"
)

// certificateFile is the file in the data directory with the key and the certificate that ha creates for a
// server that would otherwise have none, or a new one at each start.
var certificateFile = statefile.ServerCertificate.Name

// certificateYears is how long such a certificate is valid, as with MySQL's own.
const certificateYears = 10

// needsCertificate reports whether ha supplies the server's certificate. It does not if the operator has configured
// one or has turned TLS off, or if the server does not listen on the network.
func (s *StartOptions) needsCertificate(fl flavor.Flavor, configured option.Set) bool {
	if fl.Has(flavor.OwnCertificate) || s.cfg.Host == "" || configured.Text("ssl_cert") != "" || configured.Text("ssl_key") != "" {
		return false
	}
	return !datadir.SameValue(configured.Value("ssl"), "OFF")
}

// certificateArgs returns the options that make the server use the certificate of ensureCertificate.
func (s *StartOptions) certificateArgs(fl flavor.Flavor, configured option.Set) []string {
	path := filepath.Join(s.cfg.DataDir, certificateFile)
	if !s.needsCertificate(fl, configured) || !fsutil.MayExist(path) {
		return nil
	}
	return []string{"--ssl-cert=" + path, "--ssl-key=" + path}
}

// ensureCertificate creates the server's certificate if it is missing, damaged, about to expire or made for another
// address. A failure is only logged: the server then starts without the certificate, which its agent reports.
func (s *StartOptions) ensureCertificate(fl flavor.Flavor) {
	own, inherited := s.userOptions()
	if !s.needsCertificate(fl, option.Parse(append(own, inheritedArgs(inherited)...))) {
		return
	}
	path, hosts := filepath.Join(s.cfg.DataDir, certificateFile), s.cfg.certifiedHosts()
	have, err := tls.LoadX509KeyPair(path, path)
	if err == nil && time.Until(have.Leaf.NotAfter) > certificateLeft &&
		!slices.ContainsFunc(hosts, func(host string) bool { return have.Leaf.VerifyHostname(host) != nil }) {
		return
	}
	text, err := selfSigned(hosts, time.Now())
	if err == nil {
		err = statefile.ServerCertificate.At(path).Write(text)
	}
	if err == nil {
		err = ownLikeParent(path)
	}
	if err != nil {
		s.log.Warn("cannot create a TLS certificate for mysqld", "path", path, "err", err)
		if _, err := tls.LoadX509KeyPair(path, path); err != nil { // mysqld would not start with a damaged file
			_ = removeIfExists(path)
		}
	}
}

// certifiedHosts returns the addresses under which replicas and local clients reach the server.
func (c Config) certifiedHosts() []string {
	hosts := []string{"localhost", "127.0.0.1"}
	for _, host := range []string{c.ReportHost, c.Host} {
		if host != "" && host != "*" && !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// selfSigned returns a new key and a certificate for hosts, in PEM. The key is RSA because all clients support that.
func selfSigned(hosts []string, now time.Time) ([]byte, error) {
	return selfsigned.RSA(minRSA, &x509.Certificate{
		Subject:   pkix.Name{CommonName: "ha server " + rand.Text()},
		NotBefore: now.AddDate(-1, 0, 0), // a replica's clock may be behind
		NotAfter:  now.AddDate(certificateYears, 0, 0), BasicConstraintsValid: true,
	}, hosts...)
}
