package node

import (
	"context"
	"errors"
	"fmt"

	"ha/agent/node/lease"
	"ha/agent/node/supervisor"
)

// MayBeWritable reports whether the server may be writable, or may have commits that wait for acknowledgement.
func (n *Node) MayBeWritable() bool {
	if n.md == nil {
		return false
	}
	runsAsPrimary := n.tokens.Now().Role == lease.RolePrimary && n.md.Process.Alive()
	return runsAsPrimary || n.fence.Armed() != 0
}

// KillAndKeepDown kills mysqld with SIGKILL, and keeps it down for as long as this agent runs. SIGTERM would be
// unsafe, because a clean shutdown returns OK for waiting commits that no replica has received.
func (n *Node) KillAndKeepDown(ctx context.Context, reason supervisor.KillReason, cause error) error {
	if n.md == nil {
		return nil
	}
	n.sup.KeepDown()
	gen := n.fence.Armed()
	if err := n.sup.KillUntilGone(ctx, reason, cause); err != nil {
		return err
	}
	n.fence.Disarm(gen)
	n.fence.NotifyClosed(false)
	n.Trigger()
	return nil
}

// StopMysqld shuts mysqld down cleanly and keeps it down until StartMysqld. Do not call it on a primary that has
// replicas to fail over to. If by (the operator's name) is set, mysqld also stays down when the agent restarts.
func (n *Node) StopMysqld(ctx context.Context, by string) error {
	if n.md == nil {
		return errors.New("this node has no mysqld")
	}
	if !n.exec.lockOrders(ctx) { // no order may see a half-stopped server
		return fmt.Errorf("another order is in progress: %w", ctx.Err())
	}
	defer n.exec.unlockOrders()
	return n.stopLocked(ctx, by)
}

// stopLocked is StopMysqld for a caller that holds the order lock.
func (n *Node) stopLocked(ctx context.Context, by string) error {
	var gen uint64
	if err := n.sup.Stop(ctx, by, func() { gen = n.fence.Armed() }); err != nil {
		return err
	}
	n.fence.Disarm(gen)
	n.fence.NotifyClosed(false)
	n.sup.RecordReplicaStopped()
	n.Trigger()
	return nil
}

// StopForShutdown shuts mysqld down cleanly because the host is stopping. mysqld starts again with the agent.
func (n *Node) StopForShutdown(ctx context.Context) error {
	if err := n.StopMysqld(ctx, ""); err != nil {
		return err
	}
	n.sup.MarkHostShutdown()
	n.Trigger()
	return nil
}

// StartMysqld undoes StopMysqld and waits until mysqld runs. A former primary starts only on the
// coordinator's order, once it is known which of its last transactions are kept.
func (n *Node) StartMysqld(ctx context.Context) error { return n.sup.Resume(ctx) }

// startAgain starts mysqld after the agent has stopped it briefly, unless an operator has stopped it since.
func (n *Node) startAgain(ctx context.Context) error {
	if !n.exec.lockOrders(ctx) {
		return context.Cause(ctx)
	}
	by, failed := n.sup.StoppedBy(), uint64(0)
	if by == "" {
		failed = n.sup.AllowStart()
	}
	n.exec.unlockOrders()
	if by != "" {
		return fmt.Errorf("mysqld was stopped by %s in the meantime", by)
	}
	return n.sup.AwaitUp(ctx, failed)
}
