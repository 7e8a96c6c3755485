package node

import (
	"context"
	"errors"
	"fmt"

	"ha/agent/node/lease"
	"ha/agent/node/supervisor"
)

// Reigns says that this node's server may be writable, or may have commits that
// wait for their acknowledgement.
func (n *Node) Reigns() bool {
	return n.md != nil && (n.tokens.Now().Role == lease.RolePrimary && n.md.Alive() || n.fence.Armed() != 0)
}

// EndForGood sees to it that this server acknowledges nothing any more, without
// answering those that wait: poison, SIGKILL, and nothing starts it again as long
// as this agent runs. SIGTERM would answer OK to commits that nobody else has.
func (n *Node) EndForGood(ctx context.Context, reason supervisor.KillReason, cause error) error {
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

// StopMysqld ends mysqld in an orderly way, for somebody who has made sure that this is no
// primary that others could succeed. It stays down until StartMysqld, also when the agent
// is started anew, but where by is "".
func (n *Node) StopMysqld(ctx context.Context, by string) error {
	if n.md == nil {
		return errors.New("there is no mysqld here")
	}
	if !n.exec.lockTurn(ctx) { // no order may see a half-stopped server
		return fmt.Errorf("another order is being carried out: %w", ctx.Err())
	}
	defer n.exec.unlockTurn()
	var gen uint64
	if err := n.sup.Stop(ctx, by, func() { gen = n.fence.Armed() }); err != nil {
		return err
	}
	n.fence.Disarm(gen)
	n.fence.NotifyClosed(false)
	n.sup.NoteReplicaStopped()
	n.Trigger()
	return nil
}

// StopForShutdown is StopMysqld for a host that is stopping: the next agent starts mysqld again.
func (n *Node) StopForShutdown(ctx context.Context) error {
	if err := n.StopMysqld(ctx, ""); err != nil {
		return err
	}
	n.sup.MarkHostShutdown()
	n.Trigger()
	return nil
}

// StartMysqld takes StopMysqld back and waits until mysqld runs. A former primary is
// started by the group's order, when it is clear what of its last rows stays.
func (n *Node) StartMysqld(ctx context.Context) error { return n.sup.Resume(ctx) }

// startAgain is StartMysqld for whoever has stopped mysqld for a moment, unless a person
// has stopped it since.
func (n *Node) startAgain(ctx context.Context) error {
	if !n.exec.lockTurn(ctx) {
		return context.Cause(ctx)
	}
	by, failed := n.sup.StoppedBy(), uint64(0)
	if by == "" {
		failed = n.sup.AllowStart()
	}
	n.exec.unlockTurn()
	if by != "" {
		return fmt.Errorf("it was stopped by %s meanwhile", by)
	}
	return n.sup.AwaitUp(ctx, failed)
}
