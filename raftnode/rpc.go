package raftnode

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// retryPause is the delay before a failed RPC is retried.
const retryPause = 100 * time.Millisecond

// matchIndex is how much of this node's log a peer acknowledged in a term.
type matchIndex struct{ term, index uint64 }

// AppendEntries retries until the peer responds. Heartbeats are not retried: Raft sends them often
// enough, and needs to see them fail.
func (p *transport) AppendEntries(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	try := func() error {
		err := p.send(id, addr, req, resp)
		// The peer's term and log match, but it could not write the entries. Return an error, because Raft
		// would otherwise send it older entries, with growing backoff.
		if err == nil && len(req.Entries) > 0 && !resp.Success && !resp.NoRetryBackoff && resp.Term <= req.Term {
			return fmt.Errorf("%s cannot store the entries sent to it", id)
		}
		return err
	}
	if isHeartbeat(req) {
		if !p.beats.wait(id, p.n.stop) {
			return raft.ErrTransportShutdown
		}
		err := try()
		if notify := p.alive.Load(); err == nil && notify != nil {
			(*notify)(string(id))
		}
		return err
	}
	return p.retry(id, addr, req.Term, try)
}

// isHeartbeat reports whether a request is a heartbeat, which has neither entries nor a log position.
func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return req.PrevLogEntry == 0 && len(req.Entries) == 0 && req.LeaderCommitIndex == 0
}

// send sends entries or a heartbeat, unless this node's disk hangs: see [Node.watchDisk].
func (p *transport) send(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if p.n.muted.Load() {
		return errHangs
	}
	err := p.call(id, func() error { return p.NetworkTransport.AppendEntries(id, p.target(id, addr), req, resp) })
	if err == nil && resp.Success && !isHeartbeat(req) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.matched[id] = matchIndex{req.Term, req.PrevLogEntry + uint64(len(req.Entries))}
	}
	return err
}

// RequestVote requests a vote, unless this node's disk is too full for it to lead.
func (p *transport) RequestVote(id raft.ServerID, addr raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if p.n.store.disk.isStuck() {
		return errFull
	}
	return p.call(id, func() error { return p.NetworkTransport.RequestVote(id, p.target(id, addr), req, resp) })
}

// RequestPreVote asks a peer whether it would vote for this node, unless this node's disk is too full for it to lead.
func (p *transport) RequestPreVote(id raft.ServerID, addr raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if p.n.store.disk.isStuck() {
		return errFull
	}
	return p.call(id, func() error { return p.NetworkTransport.RequestPreVote(id, p.target(id, addr), req, resp) })
}

// TimeoutNow asks a voter to start an election at once.
func (p *transport) TimeoutNow(id raft.ServerID, addr raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	return p.call(id, func() error { return p.NetworkTransport.TimeoutNow(id, p.target(id, addr), req, resp) })
}

// InstallSnapshot waits until the peer is reachable, and then sends the snapshot once: its reader cannot be rewound.
func (p *transport) InstallSnapshot(
	id raft.ServerID, addr raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	// Test whether the peer is reachable with the smallest request, a heartbeat for this term.
	hello := raft.AppendEntriesRequest{RPCHeader: req.RPCHeader, Term: req.Term}
	err := p.retry(id, addr, req.Term, func() error {
		return p.send(id, addr, &hello, &raft.AppendEntriesResponse{})
	})
	if err != nil {
		return err
	}
	return p.NetworkTransport.InstallSnapshot(id, p.target(id, addr), req, resp, data)
}

func (p *transport) retry(id raft.ServerID, addr raft.ServerAddress, term uint64, try func() error) error {
	for {
		err := try()
		p.setLost(id, err != nil)
		if err == nil || !p.shouldRetry(id, addr, term) {
			return err
		}
		select {
		case <-time.After(retryPause):
		case <-p.n.stop:
			return err
		}
	}
}

// shouldRetry reports whether this node still leads in term and the peer is still a member at addr.
func (p *transport) shouldRetry(id raft.ServerID, addr raft.ServerAddress, term uint64) bool {
	<-p.n.started
	r := p.n.raft
	if r.State() != raft.Leader || r.CurrentTerm() != term {
		return false
	}
	return slices.ContainsFunc(p.n.Servers(), func(s Server) bool { return s.ID == string(id) && s.Addr == string(addr) })
}

func (p *transport) setLost(id raft.ServerID, lost bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if lost {
		p.lost[id] = true
	} else {
		delete(p.lost, id)
	}
}

// checkResponsive returns an error if the peer does not respond or cannot write. Leadership must not be transferred
// to such a peer, because a second attempt would block Raft forever (hashicorp/raft#696).
func (p *transport) checkResponsive(id raft.ServerID) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.lost[id] {
		return fmt.Errorf("%s does not respond, or cannot store entries", id)
	}
	return nil
}
