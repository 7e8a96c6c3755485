// This file removes the periods of writes with sql_log_bin=0 from the restorable time range.

package backup

import (
	"context"
	"fmt"
	"slices"
	"time"

	"ha/backup/archive"
	"ha/internal/coded"
	"ha/xtra"
)

// Data that is loaded with sql_log_bin=0 never reaches the binary log archive. Point-in-time recovery
// is therefore impossible from the start of such a load until the next backup.

// Without removes from the window the periods that cannot be restored because data bypassed the binary log.
func (r Window) Without(loads []archive.Span, all []Stored) Window {
	loads = slices.SortedFunc(slices.Values(loads), func(a, b archive.Span) int { return a.From.Compare(b.From) })
	for _, load := range loads {
		if r.From.IsZero() || load.From.After(r.To) {
			break
		}
		next := firstAfter(load, all)
		last := len(r.Except) - 1
		switch ends := !next.IsZero() && !next.After(r.To); {
		case !ends && load.From.Before(r.From):
			return Window{}
		case !ends && last >= 0 && load.From.Before(r.Except[last].To):
			r.To, r.Except = r.Except[last].From, r.Except[:last]
			return r
		case !ends:
			r.To = load.From
			return r
		case load.From.Before(r.From):
			r.From = later(r.From, next)
		case last >= 0 && load.From.Before(r.Except[last].To):
			r.Except[last].To = later(r.Except[last].To, next)
		default:
			r.Except = append(r.Except, archive.Span{From: load.From, To: next})
		}
	}
	return r
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// firstAfter returns the earliest time that can be restored from a backup begun after the load ended, or zero if there is no such backup.
func firstAfter(load archive.Span, all []Stored) (first time.Time) {
	for _, k := range all {
		if at := k.reachesFrom(); k.State == xtra.BackupWhole && !k.Began.Before(load.To) && (first.IsZero() || at.Before(first)) {
			first = at
		}
	}
	return first
}

// checkUnlogged looks for data that bypassed the binary log after the backup began, and refuses an --until time after such a write.
func (r *Restore) checkUnlogged(ctx context.Context, m *Restored) error {
	if r.Logs == "" && r.Archive == nil {
		return nil
	}
	loads, err := r.archive().Unlogged(ctx)
	if err != nil {
		return coded.Failed("read the archive's record of writes that bypassed the binary log: %w", err).
			WithHint("if unlogged.json or state.json in the archive is damaged, move it away to restore without this check")
	}
	i := slices.IndexFunc(loads, func(load archive.Span) bool { return m.Began.Before(load.To) })
	switch {
	case i < 0:
	case r.Until.Time.IsZero():
		m.Unlogged = &loads[i]
	case r.Until.Time.After(loads[i].From):
		return coded.Refused(coded.CodeNotReached, "the --until time cannot be restored from this backup: %s", DescribeLoad(loads[i])).
			WithHint("choose a time up to %s, or choose a later time and a backup that was begun after that change (`ha backup list`). "+
				"To restore without that change, give --until a GTID or omit --until (if you name a backup, still pass --binlogs)", stamp(loads[i].From))
	}
	return nil
}

// DescribeLoad explains that a restore lacks the changes that bypassed the binary log in the given period.
func DescribeLoad(load archive.Span) string {
	return fmt.Sprintf("between %s and %s data were changed without the binary log (by loading a dump with sql_log_bin=0, by resetting the binary log, or on a replica whose rows differed), "+
		"and neither the backup nor the archive has that change", stamp(load.From), stamp(load.To))
}

func stamp(t time.Time) string { return t.UTC().Format(time.RFC3339) }
