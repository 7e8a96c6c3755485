package coordinator

import (
	"context"
	"fmt"

	"ha/api"
	"ha/raftfsm"
)

// MaxEventText is the maximum length of a node's event text, in bytes.
const MaxEventText = 600

// RecordEvent records an event that a node has reported.
func (c *Coordinator) RecordEvent(ctx context.Context, n api.Note) (struct{}, error) {
	if _, _, leading := c.Snapshot(); !leading {
		return struct{}{}, ErrNotCoordinator
	}
	_, _, err := c.Apply(ctx, raftfsm.Command{Kind: raftfsm.CmdNote, Node: n.Node, Why: n.Text[:min(len(n.Text), MaxEventText)]})
	if err != nil {
		return struct{}{}, fmt.Errorf("record the event: %w", err)
	}
	return struct{}{}, nil
}
