// This file lets a restore know that its backup was taken from a replica which was later found to have wrong rows.

package backup

import (
	"maps"
	"time"

	"ha/raftfsm"
	"ha/xtra"
)

// Differences has, by the name of a member, the last time at which its rows were known to differ from the primary's.
type Differences map[string]time.Time

// differencesOf lists the members that have been repaired, and those that still differ.
func differencesOf(s *raftfsm.State, now time.Time) Differences {
	d := Differences{}
	for _, repair := range s.Repairs {
		d[s.Name(repair.Node)] = time.UnixMilli(repair.At).UTC()
	}
	for _, gap := range s.Gaps {
		if gap.Kind == raftfsm.GapCompared {
			d[s.Name(gap.Node)] = now
		}
	}
	return d
}

// with adds what another record knew. The cluster forgets a member that has left, but its backups remain.
func (d Differences) with(other Differences) Differences {
	all := Differences{}
	maps.Copy(all, d)
	for name, at := range other {
		if at.After(all[name]) {
			all[name] = at
		}
	}
	return all
}

// noteSuspectDonor warns if the backup may have wrong rows. It is not known when the difference arose, so any earlier
// backup of that donor may have it.
func (r *Restore) noteSuspectDonor(m *xtra.Manifest) {
	until := r.catalog.records[m.Cluster].Differed[m.Donor]
	if m.Began.Before(until) {
		r.note("warning: this backup may have wrong rows: it is from " + m.Donor + ", which differed from the primary until " + stamp(until) +
			". If `ha backup list` has a backup from another member, or a later one, restore that")
	}
}
