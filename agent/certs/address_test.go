package certs

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"log/slog"
	"net"
	"net/netip"
	"testing"

	"ha/agent/component"
	"ha/internal/hostnames"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// numbered resolves dbN to 10.0.0.N.
type numbered struct{}

func (numbered) LookupNetIP(_ context.Context, _, name string) ([]netip.Addr, error) {
	return []netip.Addr{netip.MustParseAddr("10.0.0." + name[2:])}, nil
}

func namedCluster(t *testing.T) (*Service, *raftfsm.State) {
	t.Helper()
	svc := New(&component.Env{Names: hostnames.New(numbered{}, "", slog.New(slog.DiscardHandler))}, nil)
	s := &raftfsm.State{Primary: "db1", PrimaryUUID: "u1"}
	for _, name := range []string{"db1", "db2"} {
		s.Members = append(s.Members, raftfsm.Member{ID: raftfsm.NodeID(name), MySQLHost: name, MySQLPort: 3306})
		if _, err := svc.Names.Lookup(t.Context(), name); err != nil {
			t.Fatal(err)
		}
	}
	return svc, s
}

func TestRoute(t *testing.T) {
	svc, s := namedCluster(t)
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	for _, c := range []struct {
		issuer                    string
		ips                       []net.IP
		policy                    raftfsm.SourceTLS
		host                      string
		mysqldChecks, agentChecks bool
	}{
		{"db1", nil, raftfsm.TLSVerified, "10.0.0.1", false, false},
		{"company", []net.IP{{10, 0, 0, 1}}, raftfsm.TLSVerified, "10.0.0.1", true, false},
		{"company", nil, raftfsm.TLSAuto, "10.0.0.1", false, true},
		{"company", nil, raftfsm.TLSVerified, "db1", true, false},
	} {
		der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{Subject: pkix.Name{CommonName: "db1"}, DNSNames: []string{"db1"}, IPAddresses: c.ips},
			&x509.Certificate{Subject: pkix.Name{CommonName: c.issuer}}, key.Public(), key)
		if err != nil {
			t.Fatal(err)
		}
		svc.others["db1"] = peerCerts{presented: mysqlctl.Certificates{Chain: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))}}
		s.Policy.SourceTLS = c.policy
		got, err := svc.routeTo(t.Context(), s, "db1", 3306, mysqlctl.Trust{CA: "ca", Named: true})
		if want := (route{c.host, mysqlctl.Trust{CA: "ca", Named: c.mysqldChecks}, c.agentChecks}); got != want || err != nil {
			t.Errorf("%+v: %+v, %v", c, got, err)
		}
	}
	if got, _ := svc.routeTo(t.Context(), s, "db9", 3306, mysqlctl.Trust{}); got.host != "db9" {
		t.Errorf("an external source is reached at %s", got.host)
	}
}

func TestReportedSource(t *testing.T) {
	svc, s := namedCluster(t)
	for _, c := range []struct{ host, state, uuid, want string }{
		{"10.0.0.1", "Connecting", "", "db1"},
		{"10.0.0.2", "Yes", "u2", "db2"},
		{"db1", "Yes", "u1", "db1"},
		{"10.0.0.9", "Yes", "u1", "db1"},
		{"10.0.0.9", "Connecting", "u1", "10.0.0.9"}, // the primary has moved
	} {
		if got := svc.sourceHost(s, &mysqlctl.ReplicaStatus{SourceHost: c.host, SourcePort: 3306, IOState: c.state, SourceUUID: c.uuid}); got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
