// This file records which members' logs the archive holds, and tells the archive when data bypassed those logs.

package binlogs

import (
	"slices"
	"time"

	"ha/internal/statefile"
	"ha/raftfsm"
)

// logOrigins knows whose binary logs an archive holds: this node's, and those of the members that filled a gap.
// The archive may lack updates if the rows of one of them differed from the primary's.
type logOrigins struct {
	dir  string
	self raftfsm.NodeID
}

// others returns when the archive first took transactions from each other member.
func (o logOrigins) others() (map[raftfsm.NodeID]time.Time, error) {
	since, found, err := statefile.ReadJSON[map[raftfsm.NodeID]time.Time](statefile.ArchiveOrigins.In(o.dir))
	if !found {
		since = map[raftfsm.NodeID]time.Time{}
	}
	return since, err
}

// add records that the archive is about to take transactions from another member.
func (o logOrigins) add(id raftfsm.NodeID) error {
	since, err := o.others()
	if _, known := since[id]; known || err != nil {
		return err
	}
	since[id] = time.Now().UTC()
	return statefile.ArchiveOrigins.In(o.dir).WriteJSON(since)
}

// lastUnlogged returns when data last changed without reaching the archived logs, or the zero time. It returns the
// current time while an unlogged load is running or this node's rows differ from the primary's. It does not use
// raftfsm.Fitness, which for a stopped server reports only that the server is down.
func (o logOrigins) lastUnlogged(s raftfsm.State) time.Time {
	if s.Break != nil && s.Break.Loading || s.RowsDiffer(o.self) {
		return time.Now()
	}
	last := max(s.UnloggedAt, o.lastRepair(s.Repairs))
	if last == 0 {
		return time.Time{}
	}
	return time.UnixMilli(last)
}

// lastRepair returns the time of the last repair of a member whose logs the archive held by then, or 0. If the list
// of those members cannot be read, every repair counts.
func (o logOrigins) lastRepair(repairs []raftfsm.Repair) int64 {
	if len(repairs) == 0 {
		return 0
	}
	others, err := o.others()
	for _, r := range slices.Backward(repairs) {
		if since, took := others[r.Node]; err != nil || r.Node == o.self || took && since.UnixMilli() <= r.At {
			return r.At
		}
	}
	return 0
}
