package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	"ha/mysqlctl"
)

// SourceTLS returns the TLS configuration with which this node verifies a replication source.
func (t *Service) SourceTLS(ctx context.Context, host string, port int) (*tls.Config, error) {
	s := t.Cluster.State()
	trust, _, err := t.trustFor(ctx, &s, host, port)
	if err != nil {
		return nil, err
	}
	return tlsOf(trust, host)
}

// WitnessTLS returns the TLS configuration with which a witness verifies a source. If the source's agent does not answer, the
// certificates from its last answer are used.
func (t *Service) WitnessTLS(ctx context.Context, host string, port int) (*tls.Config, error) {
	s := t.Cluster.State()
	i := memberAt(&s, host, port)
	if i < 0 {
		return nil, fmt.Errorf("%s:%d is not a member of the cluster", host, port)
	}
	k, err := t.fetch(ctx, s.Members[i])
	if err != nil {
		t.mu.Lock()
		last, known := t.others[s.Members[i].ID]
		t.mu.Unlock()
		if !known {
			return nil, err
		}
		k = last
	}
	trust, _, err := k.trustUnder(s.Policy.SourceTLS, s.Members[i].Name)
	if err != nil {
		return nil, err
	}
	return tlsOf(trust, host)
}

// tlsOf returns a TLS configuration that verifies a server as MySQL does: it checks the host name only if trust.Named is set.
func tlsOf(trust mysqlctl.Trust, host string) (*tls.Config, error) {
	switch {
	case trust.Plain:
		return nil, nil //nolint:nilnil // no TLS
	case trust.CA == "":
		return &tls.Config{InsecureSkipVerify: true}, nil //nolint:gosec // the policy allows it
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(trust.CA)) {
		return nil, errors.New("the source's certificates cannot be read")
	}
	if trust.Named {
		return &tls.Config{RootCAs: roots, ServerName: host}, nil //nolint:gosec // TLS 1.2 is the default minimum
	}
	return &tls.Config{InsecureSkipVerify: true, VerifyConnection: func(c tls.ConnectionState) error { //nolint:gosec // verified here
		intermediates := x509.NewCertPool()
		for _, ca := range c.PeerCertificates[1:] {
			intermediates.AddCert(ca)
		}
		_, err := c.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: intermediates})
		return err
	}}, nil
}
