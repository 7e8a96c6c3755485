package raftnode

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"ha/internal/wire"
)

// poolSize is how many idle connections are kept to a peer: one for entries, one for heartbeats, one
// for votes.
const poolSize = 3

func newTransport(n *Node) *transport {
	ctx, cancel := context.WithCancel(context.Background())
	tc := &raft.NetworkTransportConfig{
		Stream:          &streamLayer{Listener: n.cfg.Listener, addr: n.cfg.Addr, dial: n.cfg.Dial, replaced: n.mismatches.replaced, ctx: ctx, cancel: cancel},
		MaxPool:         poolSize,
		Timeout:         n.cfg.Timing.RPC,
		MaxRPCsInFlight: 1,                                        // pipelining can block a follower forever (hashicorp/raft#612)
		Logger:          newLogger(n.cfg.Logger, slog.LevelDebug), // Raft logs the important errors itself
	}
	p := &transport{
		NetworkTransport: raft.NewNetworkTransportWithConfig(tc),
		n:                n,
		ctx:              ctx,
		incoming:         make(chan raft.RPC),
		beats:            newHeartbeatLimiter(n.cfg.Timing.Heartbeat / 3),
		lost:             map[raft.ServerID]bool{},
		matched:          map[raft.ServerID]matchIndex{},
	}
	go p.filterRPCs()
	return p
}

// streamLayer implements raft.StreamLayer, through which Raft opens and accepts connections.
type streamLayer struct {
	net.Listener
	addr     string
	dial     func(ctx context.Context, addr string) (net.Conn, error)
	replaced chan<- ReplacedPeer
	ctx      context.Context
	cancel   context.CancelFunc
}

// Addr returns the address that Raft advertises to peers, not the bound one (which may be 0.0.0.0).
func (s *streamLayer) Addr() net.Addr { return address(s.addr) }

// Dial connects to a node and verifies its id, so that another node at its address cannot answer for it.
func (s *streamLayer) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(s.ctx, timeout)
	defer cancel()
	id, addr, _ := strings.Cut(string(to), idSeparator)
	conn, err := s.dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	if err := wire.CheckNode(conn, id); err != nil {
		conn.Close()
		trySend(s.replaced, ReplacedPeer{id, addr})
		return nil, fmt.Errorf("dial %s: %w", addr, err)
	}
	return conn, nil
}

func (s *streamLayer) Close() error {
	s.cancel()
	return s.Listener.Close()
}

type address string

func (address) Network() string  { return "tcp" }
func (a address) String() string { return string(a) }

// idSeparator separates the node id from the address in "id@address", which is what Raft's transport dials. This
// tells Dial which id to expect, and keeps the pooled connections of different ids apart.
const idSeparator = "@"

// target returns the "id@address" at which to dial a peer. It prefers the peer's current address to the one in the
// Raft configuration, so that a host can change its address.
func (p *transport) target(id raft.ServerID, addr raft.ServerAddress) raft.ServerAddress {
	if p.n.cfg.Resolve != nil {
		if now, ok := p.n.cfg.Resolve(string(id)); ok {
			addr = raft.ServerAddress(now)
		}
	}
	return raft.ServerAddress(string(id) + idSeparator + string(addr))
}

// transport wraps Raft's transport to filter RPCs and to retry at a fixed interval. Raft backs off
// for up to 10 s, during which a returning voter gets heartbeats but no entries. If another voter
// failed then, a leader with a majority could not commit.
//
// To Raft, the retries look like one slow call. They stop when this node loses leadership or the peer is removed.
type transport struct {
	*raft.NetworkTransport
	n        *Node
	ctx      context.Context // cancelled on close
	incoming chan raft.RPC   // accepted RPCs, for Raft
	beats    *heartbeatLimiter
	alive    atomic.Pointer[func(id string)] // see [Node.OnAnswer]

	mu      sync.Mutex
	lost    map[raft.ServerID]bool // peers that do not respond or cannot write
	matched map[raft.ServerID]matchIndex
}
