// This file decides what may be deleted.

package plan

import (
	"slices"
	"time"

	"ha/backup/archive"
	"ha/internal/schedule"
)

// Expiry lists what retention may delete.
type Expiry struct {
	// Backups are no longer needed themselves. An incremental backup may still build on one.
	Backups []string
	// Logs has, for an archive, how many of its oldest logs are no longer needed.
	Logs map[string]int
	// Archives have had no sign of life within the retention period, and nothing in them is needed.
	Archives []string
}

// Expired returns what the cluster with the history id may delete so that every moment of the last keep stays as
// restorable as it is, in every history. It lists only what belongs to that cluster, or to one that it has replaced.
func Expired(c *Contents, id string, now time.Time, keep time.Duration) Expiry {
	t, since := newTree(redated(c, now)), now.Add(-keep)
	e, own := Expiry{Logs: map[string]int{}}, t.find(id)
	if own == nil || c.Unread != nil || t.newestOf(own.Cluster) != own || t.replaced(own, since) || len(retained(own)) == 0 {
		return e // the cluster was replaced, or has no backup of its own yet
	}
	owned := slices.DeleteFunc(slices.Clone(t.branches), func(b *branch) bool { return !own.Owns(b.Cluster) })
	needed := t.needed(own, since, now)
	for i, b := range owned {
		old := retained(b)
		outlived := slices.ContainsFunc(owned[i+1:], func(next *branch) bool {
			return slices.ContainsFunc(retained(next), func(k schedule.Backup) bool { return !k.At.After(since) })
		})
		if !outlived || !b.seen.Before(since) {
			old = schedule.Expired(old, now, keep)
		}
		for _, k := range old {
			if !needed[k.Name] {
				e.Backups = append(e.Backups, k.Name)
			}
		}
	}
	for _, b := range owned {
		users := t.users(b)
		kept := slices.DeleteFunc(slices.Clone(users), func(k start) bool {
			return !needed[k.Where] && (k.Renamed || !own.Owns(k.Cluster) || slices.Contains(e.Backups, k.Where))
		})
		for _, x := range b.archives {
			e.addArchive(x, users, kept, since)
		}
	}
	return e
}

// users returns the backups from which a restore may pass through a history's logs.
func (t *tree) users(b *branch) (out []start) {
	for _, tip := range t.branches {
		r := routeOf(t.line(tip))
		if i := slices.IndexFunc(r, func(l leg) bool { return l.branch == b }); i >= 0 {
			out = append(out, slices.DeleteFunc(r.starts(), func(k start) bool { return k.leg > i })...)
		}
	}
	return out
}

// replaced reports whether a cluster that has been active after since has taken over a history's backups.
func (t *tree) replaced(own *branch, since time.Time) bool {
	return slices.ContainsFunc(t.branches, func(b *branch) bool { return slices.Contains(b.Replaces, own.Cluster) && !b.seen.Before(since) })
}

// retained returns the backups of a history that retention manages.
func retained(b *branch) (out []schedule.Backup) {
	for _, k := range b.backups {
		if k.Damage == "" && !k.Renamed {
			out = append(out, k.scheduled())
		}
	}
	return out
}

// needed returns the backups from before since that some history needs for a moment after it: in each history, the
// newest of those that lead furthest. If none leads that far, it is the newest, because the archive may only lag.
func (t *tree) needed(own *branch, since, now time.Time) map[string]bool {
	needed := map[string]bool{}
	for _, b := range t.branches {
		if b != own && b.seen.Before(since) {
			continue
		}
		r := routeOf(t.line(b))
		times := &timeline{end: now} // a time that is in doubt can still be restored by its GTID
		best, reach := "", since.Add(-time.Second)
		for _, from := range r.starts() {
			s := r.span(from, times)
			leadsFurther := best == "" || s.To.After(reach)
			switch {
			case from.Cluster != b.Cluster && !leadsFurther:
				// Its date may stay in doubt forever, because a cluster that has ended takes no later backup.
			case s.From.After(since):
				needed[from.Where] = true
				if best == "" && from.Copied.Equal(since) {
					best = from.Where
				}
			case leadsFurther:
				best, reach = from.Where, later(reach, s.To)
			}
		}
		needed[best] = true
		if p, refusal := t.plan(b, Request{Fallback: true}); refusal == nil {
			needed[p.Backup.Where] = true
		}
	}
	return needed
}

// addArchive adds the logs from before since whose transactions every kept backup has. The record of an unlogged
// load stays for as long as any backup lacks that load, even one that retention does not keep logs for.
func (e *Expiry) addArchive(x *archive.Index, users, kept []start, since time.Time) {
	spare, all := 0, true
	for i, log := range x.Logs {
		if log.After.IsEmpty() { // damaged; it goes with the next log
			continue
		}
		if !log.Last.Before(since) || slices.ContainsFunc(kept, func(k start) bool { return !k.Set.Contains(log.After) }) {
			all = false
			break
		}
		spare = i + 1
	}
	warns := slices.ContainsFunc(x.Unlogged, func(load archive.Span) bool {
		return slices.ContainsFunc(users, func(k start) bool { return k.Began.Before(load.To) })
	})
	if spare > 0 {
		e.Logs[x.Where] = spare
	}
	holdsSomething := spare > 0 || len(x.Line) > 0
	if all && !warns && lastSign(x).Before(since) && holdsSomething {
		e.Archives = append(e.Archives, x.Where)
	}
}
