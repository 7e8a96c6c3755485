// This file selects the backups that can be rolled forward to a point in time, and computes the restorable time range.

package backup

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"ha/backup/archive"
	"ha/internal/coded"
	"ha/internal/schedule"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
	"ha/xtra"
)

// copiedAt returns when the backup finished copying data. The backup has no transaction that was committed later.
func (k *Stored) copiedAt() time.Time { return cmp.Or(k.Copied, k.Ended) }

// reachesFrom returns the earliest time that point-in-time recovery from this backup can target, in whole seconds.
func (k *Stored) reachesFrom() time.Time { return k.copiedAt().Truncate(time.Second).Add(time.Second) }

// Window is the range of times that point-in-time recovery can target. It is zero if no such recovery is possible.
type Window struct {
	From time.Time `json:"from,omitzero"`
	To   time.Time `json:"to,omitzero"`
	// Except lists the periods within the window that cannot be restored.
	Except []archive.Span `json:"except,omitempty"`
}

// String lists the periods that can be restored. The window must not be zero.
func (r Window) String() string {
	text, from := "any moment", r.From
	for _, gap := range r.Except {
		text, from = text+" from "+stamp(from)+" to "+stamp(gap.From)+" and", gap.To
	}
	return text + " from " + stamp(from) + " to " + stamp(r.To)
}

// Extended returns the union of two windows if they overlap, and r otherwise.
func (r Window) Extended(other Window) Window {
	switch {
	case r.From.IsZero():
		return other
	case other.From.IsZero() || other.To.Before(r.From) || other.From.After(r.To):
		return r
	}
	if other.From.Before(r.From) {
		r.From = other.From
	}
	r.To = later(r.To, other.To)
	return r
}

// WindowOf returns the recovery window of the given backups and binary logs.
func WindowOf(ctx context.Context, all []Stored, logs archive.Logs) (Window, error) {
	names, err := logs.Names(ctx)
	for _, run := range slices.Backward(archive.Runs(names)) { // a replay cannot cross a missing log
		if r, err := windowOfRun(ctx, all, logs, run); err != nil || !r.From.IsZero() {
			return r, err
		}
	}
	return Window{}, err
}

func windowOfRun(ctx context.Context, all []Stored, logs archive.Logs, names []string) (Window, error) {
	var r Window
	first, err := archive.Head(ctx, logs, names[0])
	if errors.Is(err, archive.ErrDamaged) && len(names) > 1 {
		return windowOfRun(ctx, all, logs, names[1:])
	}
	if err != nil {
		return r, err
	}
	_, to, err := logs.End(ctx, names[len(names)-1])
	if errors.Is(err, archive.ErrDamaged) && len(names) > 1 {
		return windowOfRun(ctx, all, logs, names[:len(names)-1])
	}
	if err != nil {
		return r, err
	}
	for _, k := range all {
		if k.State != xtra.BackupWhole || !k.Executed.Contains(first.Before) {
			continue
		}
		at := k.reachesFrom()
		if r.From.IsZero() || at.Before(r.From) {
			r.From = at
		}
	}
	if r.From.IsZero() || to.Before(r.From) {
		return Window{}, nil
	}
	r.To = to
	return r, nil
}

// earlier reports whether a has older data than b.
func earlier(a, b Stored) bool {
	return schedule.Earlier(schedule.Backup{Set: a.Executed, At: a.copiedAt()}, schedule.Backup{Set: b.Executed, At: b.copiedAt()})
}

// Find returns the backups from which replaying the binary logs can reach the target until, newest first.
// begin is the GTID set that precedes the oldest log, or nil if there are no logs.
func Find(all []Stored, begin *gtid.Set, until binlog.Until) []Stored {
	out := slices.DeleteFunc(slices.Clone(all), func(k Stored) bool {
		return k.State != xtra.BackupWhole ||
			!until.Time.IsZero() && until.Time.Before(k.copiedAt()) ||
			!until.GTID.IsEmpty() && k.Executed.Contains(until.GTID) ||
			begin != nil && !k.Executed.Contains(*begin)
	})
	slices.SortStableFunc(out, func(a, b Stored) int {
		switch {
		case earlier(b, a):
			return -1
		case earlier(a, b):
			return 1
		}
		return 0
	})
	return out
}

// FindIn is like [Find] for the backups in store. If no backup can reach the target, the error describes what can be
// restored instead. logs may be nil.
func FindIn(ctx context.Context, store Store, logs archive.Logs, until binlog.Until) ([]Stored, error) {
	all, err := store.Backups(ctx)
	if err != nil {
		return nil, err
	}
	whole := Find(all, nil, binlog.Until{})
	if len(whole) == 0 {
		return nil, coded.Refused(coded.CodeNoBackup, "%s has no complete backup", store)
	}
	if logs == nil {
		return whole, nil
	}
	names, err := logs.Names(ctx)
	if err != nil {
		return nil, coded.Failed("binary logs: %w", err)
	}
	var begin gtid.Set
	if len(names) > 0 {
		head, err := archive.Head(ctx, logs, names[0])
		if err != nil && !errors.Is(err, archive.ErrDamaged) { // the restore reports the damage if it needs that log
			return nil, coded.Failed("binary logs: %w", err)
		}
		begin = head.Before
	}
	if found := Find(all, &begin, until); len(names) > 0 && len(found) > 0 {
		return found, nil
	}
	hint := "`ha restore " + whole[0].Where + "` restores the newest backup without replaying binary logs"
	r, err := WindowOf(ctx, all, logs)
	if err == nil {
		var loads []archive.Span
		loads, err = logs.Unlogged(ctx)
		r = r.Without(loads, all)
	}
	if err != nil || r.From.IsZero() {
		return nil, coded.Refused(coded.CodeNoBackup, "no backup in %s can be rolled forward with the available binary logs", store).WithHint("%s", hint)
	}
	if early := Find(all, nil, until); len(early) > 0 {
		return nil, coded.Refused(coded.CodeNoBackup, "the backup %s is early enough, but the binary logs begin after it and leave a gap; you can restore to %s", early[0].Where, r).
			WithHint("use --binlogs to give the binary logs that follow this backup, or restore the backup without them: `ha restore %s`", early[0].Where)
	}
	return nil, coded.Refused(coded.CodeNoBackup, "no backup in %s is early enough for --until; you can restore to %s", store, r).WithHint("%s", hint)
}
