package node

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"ha/internal/wait"
	"ha/raftfsm"
)

const (
	// fenceTimeout is what the SET of super_read_only may take, with the sessions in its way ended.
	fenceTimeout = 500 * time.Millisecond
	// cutTimeout is what ending the clients' sessions may take. They cannot
	// write any more by then.
	cutTimeout = time.Second
	// fenceTick bounds how late a suspended machine's timers fire, as they
	// stand still in suspend and the lease does not.
	fenceTick = 250 * time.Millisecond
)

// fencer watches the lease of a server that may be writable.
type fencer struct {
	cuts atomic.Uint64 // how often clients were sent away
	// unfinished says that a fence has begun, and the server is neither read-only nor killed.
	unfinished atomic.Bool
	// served says that this agent opened the server as a primary, and has not closed it since.
	served atomic.Bool

	mu    sync.Mutex
	gen   uint64 // counts the times it was armed; 0 when disarmed
	last  uint64
	ended uint64 // the times it was disarmed
	wake  chan struct{}
	open  bool // Opened was called, Closed not yet

	// telling keeps Opened and Closed in order: a grant that is being noted must
	// not put the VIP back on a server that has just been closed.
	telling sync.Mutex
}

func (f *fencer) init() { f.wake = make(chan struct{}, 1) }

// arm says that the server may be writable from now on.
func (f *fencer) arm() {
	f.mu.Lock()
	f.last++
	f.gen = f.last
	f.mu.Unlock()
	signal(f.wake)
}

// found arms it for a server that a look has found writable. The look began when the server had been closed
// ended times: what it saw may be from before the last of them.
func (f *fencer) found(ended uint64) {
	f.mu.Lock()
	unknown := f.gen == 0 && f.ended == ended
	f.mu.Unlock()
	if unknown {
		f.arm()
	}
}

// closings counts them.
func (f *fencer) closings() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.ended
}

// armed gives the number to disarm with; 0 if it is not armed.
func (f *fencer) armed() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.gen
}

// disarm says that the server is known to be closed, unless it was armed again
// since gen.
func (f *fencer) disarm(gen uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.gen == gen {
		f.gen = 0
		f.ended++
		f.unfinished.Store(false)
		f.served.Store(false)
	}
}

// keepFenced fences at the end of the lease. It runs on its own, whatever order
// is being carried out.
func (n *Node) keepFenced(ctx context.Context) error {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for ctx.Err() == nil {
		renewed := n.lease.changed()
		var due <-chan time.Time
		if n.fence.armed() != 0 {
			epoch, left := n.lease.left()
			switch {
			case n.handsOff():
				left = fenceTick
			case left == 0:
				if !n.fence.unfinished.Load() {
					n.log.Warn("mysqld may be writable and no lease lasts: fencing", "epoch", epoch)
				}
				if !n.fenceNow(ctx, true) {
					sleep(ctx, fenceTick)
				}
				continue
			case n.fence.unfinished.Swap(false) && n.tokens.Now().Reign == epoch: // it never stopped serving
				n.opened(n.lease.get())
				n.lead(epoch)
			}
			timer.Reset(min(left, wait.Next()))
			due = timer.C
		}
		select {
		case <-due:
		case <-renewed:
		case <-n.fence.wake:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// fenceNow takes the VIP off and makes the server read-only, or kills it where a promise needs that,
// as when commits wait. If patient, it waits for the rollback of the statements that it has ended.
// False: the server is neither read-only nor dead.
func (n *Node) fenceNow(ctx context.Context, patient bool) bool {
	gen := n.fence.armed()
	if gen == 0 {
		return true
	}
	n.closed(false) // who reaches this server from now on may read what is stale
	attempt := n.beginReadOnly(ctx)
	attempt.wait(ctx, fenceTimeout)
	if patient && attempt.rollingBack() {
		n.log.Warn("fenced: no client can write, and mysqld becomes read-only when a rollback has ended")
		n.fence.unfinished.Store(true)
		attempt.waitForRollback(ctx)
	}
	switch err := attempt.end(); {
	case err == nil:
		n.cutClients(ctx)
		n.log.Warn("fenced: mysqld is read-only")
	case ctx.Err() != nil:
		return false
	case n.md.Alive() && !n.mustKillToFence(err):
		if !n.fence.unfinished.Swap(true) {
			n.log.Warn("not fenced yet: trying again", "err", err)
		}
		return false
	default:
		if killed := n.kill(ctx, KillNotFenced, fmt.Errorf("it holds no lease: %w", err)); killed != nil {
			n.log.Error("not fenced", "err", err, "kill", killed)
			return false
		}
		n.log.Warn("fenced: mysqld was killed", "why", err)
	}
	n.fence.disarm(gen)
	n.Trigger()
	return true
}

// cutClients ends the clients' sessions, so that they look for the new primary.
func (n *Node) cutClients(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, cutTimeout)
	defer cancel()
	if err := n.md.KillClients(ctx); err != nil {
		n.log.Warn("client sessions not ended", "err", err)
		return
	}
	n.fence.cuts.Add(1)
}

// opened and closed tell the VIP, once each; renewed does again while it is open.
func (n *Node) opened(epoch uint64, until time.Duration) {
	n.fence.telling.Lock()
	defer n.fence.telling.Unlock()
	n.fence.mu.Lock()
	n.fence.open = true
	n.fence.served.Store(n.fence.gen != 0)
	n.fence.mu.Unlock()
	if n.cfg.Opened != nil {
		n.cfg.Opened(epoch, until)
	}
}

func (n *Node) closed(succession bool) {
	n.fence.telling.Lock()
	defer n.fence.telling.Unlock()
	n.fence.mu.Lock()
	was := n.fence.open
	n.fence.open = false
	n.fence.mu.Unlock()
	if was && n.cfg.Closed != nil {
		n.cfg.Closed(succession)
	}
	n.leave() // clients may have been led here before it was open
}

func (n *Node) renewed(epoch uint64, until time.Duration) {
	n.fence.telling.Lock()
	defer n.fence.telling.Unlock()
	if n.isOpen() && until > 0 && n.cfg.Opened != nil {
		n.cfg.Opened(epoch, until)
	}
}

func (n *Node) isOpen() bool {
	n.fence.mu.Lock()
	defer n.fence.mu.Unlock()
	return n.fence.open
}

// take applies the grant that answered a report sent at sentAt.
func (n *Node) take(g raftfsm.Grant, sentAt time.Duration) {
	for known := n.epoch.Load(); known < g.Epoch && !n.epoch.CompareAndSwap(known, g.Epoch); {
		known = n.epoch.Load()
	}
	switch {
	case g.Epoch < n.tokens.Now().Token.Epoch: // of a reign that is over
	case g.Primary != n.cfg.ID:
		// Another reigns in a later epoch: nothing is left to wait for.
		if epoch, _ := n.lease.get(); g.Epoch > epoch && n.lease.end() {
			signal(n.fence.wake)
		}
	case g.Lease > 0:
		n.lease.grant(g.Epoch, sentAt, g.Lease)
		n.renewed(n.lease.get())
	}
	n.takeReader(g.Reader, sentAt)
}
