package scheduler

import (
	"context"

	"ha/backup/archive"
	"ha/internal/schedule"
)

// pruneLogs deletes the logs in the archive directory that the backups do not need and that the bucket has.
func (s *Scheduler) pruneLogs(ctx context.Context, backups []schedule.Backup) ([]string, error) {
	keep := archive.KeepNone
	if s.cfg.Store != nil {
		var there []string // stays empty after an error, which the archive reports
		if id, err := archive.Dir(s.cfg.Archive).ID(); err == nil {
			there, _ = s.cfg.Store.Logs(id, "").Names(ctx)
		}
		if keep = 0; len(there) > 0 { // the bucket may have only a part of its last file
			keep = archive.Number(there[len(there)-1])
		}
	}
	return archive.Prune(ctx, archive.Open(s.cfg.Archive, ""), backups, keep)
}
