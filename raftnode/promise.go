package raftnode

import (
	"sync"
	"time"
)

// PromiseDuration is how long a promise blocks recoveries by other nodes.
const PromiseDuration = 10 * time.Second

// promise prevents two nodes from recovering the group at the same time.
type promise struct {
	mu    sync.Mutex
	by    string
	until time.Time
}

// Promise reserves the recovery for the node with this id, which may be this node, for
// [PromiseDuration]. If another node holds the promise, it returns that node's id.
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

// promised reports whether this node's promise to itself is valid. If so, the later ones from peers are too.
func (n *Node) promised() bool {
	p := &n.promise
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.by == n.cfg.ID && time.Now().Before(p.until)
}

// ReleasePromise releases an unused promise.
func (n *Node) ReleasePromise(id string) {
	p := &n.promise
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.by == id {
		p.until = time.Time{}
	}
}
