package cluster

import (
	"context"
	"net"
	"net/netip"
	"time"

	"ha/gossip"
	"ha/internal/coded"
)

// StartGossip starts announcing this agent to the members and the join addresses. macs returns this host's MAC
// addresses, and dial connects to a peer.
func (cn *Conn) StartGossip(key []byte, macs func() string, dial func(context.Context, string) (net.Conn, error)) (stop func(), err error) {
	cn.macs = macs
	advertise, _ := netip.ParseAddrPort(cn.Config.Advertise) // gossip resolves a host name itself
	lookup := func(ctx context.Context, _, host string) ([]netip.Addr, error) { return cn.Names.Lookup(ctx, host) }
	g, err := gossip.Start(gossip.Config{Meta: cn.meta(), Advertise: advertise, Packets: cn.wire.Packets(), Streams: cn.wire.Gossip(),
		Dial: dial, Key: key, Seeds: cn.Peers, Lookup: lookup, Logger: cn.Log})
	if err != nil {
		return nil, coded.Failed("gossip: %w", err)
	}
	cn.gossip.Store(g)
	return func() {
		if err := g.Stop(); err != nil {
			cn.Log.Debug("cannot stop gossip", "err", err)
		}
	}, nil
}

// meta returns this agent's gossip metadata.
func (cn *Conn) meta() gossip.Meta {
	return gossip.Meta{
		ID:         string(cn.ID),
		Name:       cn.Config.Name,
		Addr:       cn.Config.Advertise,
		Cluster:    cn.ClusterID(),
		Version:    cn.Version,
		Witness:    cn.Config.Witness,
		Generation: cn.Raft.Generation().String(),
		MACs:       cn.macs(),
	}
}

// RunGossip announces changes of this host's MAC addresses, which happen with bonded interfaces, and logs
// an error when another agent uses this node's ID.
func (cn *Conn) RunGossip(ctx context.Context) {
	g := cn.Gossip()
	tick := time.NewTicker(metaInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case why := <-g.Conflict():
			cn.Log.Error("another host has a copy of this agent's data_dir", "why", why)
		case <-tick.C:
			if err := g.SetMeta(cn.meta()); err != nil {
				cn.Log.Warn("cannot announce this host's new MAC addresses", "err", err)
			}
		}
	}
}

// metaInterval is the interval between checks for changed MAC addresses.
const metaInterval = 10 * time.Second
