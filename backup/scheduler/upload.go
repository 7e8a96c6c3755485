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
	// logsEvery is the upload interval for finished archive files, and tailEvery for the current file.
	logsEvery = 30 * time.Second
	tailEvery = 5 * time.Minute
)

// copyAll uploads the backups that the store lacks, newest first, and prunes the store.
func (k *Scheduler) copyAll(ctx context.Context) error {
	store, cluster := k.cfg.Store, k.cfg.Cluster()
	there, err := store.Backups(ctx)
	if err == nil && k.cfg.Dir != "" {
		var here []backup.Stored
		if here, err = k.location.Backups(ctx); err != nil {
			return err
		}
		for _, b := range slices.Backward(lacking(backup.Own(here, cluster), backup.Own(there, cluster), time.Now(), k.cfg.Keep)) {
			began := time.Now()
			if err := store.Copy(ctx, b.Where); err != nil {
				return err
			}
			k.cfg.Log.Info("backup copied", "name", b.Name, "to", store.String(), "took", time.Since(began).Round(time.Millisecond))
		}
	}
	if err == nil {
		err = store.Tidy(ctx, cluster)
	}
	if err != nil || k.cfg.Keep == 0 {
		return err
	}
	now := time.Now()
	_, left, err := backup.Prune(ctx, store, cluster, now, k.cfg.Keep)
	if err != nil || len(left) == 0 {
		return err
	}
	own := ""
	if k.cfg.Archive != "" {
		if own, err = archive.Dir(k.cfg.Archive).ID(); err != nil {
			return err
		}
	}
	return store.Prune(ctx, left, now.Add(-k.cfg.Keep), own)
}

// lacking returns the local backups that still have to be uploaded. It omits those that would expire
// at once because the object store has newer backups from other nodes.
func lacking(here, there []backup.Stored, now time.Time, keep time.Duration) []backup.Stored {
	var old []schedule.Backup
	if keep > 0 {
		old = schedule.Expired(backup.Copies(slices.Concat(there, here)), now, keep)
	}
	return slices.DeleteFunc(slices.Clone(here), func(b backup.Stored) bool {
		return slices.ContainsFunc(there, func(t backup.Stored) bool { return t.Name == b.Name }) ||
			slices.ContainsFunc(old, func(c schedule.Backup) bool { return c.Name == b.Name })
	})
}

// copyLogs uploads the archive until ctx is done.
func (k *Scheduler) copyLogs(ctx context.Context) {
	var tail time.Time
	for ; ctx.Err() == nil; _ = wait.Idle(ctx, logsEvery) {
		if !k.logs.ready() {
			continue
		}
		withTail := time.Since(tail) >= tailEvery
		id, err := archive.Dir(k.cfg.Archive).ID()
		if err == nil {
			err = k.cfg.Store.Logs(id).CopyFrom(ctx, archive.Dir(k.cfg.Archive), withTail)
		}
		if err == nil && withTail {
			tail = time.Now()
		}
		k.logs.done(ctx, err, k.cfg.Log, "binary logs not copied to the object store")
	}
}

// errNotCopied stops pruning at a log that has not been uploaded.
var errNotCopied = errors.New("the binary log has not been copied to the object store yet")

// copiedLogs is a local archive that removes only files that have been uploaded.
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
func (k *Scheduler) prunableLogs(ctx context.Context) archive.Logs {
	dir := archive.Dir(k.cfg.Archive)
	if k.cfg.Store == nil {
		return dir
	}
	id, err := dir.ID()
	if err != nil {
		return copiedLogs{dir, nil}
	}
	there, err := k.cfg.Store.Logs(id).Names(ctx)
	if err != nil { // copyLogs reports the error
		there = nil
	}
	return copiedLogs{dir, there}
}
