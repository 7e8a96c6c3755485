package binlogs

import (
	"context"

	"ha/agent/binlogs/purge"
	"ha/agent/component"
	"ha/internal/coded"
	"ha/internal/schedule"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// NewPurger returns the component that purges binary logs, or nil if this node has no mysqld. archives lists
// the archives that may still need them.
func NewPurger(env *component.Env, logs *mysqlctl.Binlogs, archives func() []purge.Holder, clock schedule.Clock) component.Component {
	if logs == nil {
		return nil
	}
	holders := func() []purge.Holder { return append(holdersOf(env.Cluster.CachedState(), env.ID), archives()...) }
	return &purger{purge.New(purge.Config{Server: logs, Holders: holders, Clock: clock,
		RecordEvent: env.Cluster.Record, HandsOff: env.InMaintenance, Log: env.Log})}
}

type purger struct{ purge *purge.Purger }

func (p *purger) Run(ctx context.Context) error {
	p.purge.Run(ctx)
	return nil
}

func (p *purger) Problems() []raftfsm.Problem {
	if text := p.purge.Problem(); text != "" {
		return []raftfsm.Problem{{Code: coded.CodeBinlogsKept, Text: text}}
	}
	return nil
}

// holdersOf lists the other data members, which may still need this server's binary logs.
// The GTID set recorded for a member may be out of date, which only keeps more logs. A member that is being
// rebuilt is assumed to need all logs.
func holdersOf(s raftfsm.State, self raftfsm.NodeID) []purge.Holder {
	var out []purge.Holder
	for _, m := range s.DataMembers() {
		if m.ID == self {
			continue
		}
		h := purge.Holder{Name: m.Name}
		if _, leased := s.Rebuild(m.ID); !leased {
			h.Has = s.Checkpoint(m.ID)
		}
		out = append(out, h)
	}
	return out
}
