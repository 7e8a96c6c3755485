package scheduler

import (
	"context"
	"errors"
	"slices"
	"time"

	"ha/backup"
	"ha/backup/archive"
	"ha/internal/schedule"
	"ha/internal/wait"
)

const (
	// Finished binary logs are uploaded every logsEvery. The log that is still being written is uploaded every tailEvery.
	logsEvery = 30 * time.Second
	tailEvery = 5 * time.Minute
)

// copyAll uploads the backups that the store lacks, newest first, and prunes the store.
func (s *Scheduler) copyAll(ctx context.Context) error {
	store, cluster := s.cfg.Store, s.cfg.Cluster()
	there, err := store.Backups(ctx)
	if err == nil && s.cfg.Dir != "" {
		var here []backup.Stored
		if here, err = s.location.Backups(ctx); err != nil {
			return err
		}
		for _, b := range slices.Backward(notUploaded(backup.Own(here, cluster), backup.Own(there, cluster), time.Now(), s.cfg.Keep)) {
			began := time.Now()
			if err := store.Copy(ctx, b.Where); err != nil {
				return err
			}
			s.cfg.Log.Info("backup copied", "name", b.Name, "to", store.String(), "took", time.Since(began).Round(time.Millisecond))
		}
	}
	if err == nil {
		err = store.Tidy(ctx, cluster)
	}
	if err != nil || s.cfg.Keep == 0 {
		return err
	}
	now := time.Now()
	_, left, err := backup.Prune(ctx, store, cluster, now, s.cfg.Keep)
	if err != nil || len(left) == 0 {
		return err
	}
	own := ""
	if s.cfg.Archive != "" {
		if own, err = archive.Dir(s.cfg.Archive).ID(); err != nil {
			return err
		}
	}
	return store.Prune(ctx, left, now.Add(-s.cfg.Keep), own)
}

// notUploaded returns the local backups that still have to be uploaded. It omits those that would expire
// at once because the object store has newer backups from other nodes.
func notUploaded(here, there []backup.Stored, now time.Time, keep time.Duration) []backup.Stored {
	var old []schedule.Backup
	if keep > 0 {
		old = schedule.Expired(backup.Copies(slices.Concat(there, here)), now, keep)
	}
	return slices.DeleteFunc(slices.Clone(here), func(b backup.Stored) bool {
		return slices.ContainsFunc(there, func(t backup.Stored) bool { return t.Name == b.Name }) ||
			slices.ContainsFunc(old, func(c schedule.Backup) bool { return c.Name == b.Name })
	})
}

// copyLogs periodically uploads new binary logs from the local archive to the object store, until ctx is done.
func (s *Scheduler) copyLogs(ctx context.Context) {
	var tail time.Time
	for ; ctx.Err() == nil; _ = wait.Idle(ctx, logsEvery) {
		if !s.logs.ready() {
			continue
		}
		withTail := time.Since(tail) >= tailEvery
		id, err := archive.Dir(s.cfg.Archive).ID()
		if err == nil {
			err = s.cfg.Store.Logs(id).CopyFrom(ctx, archive.Dir(s.cfg.Archive), withTail)
		}
		if err == nil && withTail {
			tail = time.Now()
		}
		s.logs.done(ctx, err, s.cfg.Log, "binary logs not copied to the object store")
	}
}

// errNotCopied stops pruning at a log that has not been uploaded.
var errNotCopied = errors.New("the binary log has not been copied to the object store yet")

// copiedLogs wraps the local archive so that Remove refuses to delete a log that is not in the object store yet.
type copiedLogs struct {
	archive.Dir
	there []string
}

func (l copiedLogs) Remove(ctx context.Context, name string) error {
	if len(l.there) == 0 || !slices.Contains(l.there, name) && archive.Compare(name, l.there[0]) >= 0 { // the oldest log in the object store may be only partly uploaded
		return errNotCopied
	}
	return l.Dir.Remove(ctx, name)
}

// prunableLogs returns a view of the archive that refuses to remove logs that have not been uploaded yet.
func (s *Scheduler) prunableLogs(ctx context.Context) archive.Logs {
	dir := archive.Dir(s.cfg.Archive)
	if s.cfg.Store == nil {
		return dir
	}
	var there []string // stays empty after an error, which copyLogs reports
	if id, err := dir.ID(); err == nil {
		there, _ = s.cfg.Store.Logs(id).Names(ctx)
	}
	return copiedLogs{dir, there}
}
