package stored

import (
	"context"
	"slices"
	"strings"
	"time"

	"ha/internal/catalog"
	"ha/mysqlctl/conn"
	"ha/mysqlctl/flavor"
)

// pauseFactor limits the share of time spent on one list. MySQL counts temporary tables like others, so a list of
// 100,000 tables can seem to change all the time.
const pauseFactor = 20

// activity is the DDL that a server had begun at some time. Counters rise when a statement begins, so a list stays
// in doubt until the statements that were running have ended.
type activity struct {
	at      time.Time
	counts  map[string]int64
	running []string // sessions
}

// endedBefore reports whether one of a's statements is no longer running.
func (a activity) endedBefore(now activity) bool {
	return slices.ContainsFunc(a.running, func(id string) bool { return !slices.Contains(now.running, id) })
}

// definitions maps what the server lists to the exact definition.
type definitions map[flavor.Stored]catalog.Definition

// list is the copy of one kind of definitions.
type list struct {
	fetch func(context.Context, flavor.Querier) ([]flavor.Stored, error)
	// These name the counters of the statements that change the list.
	creates, drops, others string

	found       definitions
	last        activity      // just before found was read
	unfinished  int64         // the CREATE statements that last has counted, and that may take effect later
	took        time.Duration // by the last fetch
	pausedUntil time.Time
}

// rise returns by how much the named counters have changed since the list was read.
func (l *list) rise(counts map[string]int64, names string) (sum int64) {
	for name := range strings.FieldsSeq(names) {
		d := counts[name] - l.last.counts[name]
		sum += max(d, -d) // counters can be reset
	}
	return sum
}

// counted reports whether the counters call for reading the list.
func (l *list) counted(now activity) bool {
	return l.found == nil || l.rise(now.counts, l.creates)+l.rise(now.counts, l.drops)+l.rise(now.counts, l.others) > 0
}

func (l *list) read(ctx context.Context, q flavor.Querier) (definitions, error) {
	began := time.Now()
	listed, err := l.fetch(ctx, q)
	if err != nil {
		return nil, err
	}
	took := time.Since(began)
	found := definitions{}
	for _, s := range listed {
		d, known := l.found[s]
		if !known {
			if d, err = exact(ctx, q, s); err != nil {
				return nil, err
			}
		}
		found[s] = d
	}
	// The shorter of two readings counts, because one may have waited for a lock or for the disk.
	l.pausedUntil, l.took = time.Now().Add(pauseFactor*min(took, l.took)), took
	return found, nil
}

func exact(ctx context.Context, q flavor.Querier, s flavor.Stored) (catalog.Definition, error) {
	d := s.Definition
	if s.Show == "" {
		return d, nil
	}
	rows, err := q.Text(ctx, "SHOW CREATE "+string(s.Kind)+" "+flavor.QuoteName(s.Schema)+"."+flavor.QuoteName(s.Show))
	switch {
	case err != nil && (!conn.IsServerError(err) || flavor.Is(err, flavor.LockTimeout)):
		return d, err
	case len(rows) == 0 || rows[0][2] == "\x00": // it is damaged or hidden, or has just been dropped
		d.Unreadable = true
	default:
		d.SQLMode, d.Text = rows[0][1], rows[0][2]
	}
	return d, nil
}

// replace stores what was read between now and the counters in after. It reports whether more was created than has
// appeared, and may have been dropped or replaced.
func (l *list) replace(found definitions, now activity, after map[string]int64) (missed bool) {
	if !l.counted(now) { // statements that began later do not concern this list
		now.running = slices.DeleteFunc(slices.Clone(now.running), func(id string) bool { return !slices.Contains(l.last.running, id) })
	}
	if l.found != nil {
		created := l.unfinished + l.rise(after, l.creates)
		unseen := created
		for s := range found {
			if _, known := l.found[s]; !known {
				unseen--
			}
		}
		missed = unseen > 0 && (created > 1 || l.rise(after, l.drops) > 0)
		l.unfinished = min(max(unseen, 0), int64(len(now.running)))
	}
	l.found, l.last = found, now
	return missed
}
