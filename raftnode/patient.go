package raftnode

import (
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// retryPause is how long after a failure a peer is tried again.
const retryPause = 100 * time.Millisecond

// patient keeps trying to reach a peer where Raft would wait longer and longer, in the end 10 s, before
// it sends entries again. For that long a voter that is back (its heartbeats are, at once) would be none:
// if another one fails meanwhile, a leader with a majority could commit nothing.
//
// To Raft it looks like a call that takes long. It ends with the leadership or the peer's membership.
type patient struct {
	*raft.NetworkTransport
	n     *Node
	ctx   context.Context // until it is closed
	asked chan raft.RPC   // what Raft is to answer
	beats *spacing
	alive atomic.Pointer[func(id string)] // see [Node.OnAnswer]

	mu   sync.Mutex
	lost map[raft.ServerID]bool // peers that do not answer, or do not store
	has  map[raft.ServerID]held
}

// held is how much of this node's log a peer has, as it said to the leader of a term.
type held struct{ term, index uint64 }

// AppendEntries sends entries until the peer answers. Heartbeats are not held up: Raft tries them often
// enough, and needs to know.
func (p *patient) AppendEntries(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	try := func() error {
		err := p.send(id, addr, req, resp)
		// The peer is in this term and its log fits, but its store did not take the entries. Raft would
		// send it older ones, less and less often.
		if err == nil && len(req.Entries) > 0 && !resp.Success && !resp.NoRetryBackoff && resp.Term <= req.Term {
			return fmt.Errorf("%s does not store what it is sent", id)
		}
		return err
	}
	if req.PrevLogEntry == 0 && len(req.Entries) == 0 && req.LeaderCommitIndex == 0 { // as Raft tells a heartbeat
		if !p.beats.rest(id, p.n.stop) {
			return raft.ErrTransportShutdown
		}
		err := try()
		if tell := p.alive.Load(); err == nil && tell != nil {
			(*tell)(string(id))
		}
		return err
	}
	return p.persist(id, addr, req.Term, try)
}

// send sends entries or a heartbeat, unless this node's disk hangs: see [Node.watchDisk].
func (p *patient) send(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if p.n.muted.Load() {
		return errHangs
	}
	err := p.speak(id, func() error { return p.NetworkTransport.AppendEntries(id, p.meant(id, addr), req, resp) })
	if err == nil && resp.Success {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.has[id] = held{req.Term, req.PrevLogEntry + uint64(len(req.Entries))}
	}
	return err
}

// RequestVote asks for a vote, unless this node could not store what it would lead to.
func (p *patient) RequestVote(id raft.ServerID, addr raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if p.n.store.disk.isStuck() {
		return errFull
	}
	return p.speak(id, func() error { return p.NetworkTransport.RequestVote(id, p.meant(id, addr), req, resp) })
}

// RequestPreVote asks whether a vote would be given.
func (p *patient) RequestPreVote(id raft.ServerID, addr raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if p.n.store.disk.isStuck() {
		return errFull
	}
	return p.speak(id, func() error { return p.NetworkTransport.RequestPreVote(id, p.meant(id, addr), req, resp) })
}

// TimeoutNow tells a voter to stand for election at once.
func (p *patient) TimeoutNow(id raft.ServerID, addr raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	return p.speak(id, func() error { return p.NetworkTransport.TimeoutNow(id, p.meant(id, addr), req, resp) })
}

// InstallSnapshot waits until the peer can be reached. The sending itself is tried once: data is not
// read twice.
func (p *patient) InstallSnapshot(id raft.ServerID, addr raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	// The least that a peer answers: a heartbeat of this term.
	hello := raft.AppendEntriesRequest{RPCHeader: req.RPCHeader, Term: req.Term, Leader: req.Leader}
	err := p.persist(id, addr, req.Term, func() error {
		return p.send(id, addr, &hello, &raft.AppendEntriesResponse{})
	})
	if err != nil {
		return err
	}
	return p.NetworkTransport.InstallSnapshot(id, p.meant(id, addr), req, resp, data)
}

func (p *patient) persist(id raft.ServerID, addr raft.ServerAddress, term uint64, try func() error) error {
	for {
		err := try()
		p.mark(id, err != nil)
		if err == nil || !p.worthwhile(id, addr, term) {
			return err
		}
		select {
		case <-time.After(retryPause):
		case <-p.n.stop:
			return err
		}
	}
}

// worthwhile tells whether this node still leads in term and has the peer at addr as a member.
func (p *patient) worthwhile(id raft.ServerID, addr raft.ServerAddress, term uint64) bool {
	<-p.n.started
	r := p.n.raft
	if r.State() != raft.Leader || r.CurrentTerm() != term {
		return false
	}
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if s.ID == id {
			return s.Address == addr
		}
	}
	return false
}

func (p *patient) mark(id raft.ServerID, lost bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if lost {
		p.lost[id] = true
	} else {
		delete(p.lost, id)
	}
}

// answers returns an error if the peer is known not to answer, or not to store. To hand leadership to such a peer would
// fill a channel in Raft that nobody empties, and the second time block it for ever (hashicorp/raft#696).
func (p *patient) answers(id raft.ServerID) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.lost[id] {
		return fmt.Errorf("%s does not answer, or cannot store", id)
	}
	return nil
}
