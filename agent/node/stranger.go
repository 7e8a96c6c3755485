package node

import (
	"context"
	"time"
)

const (
	// strangerEnds is how long a mysqld that somebody else has started may take to shut down.
	strangerEnds = time.Minute
	// strangerRetry is how often it is checked whether such a mysqld can be restarted now.
	strangerRetry = 250 * time.Millisecond
)

// strange is a [Mysqld] that knows who has started it.
type strange interface {
	Ours() bool
	Terminate(ctx context.Context) error
}

// endStrangers restarts a mysqld that a person, a package or an init system has started. It lacks
// the options and plugins that ha needs to replicate and to rebuild. endStrangers returns when the
// running mysqld is the agent's own, has ended, or serves as the primary.
func (n *Node) endStrangers(ctx context.Context) {
	md, ok := As[strange](n.md)
	for pid := n.md.PID(); ok && pid != 0 && n.md.PID() == pid && !md.Ours() && !n.isOpen(); {
		// A server that does not let the agent in is not a member's, unless the role says so.
		member := n.isUp() || n.tokens.Now().Role == RoleReplica
		if member && !n.handsOff() && n.terminateStranger(ctx, md) || !sleep(ctx, strangerRetry) {
			return
		}
	}
}

// terminateStranger shuts the server down and has it started again. It returns false if that is
// not safe yet.
func (n *Node) terminateStranger(ctx context.Context, md strange) bool {
	up := n.isUp()
	if up { // otherwise an order may hold the turn while it waits for mysqld
		select {
		case n.exec.turn <- struct{}{}:
			defer func() { <-n.exec.turn }()
		case <-ctx.Done():
			return false
		}
	}
	if md.Ours() || n.isOpen() { // changed while it waited for its turn
		return true
	}
	if up && n.reigned() { // a shutdown would answer OK to commits that wait
		limited, cancel := context.WithTimeout(ctx, lookTimeout)
		defer cancel()
		if n.fence.armed() != 0 || n.obs.closing.fence(limited, n.md) != nil {
			return false
		}
	}
	n.log.Warn("mysqld was started by somebody else: it is restarted, with the settings that ha needs", "pid", n.md.PID())
	// A former primary needs no order for this start: its last transactions are recovered already.
	n.sup.change(func() { n.sup.stopping, n.sup.ordered = true, true })
	ctx, cancel := context.WithTimeout(ctx, strangerEnds)
	defer cancel()
	if err := md.Terminate(ctx); err != nil {
		n.log.Warn("mysqld does not shut down", "err", err)
	}
	return true
}
