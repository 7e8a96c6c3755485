package raftnode

import (
	"sync"
	"time"
)

// PromiseLasts is how long a node lets nobody else form the group anew.
const PromiseLasts = 10 * time.Second

// promise keeps two nodes from forming the group anew at once.
type promise struct {
	mu    sync.Mutex
	by    string
	until time.Time
}

// Promise lets the node with this id, which may be this one, form the group anew, and nobody else for a while.
// busy is who has that promise already.
func (n *Node) Promise(id string) (busy string) {
	p := &n.promise
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.by != id && time.Now().Before(p.until) {
		return p.by
	}
	p.by, p.until = id, time.Now().Add(PromiseLasts)
	return ""
}

// promised says that this node's own promise lasts: then those that others gave it later do, too.
func (n *Node) promised() bool {
	p := &n.promise
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.by == n.cfg.ID && time.Now().Before(p.until)
}

// Unpromise ends a promise of which nothing came.
func (n *Node) Unpromise(id string) {
	p := &n.promise
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.by == id {
		p.until = time.Time{}
	}
}
