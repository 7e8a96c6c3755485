// This file rejects RPCs and votes that are meant for the former identity of a wiped host.

package raftnode

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"ha/internal/wait"
)

// errNotMember is the error with which a node rejects RPCs if its own Raft configuration does not list it.
var errNotMember = errors.New("this node has no record of being a member of the group")

// ReplacedPeer is a peer whose address now belongs to another node, for example after its disks were wiped.
type ReplacedPeer struct{ ID, Addr string }

// mismatches reports when peers mistake a wiped host for the node that it used to be. Its channels need no reader.
type mismatches struct {
	replaced chan ReplacedPeer
	callers  chan string
	joining  atomic.Bool // this node has asked to join a group
}

func newMismatches() mismatches {
	return mismatches{replaced: make(chan ReplacedPeer, 16), callers: make(chan string, 16)}
}

// ReplacedPeers returns a channel that receives a peer each time that a different node answers at its address.
func (n *Node) ReplacedPeers() <-chan ReplacedPeer { return n.mismatches.replaced }

// Callers returns a channel with the addresses of peers that treat this node as a member although it is in no Raft
// group. An address is sent when this node rejects an RPC from that peer, or when [Node.Called] is called.
func (n *Node) Callers() <-chan string { return n.mismatches.callers }

// Called records that the node at addr treats this node as a member of its group.
func (n *Node) Called(addr string) { trySend(n.mismatches.callers, addr) }

// ExpectJoin records that this node has asked to join a Raft group. Before that, a node without a group rejects
// all RPCs, because they can only be meant for a node that used to run at the same address.
func (n *Node) ExpectJoin() { n.mismatches.joining.Store(true) }

// trySend sends without blocking. It drops the value if the channel is full.
func trySend[T any](to chan<- T, what T) {
	select {
	case to <- what:
	default:
	}
}

// Consumer returns the incoming RPCs that are meant for this node.
func (p *transport) Consumer() <-chan raft.RPC { return p.incoming }

// SetHeartbeatHandler sets the handler for heartbeats, which bypass [transport.Consumer].
func (p *transport) SetHeartbeatHandler(beat func(raft.RPC)) {
	p.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		if p.accepts(rpc) {
			beat(rpc)
			wait.Align() // the process is awake anyway, so run periodic work now
		}
	})
}

// filterRPCs forwards accepted RPCs to Raft until the transport is closed.
func (p *transport) filterRPCs() {
	for {
		select {
		case <-p.ctx.Done():
			return
		case rpc := <-p.NetworkTransport.Consumer():
			if !p.accepts(rpc) {
				continue
			}
			select {
			case <-p.ctx.Done():
				return
			case p.incoming <- rpc:
			}
		}
	}
}

// accepts reports whether an RPC is meant for this node, and rejects the RPC if not. A wiped host gets a new id, but
// its old id may still be a voter, and Raft grants every vote while it has no configuration. A peer that does not
// verify ids would count such a vote as the old node's, and could be elected although it lacks entries that the
// old node had acknowledged.
func (p *transport) accepts(rpc raft.RPC) bool {
	header, known := rpc.Command.(raft.WithRPCHeader)
	if known {
		if err := p.n.generation.checkPeer(string(header.GetRPCHeader().ID)); err != nil {
			p.refuse(rpc, err)
			return false
		}
	}
	if p.isMember(p.ctx) {
		return true
	}
	switch rpc.Command.(type) {
	case *raft.RequestVoteRequest, *raft.RequestPreVoteRequest, *raft.TimeoutNowRequest:
	default:
		// A node that is not yet in its own configuration must accept entries if it is joining or survived a recovery.
		if p.n.mismatches.joining.Load() || p.n.generation.get().Number > 0 {
			return true
		}
	}
	if known {
		trySend(p.n.mismatches.callers, string(header.GetRPCHeader().Addr))
	}
	p.refuse(rpc, errNotMember)
	return false
}

func (p *transport) refuse(rpc raft.RPC, why error) {
	if rpc.Reader != nil { // a snapshot
		_, _ = io.Copy(io.Discard, rpc.Reader)
	}
	rpc.Respond(nil, why)
}

// isMember reports whether this node is listed in its own latest Raft configuration. A voter always
// is, because [Node.Promote] waits until the node has received that configuration.
func (p *transport) isMember(ctx context.Context) bool {
	select {
	case <-p.n.started:
	case <-ctx.Done():
		return false
	}
	return slices.ContainsFunc(p.n.Servers(), func(s Server) bool { return s.ID == p.n.cfg.ID })
}

// entryWait is how long [Node.Promote] waits for a member to catch up.
const entryWait = time.Second

// awaitEntry waits until a member has stored this leader's entry at index.
func (p *transport) awaitEntry(ctx context.Context, id raft.ServerID, index uint64) error {
	ctx, cancel := context.WithTimeout(ctx, entryWait)
	defer cancel()
	for {
		if p.n.raft.State() != raft.Leader {
			return ErrNotLeader
		}
		term := p.n.raft.CurrentTerm()
		p.mu.Lock()
		h := p.matched[id]
		p.mu.Unlock()
		if h.term == term && h.index >= index {
			return nil
		}
		if !wait.Sleep(ctx, 10*time.Millisecond) {
			return fmt.Errorf("%s has not caught up with the Raft log, so it cannot become a voter yet", id)
		}
	}
}
