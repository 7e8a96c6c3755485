// This file lists what can be restored, by the same walks as a restore.

package plan

import (
	"slices"
	"strings"
	"time"

	"ha/backup/archive"
	"ha/internal/history"
	"ha/mysqlctl/gtid"
)

// Ranges are the periods in which every moment can be restored, oldest first.
type Ranges []archive.Span

func (r Ranges) String() string {
	parts := make([]string, len(r))
	for i, s := range r {
		parts[i] = "from " + stamp(s.From) + " to " + stamp(s.To)
	}
	return "any moment " + strings.Join(parts, " and ")
}

func (t *tree) ranges(tip *branch) (out Ranges) {
	var all []archive.Span
	for _, p := range periods(t.line(tip)) {
		r := routeOf(p.line)
		times := r.timeline(t.Now)
		for _, from := range r.starts() {
			s := r.span(from, times)
			s.From, s.To = later(s.From, p.From.Truncate(time.Second).Add(time.Second)), earlier(s.To, p.To)
			if !s.From.After(s.To) {
				all = append(all, times.certain(from.Backup, s)...)
			}
		}
	}
	slices.SortFunc(all, func(a, b archive.Span) int { return a.From.Compare(b.From) })
	for _, s := range all {
		if n := len(out) - 1; n >= 0 && !s.From.After(out[n].To) {
			out[n].To = later(out[n].To, s.To)
		} else {
			out = append(out, s)
		}
	}
	return out
}

// Restorable is a history and its restorable ranges, which include those that it shares with its ancestors.
type Restorable struct {
	history.History
	Ranges Ranges `json:"ranges"`
	// Chosen is true for the history that a restore follows unless it names one.
	Chosen bool `json:"chosen"`
	// Seen is the history's last sign of life in the store.
	Seen time.Time `json:"last_active"`
}

// Histories describes each history of which something is stored, oldest first. id is as in [Request.History].
func Histories(c *Contents, id string) (out []Restorable) {
	t := newTree(c)
	chosen, _ := t.choose(id) // nil if the operator must choose
	for _, b := range t.branches {
		if b == chosen || len(b.backups) > 0 || slices.ContainsFunc(b.archives, func(x *archive.Index) bool { return len(x.Logs) > 0 }) {
			out = append(out, Restorable{b.History, t.ranges(b), b == chosen, b.seen})
		}
	}
	return out
}

// RecoveryPoint returns the newest moment of a history that can be restored, or zero if it has no backup. why is
// empty if a restore reaches the end of the logs, and otherwise says what stops it until a new backup is taken.
func RecoveryPoint(c *Contents, id string) (at time.Time, why string) {
	p, err := Restore(c, Request{History: id, Fallback: true})
	switch {
	case err != nil:
		return time.Time{}, ""
	case p.Unlogged != nil && Future(p.Backup.Began, c.Now):
		return earlier(p.Moment, p.Unlogged.From), DescribeLoad(*p.Unlogged)
	case p.Unlogged != nil:
		return later(p.Backup.Began, earlier(p.Moment, p.Unlogged.From)), DescribeLoad(*p.Unlogged)
	}
	return p.Moment, p.Short
}

// Archived returns the transactions after which a new archive of a history must begin so as to leave no gap. The set
// is empty if the history has had no archive.
func Archived(c *Contents, id string) (set gtid.Set) {
	t := newTree(c)
	r := routeOf(t.line(t.find(id)))
	for _, l := range r {
		if l.Cause == history.Restore {
			set = l.Fork
		}
		for _, x := range l.archives {
			end := x.End().After
			if !l.includes(end) {
				end = end.Intersect(l.limit)
			}
			if len(x.Line) > 0 && within(set, end) {
				set = end
			}
		}
	}
	if set.IsEmpty() && len(r) > 0 { // an earlier archive may have begun without receiving a transaction
		set = r[len(r)-1].archived
		if starts := r.starts(); len(starts) > 0 { // or it may be somewhere else
			set = set.Intersect(starts[0].Set)
		}
	}
	return set
}
