package agent

import (
	"context"
	"errors"

	"ha/api"
	"ha/raftfsm"
)

// pageTries is how often a page is written anew that others write at the same time.
const pageTries = 10

// writePage changes a page that all agents share. change gets its text and gives the next one; it is
// called again if another agent was faster.
func (a *Agent) writePage(ctx context.Context, key string, change func(text string) (string, error)) error {
	s := a.fsm.State()
	for p, try := s.Page(key), 1; ; try++ {
		next, err := change(p.Text)
		if err != nil || next == p.Text {
			return err
		}
		now, err := atCoordinator(ctx, a, api.PathPage, a.coord.TakePage, raftfsm.Page{Key: key, Text: next, Index: p.Index})
		switch {
		case err != nil:
			return err
		case now.Text == next:
			return nil
		case try == pageTries || ctx.Err() != nil:
			return errors.Join(errors.New("others write the page "+key+" all the time"), ctx.Err())
		}
		p = now
	}
}
