// This file builds the TLS configuration with which a witness or an acknowledging agent verifies its source.

package certs

import (
	"context"
	"crypto/tls"
	"fmt"

	"ha/internal/statefile"
	"ha/mysqlctl"
	"ha/raftfsm"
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
	return t.currentTLS(ctx, host, port, t.saveSource)
}

// currentTLS asks a member's agent for its current certificates, and passes them to fetched unless that is nil.
func (t *Service) currentTLS(ctx context.Context, host string, port int, fetched func(raftfsm.NodeID, peerCerts)) (*tls.Config, error) {
	s := t.Cluster.CachedState()
	i := memberAt(&s, host, port)
	if i < 0 {
		return nil, fmt.Errorf("%s:%d is not a member of the cluster", host, port)
	}
	k, err := t.fetch(ctx, s.Members[i])
	if err != nil {
		last, known := t.lastCerts(s.Members[i])
		if !known {
			return nil, err
		}
		k = last
	} else if fetched != nil {
		fetched(s.Members[i].ID, k)
	}
	trust, _, err := k.trustUnder(s.Policy.SourceTLS, s.Members[i].Name)
	if err != nil {
		return nil, err
	}
	return mysqlctl.TLSConfig(trust, host)
}

// savedSource is the content of statefile.SourceCertificate. With it, a restarted witness can look at a primary whose
// agent is down.
type savedSource struct {
	Node         raftfsm.NodeID        `json:"node"`
	Certificates mysqlctl.Certificates `json:"certificates"`
}

func (t *Service) saveSource(id raftfsm.NodeID, k peerCerts) {
	file := statefile.SourceCertificate.In(t.Config.DataDir)
	now := savedSource{Node: id, Certificates: k.presented}
	now.Certificates.Off = k.off
	if saved, _, _ := statefile.ReadJSON[savedSource](file); saved == now { // a damaged file is replaced
		return
	}
	if err := file.WriteJSON(now); err != nil {
		t.Log.Warn("cannot save the certificates of the primary's mysqld", "err", err)
	}
}

// lastCerts returns the certificates from a member's last answer, to this agent or to an earlier run of it.
func (t *Service) lastCerts(m raftfsm.Member) (k peerCerts, known bool) {
	t.mu.Lock()
	k, known = t.others[m.ID]
	t.mu.Unlock()
	if known {
		return k, true
	}
	saved, _, err := statefile.ReadJSON[savedSource](statefile.SourceCertificate.In(t.Config.DataDir))
	if err != nil || saved.Node != m.ID {
		return k, false
	}
	return certsOf(m, saved.Certificates), true
}
