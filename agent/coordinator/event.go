package coordinator

import (
	"context"
	"fmt"

	"ha/api"
	"ha/raftfsm"
)

// MaxNote is the maximum length of a node's event text, in bytes.
const MaxNote = 600

// TakeNote records an event that a node has reported.
func (c *Coordinator) TakeNote(ctx context.Context, n api.Note) (struct{}, error) {
	if _, _, _, leading := c.Status(); !leading {
		return struct{}{}, ErrNot
	}
	_, _, err := c.Apply(ctx, raftfsm.Command{Kind: raftfsm.CmdNote, Node: n.Node, Why: n.Text[:min(len(n.Text), MaxNote)]})
	if err != nil {
		return struct{}{}, fmt.Errorf("record a note: %w", err)
	}
	return struct{}{}, nil
}
