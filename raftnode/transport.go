package raftnode

import (
	"context"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"ha/wire"
)

// poolSize is how many idle connections are kept to a peer: one for entries, one for heartbeats, one
// for votes.
const poolSize = 3

func newTransport(n *Node) *patient {
	ctx, cancel := context.WithCancel(context.Background())
	tc := &raft.NetworkTransportConfig{
		Stream:          &streamLayer{Listener: n.cfg.Listener, addr: n.cfg.Addr, dial: n.cfg.Dial, strangers: n.mistakes.strangers, ctx: ctx, cancel: cancel},
		MaxPool:         poolSize,
		Timeout:         n.cfg.Timing.RPC,
		MaxRPCsInFlight: 1,                            // pipelining can wedge a follower for ever (hashicorp/raft#612)
		Logger:          newQuietLogger(n.cfg.Logger), // Raft reports what matters, once more
	}
	p := &patient{NetworkTransport: raft.NewNetworkTransportWithConfig(tc), n: n, ctx: ctx, asked: make(chan raft.RPC), beats: newSpacing(n.cfg.Timing.Heartbeat / 3), lost: map[raft.ServerID]bool{}, has: map[raft.ServerID]held{}}
	go p.sift()
	return p
}

// streamLayer is how Raft dials and listens.
type streamLayer struct {
	net.Listener
	addr      string
	dial      func(ctx context.Context, addr string) (net.Conn, error)
	strangers chan<- Stranger
	ctx       context.Context
	cancel    context.CancelFunc
}

// Addr returns the address that peers use, not the one that is bound (which may be 0.0.0.0): Raft tells
// it to them.
func (s *streamLayer) Addr() net.Addr { return address(s.addr) }

// Dial connects to a node, and to nobody else at its address: another one's word must not
// count as its own.
func (s *streamLayer) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(s.ctx, timeout)
	defer cancel()
	id, addr, _ := strings.Cut(string(to), idMark)
	conn, err := s.dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	if err := wire.CheckNode(conn, id); err != nil {
		conn.Close()
		select {
		case s.strangers <- Stranger{id, addr}:
		default: // nobody reads them
		}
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

// idMark stands between id and address where Raft's transport keeps an address: so
// it keeps connections by id as well, and dialling knows who is meant.
const idMark = "@"

// meant gives a peer's id and its address at the time of dialling, so that a host may
// move. Raft itself sends what is for an id to an address, whoever is there.
func (p *patient) meant(id raft.ServerID, addr raft.ServerAddress) raft.ServerAddress {
	if p.n.cfg.Resolve != nil {
		if now, ok := p.n.cfg.Resolve(string(id)); ok {
			addr = raft.ServerAddress(now)
		}
	}
	return raft.ServerAddress(string(id) + idMark + string(addr))
}
