package schedule

import (
	"context"
	"time"

	"ha/mysqlctl/gtid"
)

// Clock returns the time by which to judge whether something is older than age. It is early if in doubt, and zero if
// nothing may be deleted for its age.
type Clock func(ctx context.Context, age time.Duration) time.Time

// Backup describes a completed backup, for deciding whether it has expired.
type Backup struct {
	Name string
	Set  gtid.Set // the transactions that it contains
	// At is when the backup completed, by the clock of the host that deletes expired backups.
	At time.Time
}

// Earlier reports whether a is older than b. Clocks differ between hosts, so it compares
// times only if neither GTID set is a proper subset of the other.
func Earlier(a, b Backup) bool {
	switch before, after := b.Set.Contains(a.Set), a.Set.Contains(b.Set); {
	case before == after:
		return a.At.Before(b.At)
	default:
		return before
	}
}

// Expired returns the backups that may be deleted, given the retention period keep. To restore any moment of
// that period, the newest backup from before the period and all later backups must stay.
func Expired(all []Backup, now time.Time, keep time.Duration) []Backup {
	var base *Backup
	for i, c := range all {
		if effectiveTime(all, c).After(now.Add(-keep)) {
			continue
		}
		if base == nil || Earlier(*base, c) {
			base = &all[i]
		}
	}
	var old []Backup
	for _, c := range all {
		if base != nil && Earlier(c, *base) {
			old = append(old, c)
		}
	}
	return old
}

// effectiveTime returns the latest completion time of c and all earlier backups, so that a
// wrong clock cannot make c look older than its predecessors.
func effectiveTime(all []Backup, c Backup) time.Time {
	at := c.At
	for _, other := range all {
		if other.At.After(at) && Earlier(other, c) {
			at = other.At
		}
	}
	return at
}
