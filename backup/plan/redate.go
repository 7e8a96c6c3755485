// This file corrects the dates by which retention would delete something too early, or never.

package plan

import (
	"slices"
	"time"

	"ha/backup/archive"
	"ha/internal/history"
)

// redated returns the contents with each impossible date replaced by that of the next backup or log, which is never too early.
func redated(c *Contents, now time.Time) *Contents {
	out := *c
	out.Backups = redateBackups(c.Backups, now)
	out.Archives = slices.Clone(c.Archives)
	for i, x := range c.Archives {
		end := endedBy(&x, out.Backups, now)
		out.Archives[i].Logs = redateLogs(x.Logs, end, now)
		if Future(x.Complete.Until, now) {
			out.Archives[i].Complete.Until = end
		}
	}
	return &out
}

func redateBackups(all []Backup, now time.Time) []Backup {
	ahead := func(k Backup) bool { return Future(later(k.Stored, k.Copied), now) }
	misdated := func(k Backup) bool {
		return ahead(k) || slices.ContainsFunc(all, func(older Backup) bool {
			return Future(older.Stored, k.Stored) && !ahead(older) && older.precedes(&k)
		})
	}
	trusted := slices.DeleteFunc(slices.Clone(all), misdated)
	out := slices.Clone(all)
	for i, k := range all {
		if !misdated(k) {
			continue
		}
		at := now
		for _, next := range trusted {
			if k.precedes(&next) {
				at = earlier(at, next.Stored)
			}
		}
		out[i].Began, out[i].Copied, out[i].Stored = earlier(k.Began, at), at, at
	}
	return out
}

// precedes reports whether the GTIDs show that next has later data of the same line.
func (b *Backup) precedes(next *Backup) bool {
	descends := len(b.Line) == 0 || slices.ContainsFunc(next.Line, func(h history.History) bool { return h.ID == b.Line.Current().ID })
	related := b.Cluster == next.Cluster && descends && b.Damage == ""
	return related && next.Set.Contains(b.Set) && !b.Set.Contains(next.Set)
}

// endedBy returns the time of the first backup that has more than an archive, or else now.
func endedBy(x *archive.Index, backups []Backup, now time.Time) time.Time {
	end, at := x.End().After, now
	for _, k := range backups {
		own := len(x.Line) == 0 || k.Cluster == x.Line.Current().Cluster
		if own && k.Set.Contains(end) && !end.Contains(k.Set) {
			at = earlier(at, k.Stored)
		}
	}
	return at
}

func redateLogs(logs []archive.Log, end, now time.Time) []archive.Log {
	out, next := slices.Clone(logs), end
	for i, log := range slices.Backward(logs) {
		if Future(log.Last, now) {
			out[i].Last = next
		} else if !log.Last.IsZero() {
			next = log.Last
		}
	}
	return out
}
