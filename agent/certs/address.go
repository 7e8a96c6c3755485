// This file gives mysqld the IP address of its source instead of the name, and reports that address as the name again.
// A receiver thread resolves a name at each connection, and cannot be stopped while it waits for DNS.

package certs

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"

	"ha/agent/node/mysqld"
	"ha/internal/hostnames"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// route is how mysqld connects to a source.
type route struct {
	host  string
	trust mysqlctl.Trust
	// agentChecks means that only the name in the source's certificate tells it from other servers of its CA. mysqld
	// cannot check a name at an IP address, so the agent does that first.
	agentChecks bool
}

// routeTo returns how mysqld connects to the source at host and port, which trust verifies under that host.
func (t *Service) routeTo(ctx context.Context, s *raftfsm.State, host string, port int, trust mysqlctl.Trust) (route, error) {
	unchanged, i := route{host: host, trust: trust}, memberAt(s, host, port)
	if i < 0 || !hostnames.IsName(host) {
		return unchanged, nil
	}
	ip, err := t.Names.Choose(ctx, host, strconv.Itoa(port))
	if dns, ok := errors.AsType[*net.DNSError](err); ok && dns.IsNotFound {
		return unchanged, nil // mysqld may have further name services, such as mDNS
	}
	if err != nil {
		return unchanged, fmt.Errorf("no IP address of %s is known: %w", s.Members[i].Name, err)
	}
	return t.routeAt(s, s.Members[i], ip.String(), trust), nil
}

// routeAt is like routeTo, for a member and the address at which it is to be reached.
func (t *Service) routeAt(s *raftfsm.State, m raftfsm.Member, at string, trust mysqlctl.Trust) route {
	t.mu.Lock()
	c := t.others[m.ID].presented
	t.mu.Unlock()
	r := route{host: at, trust: trust}
	if trust.Named && !c.Names(at) {
		r.trust.Named, r.agentChecks = false, !c.SelfSigned()
	}
	if r.agentChecks && s.Policy.SourceTLS == raftfsm.TLSVerified { // mysqld must check the name when it reconnects, too
		return route{host: m.MySQLHost, trust: trust}
	}
	return r
}

// leadsTo reports whether a channel to host and port leads to member m. A receiver that is trying to connect must have
// m's best address, so that the coordinator sets the source again when m has moved.
func (t *Service) leadsTo(m raftfsm.Member, host string, port int, connecting bool) bool {
	i := slices.IndexFunc(t.Names.Known(m.MySQLHost), func(ip netip.Addr) bool { return ip.String() == host })
	return port == m.MySQLPort && (host == m.MySQLHost || i == 0 || i > 0 && !connecting)
}

// sourceHost returns the host of a replica's source as the cluster's state has it, which is what coordinators compare.
func (t *Service) sourceHost(s *raftfsm.State, r *mysqlctl.ReplicaStatus) string {
	leads := func(m raftfsm.Member) bool {
		return t.leadsTo(m, r.SourceHost, r.SourcePort, r.IOState == "Connecting")
	}
	if o := s.External; hostnames.IsName(r.SourceHost) || o != nil && o.Host == r.SourceHost && o.Port == r.SourcePort {
		return r.SourceHost
	}
	p, _ := s.Member(s.Primary)
	// A wrong answer from DNS must not end a working connection to the primary.
	works := r.IOState == "Yes" && r.SourceUUID == s.PrimaryUUID && r.SourcePort == p.MySQLPort
	if leads(p) || works && hostnames.IsName(p.MySQLHost) {
		return p.MySQLHost
	}
	if i := slices.IndexFunc(s.Members, leads); i >= 0 {
		return s.Members[i].MySQLHost
	}
	return r.SourceHost
}

// needlesslyByName reports whether a working channel has the name of primary p although it could have an IP address, as
// after a takeover or an upgrade.
func (t *Service) needlesslyByName(s *raftfsm.State, p raftfsm.Member, c mysqlctl.Channel, trust mysqlctl.Trust) bool {
	known := t.Names.Known(c.Host)
	return len(known) > 0 && !c.Connecting && t.routeAt(s, p, known[0].String(), trust).host != c.Host
}

// namingMonitor reports the source of a replica by the member's host.
type namingMonitor struct {
	mysqld.Monitor
	certs *Service
}

func (m namingMonitor) Status(ctx context.Context) (mysqlctl.Status, error) {
	st, err := m.Monitor.Status(ctx)
	if err == nil && st.Replica != nil && !m.certs.Names.Empty() {
		s := m.certs.Cluster.CachedState()
		st.Replica.SourceHost = m.certs.sourceHost(&s, st.Replica)
	}
	return st, err
}
