// This file keeps the cluster's record in a job's stores, and notices from it that the cluster has gone back to a snapshot.

package backups

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	"ha/backup"
	"ha/config/settings"
	"ha/internal/wait"
	"ha/raftfsm"
)

// awaitHistory waits while the store is ahead of this node's state: either that catches up, or the coordinator begins
// a new history, which ends the job. It does not wait for a store that cannot be read.
func (j *job) awaitHistory(ctx context.Context) {
	for len(j.stores) > 0 && errors.Is(j.record(ctx, j.stores[len(j.stores)-1]), errAhead) && wait.Sleep(ctx, time.Second) {
		j.ReportNow()
	}
}

var errAhead = errors.New("the store is ahead of the cluster")

// keepRecording writes the cluster's record to the stores. A restore takes it as a sign of life.
func (j *job) keepRecording(ctx context.Context) {
	for ctx.Err() == nil {
		recorded := j.Cluster.CachedState()
		for i, store := range slices.Backward(j.stores) {
			err := j.record(ctx, store)
			if err != nil { // the schedule and the archive report an unusable store
				j.Log.Debug("cannot write the cluster's record", "store", store.String(), "err", err)
			}
			if failed := err != nil; j.point != nil && i == len(j.stores)-1 && j.point.unreachable.Swap(failed) != failed {
				j.point.refresh()
			}
		}
		j.watchRivals(ctx)
		j.awaitNextRecord(ctx, &recorded)
	}
}

func (j *job) watchRivals(ctx context.Context) {
	if len(j.stores) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, backup.RecordEvery)
	defer cancel()
	if err := j.rivals.Watch(ctx, j.stores[len(j.stores)-1], j.line.Current()); err != nil {
		j.Log.Debug("cannot read the records of other clusters", "err", err)
	}
}

// awaitNextRecord returns early if the hosts' settings change. A replacement needs the options with which the latest
// logs were written, and credentials that the latest secret decrypts.
func (j *job) awaitNextRecord(ctx context.Context, recorded *raftfsm.State) {
	ctx, cancel := context.WithTimeout(ctx, wait.About(backup.RecordEvery))
	defer cancel()
	for key := settings.Key(settings.Hosts); ctx.Err() == nil; {
		s, changed := j.Cluster.Watch()
		if s.SharedRecord(key).Text != recorded.SharedRecord(key).Text {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

func (j *job) record(ctx context.Context, store backup.Store) error {
	ctx, cancel := context.WithTimeout(ctx, backup.RecordEvery)
	defer cancel()
	if err := j.ready(); err != nil {
		return err
	}
	own := j.line.Current()
	old, err := backup.ReadRecord(ctx, store, own.Cluster)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err != nil && j.point != nil { // someone may have emptied the store
		j.point.refresh()
	}
	s := j.Cluster.CachedState()
	if !j.compared.Load() && !s.Continues(old.Mark) {
		j.ahead.Store(&old.Mark)
		return errAhead
	}
	r := backup.RecordOf(&s)
	if r.Line.Current().ID != own.ID || j.shared && placeOf(&s) != j.cfg.Backup.Place() { // the job is about to be replaced
		return nil
	}
	r.Server = j.server.current(ctx)
	r.Inherit(old)
	if !j.shared {
		r.HostBackup = j.cfg.SharedBackup()
	}
	if j.archiver != nil {
		if reach, err := j.archiver.Reach(ctx); err == nil {
			r.Archived = reach.End
		}
	}
	if err = r.Write(ctx, store); err == nil && store == j.stores[len(j.stores)-1] {
		j.compared.Store(true)
		j.ahead.Store(nil)
	}
	return err
}
