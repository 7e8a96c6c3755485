// This file builds the TLS configuration with which a witness or an acknowledging agent verifies its source.

package certs

import (
	"context"
	"crypto/tls"
	"fmt"

	"ha/mysqlctl"
)

// SourceTLS returns the TLS configuration with which this node verifies a replication source.
func (t *Service) SourceTLS(ctx context.Context, host string, port int) (*tls.Config, error) {
	s := t.Cluster.CachedState()
	trust, _, err := t.trustFor(ctx, &s, host, port)
	if err != nil {
		return nil, err
	}
	return mysqlctl.TLSConfig(trust, host)
}

// WitnessTLS returns the TLS configuration with which a witness verifies a source. If the source's agent does not answer, the
// certificates from its last answer are used.
func (t *Service) WitnessTLS(ctx context.Context, host string, port int) (*tls.Config, error) {
	s := t.Cluster.CachedState()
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
	return mysqlctl.TLSConfig(trust, host)
}
