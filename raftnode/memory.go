package raftnode

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"ha/internal/wait"
)

// errNoMemory is what a node answers that has not heard of its own membership.
var errNoMemory = errors.New("this node does not remember to be a member of the group")

// Stranger is a peer at whose address another node answers: its host lost its disks, say.
type Stranger struct{ ID, Addr string }

// mistakes are what comes of hosts that lost their disks. Nobody needs to read them.
type mistakes struct {
	strangers chan Stranger
	callers   chan string
	expects   atomic.Bool // something from the group: it was asked to let this node in
}

func newMistakes() mistakes {
	return mistakes{strangers: make(chan Stranger, 16), callers: make(chan string, 16)}
}

// Strangers brings peers that are not who is at their address, again and again while that lasts.
func (n *Node) Strangers() <-chan Stranger { return n.mistakes.strangers }

// Callers brings addresses of nodes that take this one for a member of their group, while it knows of no
// group: those that do not look who answers, and those that [Node.Called] was told of.
func (n *Node) Callers() <-chan string { return n.mistakes.callers }

// Called notes that the node at addr takes this one for a member of its group.
func (n *Node) Called(addr string) { note(n.mistakes.callers, addr) }

// Expect says that a group was asked to let this node in. Before that a node without a group takes nothing
// that peers send it: it is meant for the one that its host was.
func (n *Node) Expect() { n.mistakes.expects.Store(true) }

// note puts something into a channel that nobody needs to read.
func note[T any](to chan T, what T) {
	select {
	case to <- what:
	default:
	}
}

// Consumer brings what peers ask of this node, but for what is not meant for it.
func (p *patient) Consumer() <-chan raft.RPC { return p.asked }

// SetHeartbeatHandler takes what is called for heartbeats, which go past [patient.Consumer].
func (p *patient) SetHeartbeatHandler(beat func(raft.RPC)) {
	p.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		if p.takes(p.ctx, rpc) {
			beat(rpc)
			wait.Align() // it wakes this process: what else is to be done now and then is done at once
		}
	})
}

// sift passes on what peers ask, until the transport is closed.
func (p *patient) sift() {
	for {
		select {
		case <-p.ctx.Done():
			return
		case rpc := <-p.NetworkTransport.Consumer():
			if !p.takes(p.ctx, rpc) {
				continue
			}
			select {
			case <-p.ctx.Done():
				return
			case p.asked <- rpc:
			}
		}
	}
}

// takes says that a request is for this node, and else answers it. A host whose disks were emptied has a
// new id, but its old one may still be a voter at its address: a peer that does not look who answers takes
// its vote for the old one's, which had promised not to elect anybody without the entries that it had. Raft
// itself votes for everybody as long as it knows no configuration.
func (p *patient) takes(ctx context.Context, rpc raft.RPC) bool {
	header, known := rpc.Command.(raft.WithRPCHeader)
	if known {
		if err := p.n.line.bars(string(header.GetRPCHeader().ID)); err != nil {
			p.refuse(rpc, err)
			return false
		}
	}
	if p.remembers(ctx) {
		return true
	}
	switch rpc.Command.(type) {
	case *raft.RequestVoteRequest, *raft.RequestPreVoteRequest, *raft.TimeoutNowRequest:
	default:
		// The first that a survivor gets of a recovered group is a snapshot without it.
		if p.n.mistakes.expects.Load() || p.n.line.get().Number > 0 {
			return true
		}
	}
	if known {
		note(p.n.mistakes.callers, string(header.GetRPCHeader().Addr))
	}
	p.refuse(rpc, errNoMemory)
	return false
}

func (p *patient) refuse(rpc raft.RPC, why error) {
	if rpc.Reader != nil { // a snapshot
		_, _ = io.Copy(io.Discard, rpc.Reader)
	}
	rpc.Respond(nil, why)
}

// remembers says that this node is, or was, in the newest configuration that it knows.
// One that became a voter has it: [Node.Promote] waits for that.
func (p *patient) remembers(ctx context.Context) bool {
	select {
	case <-p.n.started:
	case <-ctx.Done():
		return false
	}
	for _, s := range p.n.raft.GetConfiguration().Configuration().Servers {
		if string(s.ID) == p.n.cfg.ID {
			return true
		}
	}
	return false
}

// entryWait bounds the wait for a member that is about to vote.
const entryWait = time.Second

// awaitEntry waits until a member has stored an entry that this node has as a leader.
func (p *patient) awaitEntry(ctx context.Context, id raft.ServerID, index uint64) error {
	ctx, cancel := context.WithTimeout(ctx, entryWait)
	defer cancel()
	for {
		if p.n.raft.State() != raft.Leader {
			return ErrNotLeader
		}
		term := p.n.raft.CurrentTerm()
		p.mu.Lock()
		h := p.has[id]
		p.mu.Unlock()
		if h.term == term && h.index >= index {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s has not caught up: it does not get a vote yet", id)
		case <-time.After(10 * time.Millisecond):
		}
	}
}
