// This file decides in which directory an archive is written, and at which transaction it begins.

package binlogs

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"ha/backup/archive"
	"ha/backup/plan"
	"ha/config"
	"ha/internal/history"
	"ha/mysqlctl/gtid"
)

func (svc *Archiver) dirs(ctx context.Context) (dir, spool string, err error) {
	if work := svc.to.Work; work != "" {
		dir = filepath.Join(work, "logs")
		return dir, filepath.Join(work, config.SpoolDir), os.MkdirAll(dir, 0o700)
	}
	dir, err = archive.DirFor(ctx, svc.to.Config.Archive.Dir, svc.to.Stored.Running, svc.continues)
	return dir, filepath.Join(svc.Config.DataDir, config.SpoolDir), err
}

// continues reports whether the archive of an earlier release belongs to the current history.
func (svc *Archiver) continues(end archive.Log, reset string) (bool, error) {
	s, r := svc.Cluster.CachedState(), svc.LastReport()
	if len(s.Histories) > 0 || s.Break != nil && s.Break.Reset != reset {
		return false, nil
	}
	safe, settled, _ := svc.safe()
	if !settled || r.ServerUUID == "" {
		return false, archive.ErrNotYet
	}
	return safe.Union(r.Executed).Contains(end.After), nil
}

// startTimeout limits the listing of what was archived before.
const startTimeout = 10 * time.Minute

// start implements [archive.Config.Start].
func (svc *Archiver) start(ctx context.Context, purged gtid.Set) (gtid.Set, error) {
	own := svc.to.Stored.Running.Current()
	if svc.to.Work == "" && own.Cause != history.Failover {
		return purged, nil
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	from := svc.to.Stored
	if svc.to.Work == "" {
		from.Stores, from.ArchiveDir = nil, svc.to.Config.Archive.Dir
	}
	if err := svc.to.Ready(); err != nil {
		return gtid.Set{}, err
	}
	c := from.Read(ctx)
	switch set := plan.Archived(&c.Contents, own.ID); {
	case svc.to.Work == "": // such an archive would stop at a gap
		return set.Union(purged), nil
	case !set.IsEmpty(): // an archive that cannot be read only makes this one begin earlier
		return set, svc.coverUnwatched(ctx, &c.Contents)
	case c.Unread != nil:
		return set, c.Unread
	}
	// The first archive need not upload weeks of logs that no backup can use.
	set, settled, _ := svc.safe()
	if !settled {
		return set, archive.ErrNotYet
	}
	s := svc.Cluster.CachedState()
	for _, m := range s.DataMembers() {
		set = set.Intersect(s.Checkpoint(m.ID))
	}
	if p, err := plan.Restore(&c.Contents, plan.Request{History: own.ID, NoLogs: true}); err == nil {
		set = set.Intersect(p.Set)
	}
	return set.Union(purged), nil
}

// coverUnwatched handles a load with sql_log_bin=0 that happened after the store's logs end. The state has only the
// last such load, so there may have been others since that end.
func (svc *Archiver) coverUnwatched(ctx context.Context, c *plan.Contents) error {
	end, _ := plan.RecoveryPoint(c, svc.to.Stored.Running.Current().ID)
	last := time.UnixMilli(svc.Cluster.CachedState().UnloggedAt)
	if end.IsZero() || !last.After(end) {
		return nil
	}
	dir, _ := svc.Location()
	return archive.Dir(dir).AddUnlogged(ctx, end, last)
}
