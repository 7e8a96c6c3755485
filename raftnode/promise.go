// This file has the reservation that keeps two nodes from recovering a lost quorum at the same time.

package raftnode

import (
	"sync"
	"time"
)

// PromiseDuration is how long the right to recover the Raft group lasts once [Node.Promise] has granted it.
const PromiseDuration = 10 * time.Second

// promise prevents two nodes from recovering the group at the same time.
type promise struct {
	mu    sync.Mutex
	by    string
	until time.Time
}

// Promise grants the node with this id, which may be this node, the sole right to recover the Raft group
// for [PromiseDuration]. If another node already has that right, Promise returns that node's id.
func (n *Node) Promise(id string) (busy string) {
	p := &n.promise
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.by != id && time.Now().Before(p.until) {
		return p.by
	}
	p.by, p.until = id, time.Now().Add(PromiseDuration)
	return ""
}

// promised reports whether the right to recover the group that this node granted to itself is still valid. The peers
// granted that right later, so their grants have not expired either.
func (n *Node) promised() bool {
	p := &n.promise
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.by == n.cfg.ID && time.Now().Before(p.until)
}

// ReleasePromise cancels the right to recover the group that [Node.Promise] granted to the node with this id.
func (n *Node) ReleasePromise(id string) {
	p := &n.promise
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.by == id {
		p.until = time.Time{}
	}
}
