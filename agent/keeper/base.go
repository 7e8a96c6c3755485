package keeper

import (
	"context"
	"time"

	"ha/agent/archive"
	"ha/agent/backup"
	"ha/mysqlctl"
)

// An archive can be replayed only over a backup that has everything before its first log. There is
// none if the archive began after the last backup: on a new host, or after it was moved away.

// needsBase says that a backup has to be taken now for the archive's sake. That happens at most once
// in tryPause, in case new backups do not help.
func (k *Keeper) needsBase(ctx context.Context) bool {
	lacks := k.lacksBase(ctx)
	k.mu.Lock()
	k.noBase = lacks
	k.mu.Unlock()
	return lacks && !time.Now().Before(k.nextBase)
}

// lacksBase leaves errors to those who report the archive and the backups' place.
func (k *Keeper) lacksBase(ctx context.Context) bool {
	if k.cfg.Archive == "" {
		return false
	}
	logs := archive.Dir(k.cfg.Archive)
	names, err := logs.Names(ctx)
	if err != nil || len(names) == 0 {
		return false
	}
	first, err := archive.Head(ctx, logs, names[0])
	if err != nil || first.Before.Equal(k.based) {
		return false
	}
	all, err := k.shelf.Backups(ctx)
	own := backup.Own(all, k.cfg.Cluster())
	if err != nil || len(own) == 0 { // the first one is due anyway
		return false
	}
	if len(backup.Find(own, &first.Before, mysqlctl.Until{})) == 0 {
		return true
	}
	k.based = first.Before
	return false
}

// predates says that the last backup lacks data that bypassed the binary log. The time is another
// host's, so one backup is enough whatever the clocks say.
func (k *Keeper) predates(unlogged time.Time) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.last.Before(unlogged) && !unlogged.Equal(k.covered)
}
