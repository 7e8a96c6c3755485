package agent

import (
	"context"

	"ha/agent/node"
	"ha/api"
)

// hookKills gives the node what it needs to decide on a kill of mysqld and to record it.
func (a *Agent) hookKills(c *node.Config) {
	c.Alone = func() bool {
		s := a.fsm.State()
		data := s.DataMembers()
		return len(data) == 1 && data[0].ID == a.id && len(s.LogMembers()) == 1
	}
	c.Record = func(ctx context.Context, text string) error {
		_, err := atCoordinator(ctx, a, api.PathNote, a.coord.TakeNote, api.Note{Node: a.id, Text: text})
		return err
	}
}
