package scheduler

import (
	"context"
	"math"
	"path"

	"ha/backup"
	"ha/backup/archive"
)

// prune deletes the backups and binary logs that are not needed for recovery within the retention period.
func (s *Scheduler) prune(ctx context.Context, in backup.Locations) error {
	if s.cfg.Keep == 0 {
		return nil
	}
	r := backup.Retention{Locations: in, Keep: s.cfg.Keep, InUse: func(where string) (int, bool) { return s.inUse(ctx, where) }}
	backups, logs, err := r.Prune(ctx, s.cfg.Clock(ctx, s.cfg.Keep))
	for _, name := range backups {
		s.cfg.Log.Info("old backup deleted", "name", name)
	}
	if len(logs) > 0 {
		s.cfg.Log.Info("old binary logs deleted from the archive", "first", logs[0], "last", logs[len(logs)-1])
	}
	return err
}

// inUse implements [backup.Retention.InUse]. The archive directory keeps the logs that the bucket lacks.
func (s *Scheduler) inUse(ctx context.Context, where string) (keep int, inUse bool) {
	if s.cfg.Archiving == nil {
		return 0, false
	}
	switch dir, id := s.cfg.Archiving(); {
	case id == "": // any archive may turn out to be this node's
		return 0, true
	case where != dir || s.cfg.Store == nil:
		return math.MaxInt, where == dir || path.Base(where) == id
	default:
		if there, _ := s.cfg.Store.Logs(id, "").Names(ctx); len(there) > 0 { // the archive reports an error
			keep = archive.Number(there[len(there)-1]) // the bucket may have only a part of its last file
		}
		return keep, true
	}
}
