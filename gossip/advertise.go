package gossip

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"ha/internal/wait"
)

// nameInterval is the interval between checks that this agent's name still has the same address.
const nameInterval = 5 * time.Second

// session is a memberlist and the address that it advertises, which memberlist cannot change.
type session struct {
	*transport
	list *memberlist.Memberlist
	at   netip.AddrPort
	// replaced is set when a new session begins. The timers of the old memberlist can still fire afterwards.
	replaced atomic.Bool
}

var _ memberlist.NodeAwareTransport = (*session)(nil)

func (s *session) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return s.at.Addr().AsSlice(), int(s.at.Port()), nil
}

// Shutdown leaves the transport open for the next session.
func (s *session) Shutdown() error { return nil }

// advertise replaces the current session, if any, by one at the given address.
func (g *Gossip) advertise(at netip.AddrPort) (err error) {
	if at.Addr().IsUnspecified() || at.Port() == 0 {
		return fmt.Errorf("gossip: %s is not an address that peers can reach", at)
	}
	g.update.Lock()
	defer g.update.Unlock()
	if old := g.session.Swap(nil); old != nil {
		old.replaced.Store(true)
		_ = old.list.Shutdown() // never fails
		g.mu.Lock()
		clear(g.peers) // so that the new session contacts them
		g.mu.Unlock()
	}
	s := &session{transport: g.tr, at: at}
	mc := g.cfg.memberlistConfig(at)
	mc.Keyring, mc.Transport = g.keys, s
	d := delegate{g, s}
	mc.Delegate = d
	mc.Events = d
	mc.Conflict = d
	s.list, err = memberlist.Create(mc)
	if err != nil {
		return fmt.Errorf("gossip: %w", err)
	}
	g.session.Store(s)
	return nil
}

// followName advertises the address of this agent's host name, once the name resolves and whenever its address changes.
func (g *Gossip) followName() {
	for failing := false; ; {
		err := g.checkName()
		if err != nil && !failing && g.ctx.Err() == nil {
			g.cfg.Logger.Warn("gossip: waiting for this agent's advertised name to resolve", "advertise", g.cfg.Meta.Addr, "err", err)
		}
		pause := nameInterval
		if failing = err != nil; failing {
			pause = rejoinInterval
		}
		if wait.Idle(g.ctx, pause) != nil {
			return
		}
	}
}

func (g *Gossip) checkName() error {
	addrs, err := g.resolve(g.ctx, g.cfg.Meta.Addr)
	if err != nil {
		return err
	}
	if public := slices.DeleteFunc(slices.Clone(addrs), isLoopback); len(public) > 0 {
		addrs = public
	} else if source := g.sourceAddress(); source.IsValid() {
		addrs = []netip.AddrPort{netip.AddrPortFrom(source, addrs[0].Port())}
	}
	if s := g.session.Load(); s != nil && (slices.Contains(addrs, s.at) || isLoopback(addrs[0]) && !isLoopback(s.at)) {
		return nil
	}
	at := slices.MinFunc(addrs, func(a, b netip.AddrPort) int { return a.Addr().BitLen() - b.Addr().BitLen() }) // prefer IPv4, as net.Listen does
	g.cfg.Logger.Info("gossip: this agent's advertised name has resolved", "advertise", g.cfg.Meta.Addr, "addr", at)
	return g.advertise(at)
}

func isLoopback(a netip.AddrPort) bool { return a.Addr().IsLoopback() }

// sourceAddress returns the address from which this host reaches a seed on another host, if there is one. It is
// needed where /etc/hosts maps the host's own name to a loopback address, as on Debian.
func (g *Gossip) sourceAddress() netip.Addr {
	if g.cfg.Seeds == nil {
		return netip.Addr{}
	}
	for _, seed := range g.cfg.Seeds() {
		ctx, cancel := context.WithTimeout(g.ctx, streamTimeout)
		addrs, _ := g.resolve(ctx, seed)
		cancel()
		for _, to := range slices.DeleteFunc(addrs, isLoopback) {
			if conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(to)); err == nil { // sends no packet
				from, _ := netip.ParseAddrPort(conn.LocalAddr().String())
				_ = conn.Close()
				return from.Addr()
			}
		}
	}
	return netip.Addr{}
}
