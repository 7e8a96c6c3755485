// This file stops or kills mysqld before its container exits or its whole cluster shuts down.

package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ha/agent/node/lease"
	"ha/agent/node/supervisor"
	"ha/raftfsm"
)

const (
	// exitOrderTimeout is how long a running order may delay StopForExit before it is cancelled.
	exitOrderTimeout = time.Second
	// exitReadOnlyTimeout is how long a primary may take to become read-only before StopForExit kills it.
	exitReadOnlyTimeout = 2 * time.Second
)

// StopForExit stops mysqld, whatever its role, because it cannot outlive this agent. A primary shuts down cleanly
// only once it is read-only with no commit waiting, and is killed otherwise. ready may delay the stop. No order
// runs from its call until mysqld has exited, so the server cannot be promoted or made writable again.
func (n *Node) StopForExit(ctx context.Context, ready func()) error {
	if n.md == nil {
		ready()
		return nil
	}
	n.sup.KeepDown()
	if err := n.interruptOrders(ctx); err != nil {
		return err
	}
	defer n.exec.unlockOrders()
	ready()
	if n.md.Process.Alive() && n.obs.MayBePrimary() {
		gen := n.fence.Armed()
		n.fence.NotifyClosed(false)
		if err := n.fence.MakeReadOnly(ctx, exitReadOnlyTimeout); err != nil {
			return n.KillAndKeepDown(ctx, supervisor.KillShutdown, fmt.Errorf("its host or container is stopping, and it did not become read-only: %w", err))
		}
		n.fence.Disarm(gen)
		n.closedForExit.Store(true)
		n.reportFinalPosition(ctx)
		n.obs.Refresh()
		n.Trigger()
	}
	if n.sup.IsUp() {
		n.fence.DropReader()
		n.fence.DisconnectClients(ctx) // their locks would keep replication from stopping
	}
	n.log.Info("stopping mysqld")
	return n.stopLocked(ctx, "")
}

// reportFinalPosition gives up the lease of a primary that is read-only, and adds its position to the reports. The
// other hosts can then go on without this one. A server to which administrators can still write has no final position.
func (n *Node) reportFinalPosition(ctx context.Context) {
	stored := n.tokens.Now()
	if stored.Role != lease.RolePrimary || n.obs.AdminsWrite() || n.cfg.Alone() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, exitReadOnlyTimeout)
	defer cancel()
	pos, err := n.md.Replica.Position(ctx)
	if err != nil {
		n.log.Warn("cannot read the primary's final position: a failover may need this host", "err", err)
		return
	}
	n.fence.EndLease()
	n.final.Store(&raftfsm.FinalPosition{Epoch: stored.PrimaryEpoch, Executed: pos.Executed})
	n.obs.ReportNow(ctx)
}

// interruptOrders takes the order lock, and cancels the orders that hold it for too long.
func (n *Node) interruptOrders(ctx context.Context) error {
	for ctx.Err() == nil {
		limited, cancel := context.WithTimeout(ctx, exitOrderTimeout)
		locked := n.exec.lockOrders(limited)
		cancel()
		if locked {
			return nil
		}
		n.exec.mu.Lock()
		n.exec.cancel(errors.New("the agent is stopping"))
		n.exec.mu.Unlock()
	}
	return fmt.Errorf("an order is still in progress: %w", ctx.Err())
}
