package agent

import (
	"ha/agent/purge"
	"ha/backup/archive"
	"ha/coded"
	"ha/raftfsm"
)

// openPurger makes what purges the binary logs of this node's server.
func (a *Agent) openPurger(server purge.Server) {
	a.purger.Store(purge.New(purge.Config{Server: server, Holders: a.holders, Note: a.note, HandsOff: a.handsOff, Log: a.log}))
}

func (a *Agent) holders() []purge.Holder { return holdersOf(a.fsm.State(), a.id, a.archive.Load()) }

// holdersOf are the other members with a mysqld, as far as this node's copy of the state
// says, and its archive. A checkpoint is a lower bound: one that is out of date keeps
// more. Of a member that is being copied anew it says nothing of what it will have.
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

// purgeProblems go into this node's reports.
func (a *Agent) purgeProblems() []raftfsm.Problem {
	if p := a.purger.Load(); p != nil {
		if text := p.Problem(); text != "" {
			return []raftfsm.Problem{{Code: coded.CodeBinlogsKept, Text: text}}
		}
	}
	return nil
}
