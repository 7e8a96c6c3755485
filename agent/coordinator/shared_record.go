package coordinator

import (
	"context"
	"fmt"

	"ha/raftfsm"
)

// WriteRecord stores p in the replicated state, unless the record with that key has changed since the caller
// read it. It returns the record that is stored afterwards.
func (c *Coordinator) WriteRecord(ctx context.Context, p raftfsm.SharedRecord) (raftfsm.SharedRecord, error) {
	if _, _, leading := c.Snapshot(); !leading {
		return p, ErrNotCoordinator
	}
	if _, _, err := c.Apply(ctx, raftfsm.Command{Kind: raftfsm.CmdSharedRecord, SharedRecord: &p}); err != nil {
		return p, fmt.Errorf("write shared record %s: %w", p.Key, err)
	}
	s := c.FSM.State()
	return s.SharedRecord(p.Key), nil
}
