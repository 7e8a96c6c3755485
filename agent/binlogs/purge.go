package binlogs

import (
	"context"

	"ha/agent/binlogs/purge"
	"ha/agent/component"
	"ha/backup/archive"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// NewPurger returns the component that purges binary logs, or nil if this node has no mysqld. archived is the
// result of [NewArchive].
func NewPurger(env *component.Env, logs *mysqlctl.Binlogs, archived *Archiver) component.Component {
	if logs == nil {
		return nil
	}
	var own *archive.Archive
	if archived != nil {
		own = archived.archive
	}
	holders := func() []purge.Holder { return holdersOf(env.Cluster.State(), env.ID, own) }
	return &purger{purge.New(purge.Config{Server: logs, Holders: holders, RecordEvent: env.Cluster.Record, HandsOff: env.InMaintenance, Log: env.Log})}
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

// holdersOf lists who may still need this server's binary logs: the other data members and this node's archive.
// The GTID set recorded for a member may be out of date, which only keeps more logs. A member that is being
// rebuilt is assumed to need all logs.
func holdersOf(s raftfsm.State, self raftfsm.NodeID, own *archive.Archive) []purge.Holder {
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
	if own != nil {
		out = append(out, purge.Holder{Name: "the archive", Has: own.Status().Has, Archive: true})
	}
	return out
}
