package coordinator

import (
	"context"

	"ha/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

// Maintain starts or ends maintenance of a node, during which an operator controls its mysqld.
func (c *Coordinator) Maintain(ctx context.Context, in api.AskMaintenance) (api.Begun, error) {
	var b api.Begun
	index, err := c.record(ctx, func(s *raftfsm.State, v *raftfsm.View) (*raftfsm.Command, error) {
		b = api.Begun{Primary: s.Name(s.Primary), Epoch: s.Epoch, Seen: s.LastEvent(), Plan: []string{}}
		m, err := FindNode(s, in.Node)
		if err != nil {
			return nil, err
		}
		b.Target, b.Name = m.ID, m.Name
		cmd := raftfsm.Command{Kind: raftfsm.CmdMaintain, Node: m.ID}
		if !in.On {
			b.Already = !m.Maintained()
			if b.Already {
				return nil, nil
			}
			return &cmd, nil
		}
		// A maintenance that has to wait is recorded, and begins when the node has left the ack set.
		if no := raftfsm.CanDoWithout(s, v, m.ID, raftfsm.ForMaintenance); no.Code != "" && no.WaitFor == "" {
			if no.Code == coded.CodeIsPrimary && s.Phase == raftfsm.PhaseRevoke {
				return nil, beingReplaced(m)
			}
			return nil, refusalError(no)
		}
		cmd.Why = "by " + in.By
		if in.Reason != "" {
			cmd.Why += ": " + in.Reason
		}
		if in.For > 0 {
			cmd.Until = c.Now().Add(in.For).UnixMilli()
		}
		if m.Maintenance == cmd.Why && m.MaintainedUntil == cmd.Until {
			b.Already = true
			return nil, nil
		}
		return &cmd, nil
	})
	b.Index = index
	return b, err
}

// beingReplaced returns the error for an attempt to remove or maintain the old primary while a failover has not
// yet chosen a new primary.
func beingReplaced(m raftfsm.Member) error {
	return coded.Refused(coded.CodeIsPrimary, "%s was the last primary, and has no successor yet", m.Name).
		WithHint("try again when there is a new primary; `ha status` shows what the failover waits for")
}
