// This file deletes what the planner has found to be expired.

package backup

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	"ha/backup/archive"
	"ha/backup/plan"
	"ha/internal/coded"
)

// Retention deletes the backups and logs of one store that the running cluster no longer needs.
type Retention struct {
	Locations
	Keep time.Duration
	// InUse, if set, reports whether this host still writes an archive, and the number of the first log file that must stay in it.
	InUse func(where string) (keep int, inUse bool)
}

// Prune returns the names of what it has deleted. Backups go before the logs that they need.
func (r *Retention) Prune(ctx context.Context, now time.Time) (backups, logs []string, err error) {
	if now.IsZero() { // see schedule.Clock
		return nil, nil, nil
	}
	c := r.Read(ctx)
	if c.Unread != nil { // what cannot be read may need any backup
		return nil, nil, c.Unread
	}
	expired := plan.Expired(&c.Contents, r.Running.Current().ID, now, r.Keep)
	for _, b := range deletable(c.Stored, func(b *Stored) bool { return slices.Contains(expired.Backups, b.Where) }) {
		if err := c.stores[b.Where].Remove(ctx, b.Name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return backups, nil, coded.Failed("delete %s: %w", b.Name, err)
		}
		backups = append(backups, b.Name)
	}
	for _, x := range c.Archives {
		gone, err := r.pruneArchive(ctx, c.logs[x.Where], &x, &expired)
		if logs = append(logs, gone...); err != nil {
			return backups, logs, coded.Failed("delete old binary logs: %w", err)
		}
	}
	return backups, logs, nil
}

func (r *Retention) pruneArchive(ctx context.Context, logs archive.Logs, x *archive.Index, expired *plan.Expiry) ([]string, error) {
	keep, inUse := 0, false
	if r.InUse != nil {
		keep, inUse = r.InUse(x.Where)
	}
	if !inUse && slices.Contains(expired.Archives, x.Where) {
		return archive.Delete(ctx, logs, x)
	}
	spare := expired.Logs[x.Where]
	if spare == 0 {
		return nil, nil
	}
	needed := archive.Number(x.Logs[min(spare, len(x.Logs)-1)].Name)
	if inUse {
		needed = min(needed, keep)
	}
	return archive.Prune(ctx, logs, needed)
}
