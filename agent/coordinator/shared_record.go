package coordinator

import (
	"context"
	"fmt"

	"ha/raftfsm"
)

// TakePage writes a shared record unless it has changed since the writer read it. It returns the current record.
func (c *Coordinator) TakePage(ctx context.Context, p raftfsm.Page) (raftfsm.Page, error) {
	if _, _, _, leading := c.Status(); !leading {
		return p, ErrNot
	}
	if _, _, err := c.Apply(ctx, raftfsm.Command{Kind: raftfsm.CmdPage, Page: &p}); err != nil {
		return p, fmt.Errorf("write the page %s: %w", p.Key, err)
	}
	s, _, _, _ := c.Status()
	return s.Page(p.Key), nil
}
