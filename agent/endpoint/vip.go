// Package endpoint routes clients to the primary: with virtual IPs, with commands that move other addresses, and with
// hooks. It connects each of the three to role changes and to the lease. Start at vip.go.
//
// The mechanisms are in packages vip, address and hook. Health checks for load balancers are in agent/monitor, and `ha
// router` is in package router.
package endpoint

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"ha/agent/cluster/rpc"
	"ha/agent/component"
	"ha/agent/node/lease"
	"ha/api"
	"ha/gossip"
	"ha/internal/coded"
	"ha/raftfsm"
	"ha/vip"
)

// VIP assigns the virtual IPs to this host for as long as the node's lease is valid.
type VIP struct {
	*component.Env
	vip    *vip.Manager // nil if none are configured
	gossip func() *gossip.Gossip
	// unserved are the virtual IPs that mysqld does not listen on.
	unserved atomic.Pointer[[]raftfsm.Problem]
}

// Run manages the addresses until ctx ends.
func (svc *VIP) Run(ctx context.Context) error {
	if svc.vip == nil {
		return nil
	}
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return svc.vip.Run(ctx) })
	component.RunAll(ctx, svc.watchServed, svc.shareConnected)
	return group.Wait()
}

// Close releases the resources that [OpenVIP] acquired.
func (svc *VIP) Close() {
	if svc.vip != nil {
		svc.vip.Close()
	}
}

// Problems reports virtual IPs that cannot be assigned to this host, or that mysqld does not listen on.
func (svc *VIP) Problems() (out []raftfsm.Problem) {
	if svc.vip == nil {
		return nil
	}
	for _, s := range svc.vip.Status() {
		if s.Code != "" {
			out = append(out, raftfsm.Problem{Code: s.Code, Text: s.Problem})
		}
	}
	if p := svc.unserved.Load(); p != nil {
		out = append(out, *p...)
	}
	return out
}

// Routes adds the route on which other agents send the list of clients that are connected to a virtual IP.
func (svc *VIP) Routes(mux *http.ServeMux) {
	mux.HandleFunc("POST "+api.PathConnected, rpc.Post(svc.receiveConnected))
}

// Promoted assigns the primary's virtual IPs to this host until the lease ends.
func (svc *VIP) Promoted(_ uint64, until time.Duration) {
	if svc.vip != nil {
		svc.vip.Hold(vip.Primary, until)
	}
}

// Demoted releases the primary's virtual IPs. succession is true if a new primary is expected soon.
func (svc *VIP) Demoted(succession bool) {
	switch {
	case svc.vip == nil:
	case succession:
		svc.vip.Yield(vip.Primary)
	default:
		svc.vip.Drop(vip.Primary)
	}
}

// FillReport adds the state of the virtual IPs.
func (svc *VIP) FillReport(r *raftfsm.Report) {
	if svc.vip != nil {
		r.VIPs = svc.vipReports()
	}
}

// HoldForReaders holds the readers' virtual IP until the given time since boot, or releases it if that is 0.
func (svc *VIP) HoldForReaders(until time.Duration) {
	switch {
	case svc.vip == nil:
	case until > 0:
		svc.vip.Hold(vip.Reader, until)
	default:
		svc.vip.Drop(vip.Reader)
	}
}

// OpenVIP prepares to manage the virtual IPs. The agent calls it at startup, so that a host that cannot assign
// them fails immediately and not at the first failover. A nil clock means the host's clock.
func OpenVIP(env *component.Env, clock lease.Clock, gossip func() *gossip.Gossip) (*VIP, error) {
	svc := &VIP{Env: env, gossip: gossip}
	if len(svc.Config.VIPs) == 0 {
		return svc, nil
	}
	c := vip.Config{Addresses: svc.Config.VIPAddresses(), Member: svc.isMemberMAC, First: svc.isAlone, Changed: svc.vipChanged, Log: svc.Log}
	if clock != nil {
		c.Boottime = clock.Boottime
	}
	m, err := vip.Open(c)
	if e, ok := errors.AsType[*coded.Error](err); ok {
		named := *e
		named.Msg = "virtual IP"
		return nil, &named
	}
	if err != nil {
		return nil, coded.Failed("virtual IP: %w", err)
	}
	svc.vip = m
	return svc, nil
}

// vipChanged records in the cluster's history that a virtual IP was assigned or has a problem, and sends a report.
func (svc *VIP) vipChanged(s vip.Status) {
	switch {
	case s.Code != "":
		svc.Cluster.Record(s.Problem)
	case s.Held:
		svc.Cluster.Record(fmt.Sprintf("virtual IP %s (%s) is here, on %s", s.Addr, s.Role, s.Interface))
	}
	svc.ReportNow()
}

// vipReports returns the state of the virtual IPs for this node's report.
func (svc *VIP) vipReports() []raftfsm.VIPReport {
	var out []raftfsm.VIPReport
	for _, s := range svc.vip.Status() {
		out = append(out, raftfsm.VIPReport{Addr: s.Addr.String(), Reader: s.Role == vip.Reader, Interface: s.Interface, Held: s.Held})
	}
	return out
}

// MACs returns the MAC addresses that gossip announces for this host.
func (svc *VIP) MACs() string {
	if svc.vip == nil {
		return ""
	}
	var out []string
	for _, mac := range svc.vip.MACs() {
		out = append(out, mac.String())
	}
	return strings.Join(out[:min(len(out), maxMACs)], " ")
}

// maxMACs limits how many MAC addresses an agent announces, so that its gossip metadata fits in one packet.
const maxMACs = 8

// isAlone reports whether no other member has a mysqld, in which case no other member can have held a virtual IP.
func (svc *VIP) isAlone() bool {
	s := svc.Cluster.CachedState()
	return len(s.DataMembers()) <= 1
}

// isMemberMAC reports whether mac belongs to another agent that is alive or left less than an hour ago.
func (svc *VIP) isMemberMAC(mac net.HardwareAddr) bool {
	g := svc.gossip()
	return g != nil && slices.ContainsFunc(g.Peers(), func(p gossip.Peer) bool { return slices.Contains(strings.Fields(p.MACs), mac.String()) })
}

// vipProbeTimeout is how long to wait for a virtual IP to stop answering before concluding that another host
// owns it. It is longer than a lease, so an address left over from a stopped cluster expires in time.
const vipProbeTimeout = 8 * time.Second

// CheckUnused fails if another host is using one of the virtual IPs. The check keeps a new, empty server from taking
// the address away from a running cluster.
func (svc *VIP) CheckUnused(ctx context.Context) error {
	if svc.vip == nil || svc.Config.Follow { // the external source holds the address until the cutover
		return nil
	}
	claims, err := svc.vip.Probe(ctx, vipProbeTimeout)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		return coded.Failed("check whether the virtual IP is in use: %w", err)
	case len(claims) > 0:
		return coded.Refused(coded.CodeVIPAnswers,
			"another host has the virtual IP %s: a cluster already exists, or the address is used for something else", claims[0]).
			WithHint("to join its cluster start the agent with --join and the address of one of its agents; " +
				"to bootstrap a new cluster choose another virtual IP")
	}
	return nil
}
