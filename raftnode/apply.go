package raftnode

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/hashicorp/raft"
)

// Apply commits cmd and returns its index and the FSM's response. It waits until ctx ends.
// Errors are [ErrNotLeader] and [ErrOutcomeUnknown].
func (n *Node) Apply(ctx context.Context, cmd []byte) (index uint64, resp any, err error) {
	f, err := await(ctx, n.stop, func() raft.ApplyFuture { return n.raft.Apply(cmd, enqueueTimeout(ctx)) })
	n.watchTransfer(err)
	switch {
	case err == nil:
		return f.Index(), f.Response(), nil
	case errors.Is(err, ErrNotLeader), errors.Is(err, ErrOutcomeUnknown):
		return 0, nil, err
	default: // the store returned an error, but may have written the entry
		return 0, nil, fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
	}
}

// Barrier waits until the FSM has applied all entries committed so far. Call it once after this node
// becomes the leader. It returns the same errors as [Node.Apply].
func (n *Node) Barrier(ctx context.Context) error {
	_, err := await(ctx, n.stop, func() raft.Future { return n.raft.Barrier(enqueueTimeout(ctx)) })
	n.watchTransfer(err)
	return err
}

// VerifyLeader confirms with a majority that this node is still the leader. It returns
// [ErrNotLeader] if it is not, and [ErrOutcomeUnknown] on a timeout.
func (n *Node) VerifyLeader(ctx context.Context) error {
	defer n.peers.beats.bypass()()
	return n.Leads(ctx)
}

// Leads confirms leadership like [Node.VerifyLeader], but waits for the next regular heartbeats instead of sending extra ones.
func (n *Node) Leads(ctx context.Context) error {
	_, err := await(ctx, n.stop, n.raft.VerifyLeader)
	if errors.Is(err, raft.ErrLeadershipLost) {
		return fmt.Errorf("%w: %w", ErrNotLeader, raft.ErrLeadershipLost)
	}
	return err
}

// enqueueTimeout converts the deadline of ctx to a Raft enqueue timeout. Zero means no timeout.
func enqueueTimeout(ctx context.Context) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return 0
	}
	return max(time.Until(deadline), time.Millisecond)
}

// await starts a Raft operation and waits until it completes, ctx ends or stopped is closed.
// Raft's futures have no timeout, and even starting the operation can block if Raft's main loop is stuck.
func await[F raft.Future](ctx context.Context, stopped chan struct{}, start func() F) (F, error) {
	type result struct {
		f   F
		err error
	}
	done := make(chan result, 1)
	go func() {
		f := start()
		cancelOn(f, stopped)
		done <- result{f, f.Error()}
	}()
	select {
	case r := <-done:
		return r.f, classify(r.err)
	case <-ctx.Done():
		var none F
		return none, fmt.Errorf("%w: %w", ErrOutcomeUnknown, ctx.Err())
	}
}

// cancelOn makes f.Error return once stopped is closed. On shutdown Raft never completes its queued
// futures (hashicorp/raft#498) unless their ShutdownCh field is set. Raft sets that field in only a
// few futures, so cancelOn sets it by reflection.
func cancelOn(f raft.Future, stopped chan struct{}) {
	v := reflect.Indirect(reflect.ValueOf(f))
	if v.Kind() != reflect.Struct {
		return
	}
	if ch := v.FieldByName("ShutdownCh"); ch.CanSet() {
		ch.Set(reflect.ValueOf(stopped))
	}
}

func classify(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader):
		return ErrNotLeader
	case errors.Is(err, raft.ErrLeadershipLost),
		errors.Is(err, raft.ErrEnqueueTimeout),
		errors.Is(err, raft.ErrLeadershipTransferInProgress),
		errors.Is(err, raft.ErrAbortedByRestore),
		errors.Is(err, raft.ErrRaftShutdown):
		return fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
	default:
		return err
	}
}
