// This file remembers what the replicated state forgets about past epochs, and checks how they ended.

package commits

import (
	"maps"
	"slices"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

const maxEpochs = 16

// epoch is what this agent saw of one epoch.
type epoch struct {
	floor   gtid.Set
	history string // the ID of the data's history
	// current is when the epoch was last seen open. Its primary's mysqld is started again only after that.
	current time.Time
	// started is a time before the start of the mysqld that ran on this host when the epoch began. It may be zero.
	started time.Time
}

// journal holds the latest epochs.
type journal struct {
	epochs  map[uint64]*epoch
	at      time.Time // of the last observation
	open    *epoch    // the epoch that was open then, if any
	process string    // the mysqld of this host then
	started time.Time // before the start of that process
}

// observe records the state, this host's mysqld, and the epoch of this node's last order, all read after now.
func (j *journal) observe(now time.Time, s *raftfsm.State, process string, ordered uint64) {
	if process != j.process {
		j.process, j.started = process, j.at
	}
	if j.open != nil && now.Sub(j.at) < 2*wait.Beat { // a revocation is observed at once, unless the agent was paused
		j.open.current = now
	}
	j.at, j.open = now, nil
	if j.epochs == nil || s.External != nil {
		j.epochs = map[uint64]*epoch{}
	}
	if s.Primary == "" || s.External != nil {
		return
	}
	if j.epochs[s.Epoch] == nil {
		j.epochs[s.Epoch] = &epoch{floor: s.Floor, history: s.Line().Current().ID, started: j.started}
		maps.DeleteFunc(j.epochs, func(n uint64, _ *epoch) bool { return n+maxEpochs <= s.Epoch })
	}
	if s.Phase != raftfsm.PhaseRevoke && ordered <= s.Epoch { // otherwise the state may be an old one
		j.open = j.epochs[s.Epoch]
		j.open.current = now
	}
}

// succession describes the way from an earlier epoch to the current one.
type succession struct {
	node    raftfsm.NodeID // the earlier epoch's primary
	uuid    string
	began   gtid.Set  // that epoch's floor
	current time.Time // when it was last seen open
	// ended is the floor at which the same server became the primary again, or nil if it has not.
	ended *gtid.Set
	// again is true if that server is the current primary. Its mysqld started after restarted.
	again     bool
	restarted time.Time
}

// succession returns the way from the epoch of the named primary to the state s, or why it allows no proof.
func (j *journal) succession(s *raftfsm.State, from uint64, server string) (succession, string) {
	i := slices.IndexFunc(s.History, func(r raftfsm.EpochRecord) bool { return r.Epoch == from })
	seen, now := j.epochs[from], j.epochs[s.Epoch]
	switch {
	case i < 0 || seen == nil || now == nil || uint64(len(s.History)-1-i) != s.Epoch-from:
		return succession{}, "the primary's agent has no record of the commit's epoch"
	case s.Name(s.History[i].Primary) != server:
		return succession{}, "the server was not the primary of the commit's epoch"
	case seen.history != s.Line().Current().ID, slices.ContainsFunc(s.History[i:], func(r raftfsm.EpochRecord) bool { return r.Lossy }):
		return succession{}, "transactions may have been lost since the commit's epoch began"
	}
	old := s.History[i]
	way := succession{node: old.Primary, uuid: old.UUID, began: seen.floor, current: seen.current, again: old.Primary == s.Primary, restarted: now.started}
	for ; i+1 < len(s.History); i++ {
		switch r, next := s.History[i], s.History[i+1]; {
		case r.Async && r.UUID != next.UUID:
			return way, "commits were not waiting for acknowledgements when the primary changed"
		case next.Primary != old.Primary:
		case next.UUID != old.UUID || j.epochs[next.Epoch] == nil:
			return way, "the server has been the primary again, in an epoch that the agent cannot account for"
		case way.ended == nil:
			way.ended = &j.epochs[next.Epoch].floor
		}
	}
	return way, ""
}
