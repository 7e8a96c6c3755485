// This file checks on every data member that it could take over the cluster's backups.

package backups

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"ha/backup"
	"ha/config/settings"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl/gtid"
)

const (
	accessEvery   = 30 * time.Second
	accessTimeout = 20 * time.Second
	// giveUpAfter is how long the worker fails to store logs before it lets another member try.
	giveUpAfter = 2 * time.Minute
)

// access is the result of reading the cluster's record from its store.
type access struct {
	err      error
	archived gtid.Set // as of the last successful reading
}

func (svc *Service) checkAccess(ctx context.Context) {
	var index uint64
	var checked time.Time
	worked := time.Now()
	for ; ctx.Err() == nil && svc.admin != nil; _ = wait.Idle(ctx, time.Second) {
		s, failure := svc.Cluster.CachedState(), svc.archiveFailure()
		if failure == "" {
			worked = time.Now()
		}
		record := s.SharedRecord(settings.Key(settings.Backup))
		if record.Text == "" {
			svc.access.Store(nil)
			continue
		}
		if record.Index == index && time.Since(checked) < accessEvery {
			continue
		}
		var a access
		if old := svc.access.Load(); old != nil {
			a = *old
		}
		var r backup.ClusterRecord
		r, a.err = svc.readRecord(ctx, settings.Decode(record.Text))
		if a.err == nil && r.Line.Current().ID == s.Line().Current().ID {
			a.archived = r.Archived
		}
		if a.err == nil && time.Since(worked) > giveUpAfter {
			a.err = errors.New(failure)
		}
		index, checked = record.Index, time.Now()
		svc.access.Store(&a)
		svc.ReportNow()
	}
}

// archiveFailure says why this node, as the worker, cannot store logs. It is empty otherwise.
func (svc *Service) archiveFailure() string {
	if j := svc.shared.Load(); j != nil && j.archiver != nil {
		for _, p := range j.archiver.Problems() {
			if p.Code == coded.CodeArchiveFailed || p.Code == coded.CodeBackupFailed {
				return p.Text
			}
		}
	}
	return ""
}

// readRecord returns the zero record if the store is usable but has none of this cluster yet.
func (svc *Service) readRecord(ctx context.Context, section settings.Section) (backup.ClusterRecord, error) {
	store, err := svc.openStore(section)
	if err != nil {
		return backup.ClusterRecord{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, accessTimeout)
	defer cancel()
	r, err := backup.ReadRecord(ctx, store, svc.Cluster.ClusterID())
	if errors.Is(err, fs.ErrNotExist) && coded.ExitCode(err) != coded.ExitUsage { // not a missing credentials file
		err = backup.CheckMounted(store, svc.Cluster.ClusterID())
	}
	return r, err
}
