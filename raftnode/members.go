package raftnode

import (
	"context"

	"github.com/hashicorp/raft"
)

// Server is a member of the group.
type Server struct {
	ID, Addr string
	Voter    bool
}

// Servers returns the members of the group's latest configuration, which may not be committed yet.
func (n *Node) Servers() []Server {
	conf := n.raft.GetConfiguration().Configuration() // reads a local copy, so it neither fails nor blocks
	servers := make([]Server, 0, len(conf.Servers))
	for _, s := range conf.Servers {
		servers = append(servers, Server{ID: string(s.ID), Addr: string(s.Address), Voter: s.Suffrage == raft.Voter})
	}
	return servers
}

// AddNonvoter adds a member without a vote, or changes the address of a member (which keeps its vote).
// If another member has that address, remove that member first. Like all membership changes, it works
// only on the leader and returns when the change is committed. It returns [ErrNotLeader],
// [ErrOutcomeUnknown], or the error with which Raft refused the change.
func (n *Node) AddNonvoter(ctx context.Context, id, addr string) error {
	_, err := await(ctx, n.stop, func() raft.IndexFuture {
		return n.raft.AddNonvoter(raft.ServerID(id), raft.ServerAddress(addr), 0, enqueueTimeout(ctx))
	})
	return err
}

// Promote makes a member a voter. It first waits up to a second for the member to catch up with the log, and fails
// otherwise: a lagging member would count toward the quorum before it is able to vote.
func (n *Node) Promote(ctx context.Context, id, addr string) error {
	if err := n.peers.awaitEntry(ctx, raft.ServerID(id), n.raft.LastIndex()); err != nil {
		return err
	}
	_, err := await(ctx, n.stop, func() raft.IndexFuture {
		return n.raft.AddVoter(raft.ServerID(id), raft.ServerAddress(addr), 0, enqueueTimeout(ctx))
	})
	return err
}

// Demote takes a member's vote away; it stays a member.
func (n *Node) Demote(ctx context.Context, id string) error {
	_, err := await(ctx, n.stop, func() raft.IndexFuture {
		return n.raft.DemoteVoter(raft.ServerID(id), 0, enqueueTimeout(ctx))
	})
	return err
}

// Remove removes a member from the Raft group. The removed node is not notified, and finds out only by asking other nodes.
func (n *Node) Remove(ctx context.Context, id string) error {
	_, err := await(ctx, n.stop, func() raft.IndexFuture {
		return n.raft.RemoveServer(raft.ServerID(id), 0, enqueueTimeout(ctx))
	})
	return err
}

// TransferLeadership makes a voter the leader and returns when this node has stepped down. That usually
// takes milliseconds, and at most the election timeout. After an error this node may still be the leader.
// The call fails at once if the voter is known to be unresponsive.
func (n *Node) TransferLeadership(ctx context.Context, id, addr string) error {
	if !n.IsLeader() {
		return ErrNotLeader
	}
	if err := n.peers.checkResponsive(raft.ServerID(id)); err != nil {
		return err
	}
	_, err := await(ctx, n.stop, func() raft.Future {
		return n.raft.LeadershipTransferToServer(raft.ServerID(id), raft.ServerAddress(addr))
	})
	n.watchTransfer(err)
	return err
}
