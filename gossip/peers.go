package gossip

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/memberlist"
)

// Peer is another agent of our cluster, as far as gossip knows.
type Peer struct {
	Meta
	// Alive is false if the peer does not answer, or has left.
	Alive bool
	// Since is when Alive last changed, by the local clock.
	Since time.Time
}

// deadRetention is how long a dead peer is remembered.
const deadRetention = time.Hour

// peer is a Peer with the address that memberlist has for it.
type peer struct {
	Peer
	at netip.AddrPort
}

// Peers returns the other agents of this cluster, sorted by ID. A dead agent stays listed for an hour.
// Agents that belong to another cluster are returned by [Gossip.Foreign] instead.
func (g *Gossip) Peers() []Peer { return g.listed(false) }

// Peer returns the agent with the given ID, if [Gossip.Peers] lists it.
func (g *Gossip) Peer(id string) (Peer, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if p := g.peers[id]; p != nil && !g.foreign(p.Meta) {
		return p.Peer, true
	}
	return Peer{}, false
}

// Locate returns the IP address of the live peer that advertises addr. g may be nil.
func (g *Gossip) Locate(addr string) (netip.AddrPort, bool) {
	if g == nil {
		return netip.AddrPort{}, false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, p := range g.peers {
		if p.Alive && p.Addr == addr && !g.foreign(p.Meta) {
			return p.at, true
		}
	}
	return netip.AddrPort{}, false
}

// Foreign returns the peers that share the secret but belong to another cluster, sorted by ID. It is
// empty while this agent belongs to no cluster.
func (g *Gossip) Foreign() []Peer { return g.listed(true) }

func (g *Gossip) listed(foreign bool) []Peer {
	g.mu.Lock()
	defer g.mu.Unlock()
	var list []Peer
	for id, p := range g.peers {
		if !p.Alive && time.Since(p.Since) > deadRetention {
			delete(g.peers, id)
			continue
		}
		if g.foreign(p.Meta) == foreign {
			list = append(list, p.Peer)
		}
	}
	slices.SortFunc(list, func(a, b Peer) int { return strings.Compare(a.ID, b.ID) })
	return list
}

// foreign reports whether m belongs to another cluster. The caller holds g.mu.
func (g *Gossip) foreign(m Meta) bool {
	return m.Cluster != "" && g.meta.Cluster != "" && m.Cluster != g.meta.Cluster
}

// Conflict returns a channel that reports another live agent with this node's ID, as after a data directory is copied.
func (g *Gossip) Conflict() <-chan string { return g.conflict }

// updatePeer records a memberlist event for a peer.
func (g *Gossip) updatePeer(n *memberlist.Node, alive bool) {
	if n.Name == g.cfg.Meta.ID {
		return
	}
	m, err := decodeMeta(n.Meta)
	if err != nil {
		g.cfg.Logger.Warn("gossip: peer ignored", "node", n.Name, "addr", n.Address(), "err", err)
		return
	}
	m.ID = n.Name

	g.mu.Lock()
	old := g.peers[m.ID]
	p := &peer{Peer: Peer{Meta: m, Alive: alive, Since: time.Now()}, at: nodeAddr(n)}
	if old != nil && old.Alive == alive {
		p.Since = old.Since
	}
	g.peers[m.ID] = p
	foreign := g.foreign(m)
	g.mu.Unlock()

	g.report(old, p, foreign)
}

// report logs that a peer joined, left, or belongs to another cluster.
func (g *Gossip) report(old, p *peer, foreign bool) {
	log := g.cfg.Logger.With("node", p.ID, "name", p.Name, "addr", p.at)
	came := p.Alive && (old == nil || !old.Alive)
	switch {
	case foreign && (came || old != nil && old.Cluster != p.Cluster):
		log.Warn("gossip: peer of another cluster found: it uses the same secret as this cluster", "cluster", p.Cluster)
	case foreign:
	case came:
		log.Info("gossip: peer is alive")
	case !p.Alive && old != nil && old.Alive:
		log.Info("gossip: peer does not answer")
	}
}

// duplicateGrace is how long another address must use this agent's ID before that counts as a conflict.
// After a host changes its address, its peers briefly still know the ID at the old address.
const duplicateGrace = 2 * time.Second

// recordDuplicate records that an agent at another address uses this agent's ID.
func (g *Gossip) recordDuplicate(n *memberlist.Node) {
	at, now := nodeAddr(n), time.Now()
	g.mu.Lock()
	first, known := g.duplicates[at]
	if !known {
		g.duplicates[at] = now
	}
	g.mu.Unlock()
	if !known || now.Sub(first) < duplicateGrace {
		return
	}
	select {
	case g.conflict <- fmt.Sprintf("node id %s is also used by the agent at %s", n.Name, at):
	default:
	}
}

// duplicatesDue returns the other addresses that used this agent's ID and are due for a recheck. It drops old entries.
func (g *Gossip) duplicatesDue() []netip.AddrPort {
	g.mu.Lock()
	defer g.mu.Unlock()
	var due []netip.AddrPort
	for at, first := range g.duplicates {
		switch age := time.Since(first); {
		case age > 5*duplicateGrace:
			delete(g.duplicates, at)
		case age > duplicateGrace:
			due = append(due, at)
		}
	}
	return due
}

func nodeAddr(n *memberlist.Node) netip.AddrPort {
	ip, _ := netip.AddrFromSlice(n.Addr)
	return netip.AddrPortFrom(ip.Unmap(), n.Port)
}

// delegate receives memberlist's callbacks. Its methods must not call memberlist, which holds its own locks during some callbacks.
type delegate struct {
	g       *Gossip
	session *session
}

func (d delegate) NodeMeta(int) []byte {
	d.g.mu.Lock()
	defer d.g.mu.Unlock()
	b, _ := d.g.meta.encode() // cannot fail: the metadata was validated when it was set
	return b
}

func (d delegate) NotifyJoin(n *memberlist.Node)   { d.update(n, true) }
func (d delegate) NotifyUpdate(n *memberlist.Node) { d.update(n, true) }
func (d delegate) NotifyLeave(n *memberlist.Node)  { d.update(n, false) }

func (d delegate) update(n *memberlist.Node, alive bool) {
	if !d.session.replaced.Load() {
		d.g.updatePeer(n, alive)
	}
}

func (d delegate) NotifyConflict(existing, other *memberlist.Node) {
	if existing.Name == d.g.cfg.Meta.ID {
		d.g.recordDuplicate(other)
	}
}

func (delegate) NotifyMsg([]byte)                {}
func (delegate) GetBroadcasts(_, _ int) [][]byte { return nil }
func (delegate) LocalState(bool) []byte          { return nil }
func (delegate) MergeRemoteState([]byte, bool)   {}
