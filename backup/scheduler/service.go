package scheduler

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"ha/api"
	"ha/backup"
	"ha/backup/archive"
	"ha/backup/s3"
	"ha/coded"
	"ha/config"
	"ha/config/host"
	"ha/internal/schedule"
	"ha/raftfsm"
	"ha/xtra"
)

// stopTimeout is how long an agent that is shutting down waits for a canceled backup to stop.
const stopTimeout = 3 * time.Second

// Cluster gives the backup service access to the cluster's replicated state.
type Cluster interface {
	ClusterID() string
	State() raftfsm.State
	Watch() (raftfsm.State, <-chan struct{})
	WriteSharedRecord(ctx context.Context, key string, change func(text string) (string, error)) error
}

// Service runs the configured backup schedule in an agent. Only one node takes a backup at a time.
type Service struct {
	Config  *config.Config
	ID      raftfsm.NodeID
	Cluster Cluster
	Streams *http.Client
	Log     *slog.Logger

	scheduler     *Scheduler // nil if there is no schedule
	storeProblems []raftfsm.Problem
}

// Problems reports an unusable object store, and failed or missing backups.
func (svc *Service) Problems() []raftfsm.Problem {
	if svc.scheduler == nil {
		return svc.storeProblems
	}
	return slices.Concat(svc.storeProblems, svc.scheduler.Problems())
}

// NewService returns the backup service of node id. streams is the HTTP client that downloads backups from agents.
func NewService(c *config.Config, id raftfsm.NodeID, cluster Cluster, streams *http.Client, log *slog.Logger) *Service {
	svc := &Service{Config: c, ID: id, Cluster: cluster, Streams: streams, Log: log}
	plan, err := schedule.ParsePlan(c.Backup.Schedule)
	if err != nil {
		return svc // there is no schedule
	}
	store, err := s3.OpenConfigured(&c.Backup)
	if err != nil {
		svc.storeProblems = []raftfsm.Problem{{Code: coded.CodeBackupFailed, Text: err.Error()}}
		log.Warn("cannot open the object store for backups", "err", err)
		if c.Backup.To == "" {
			return svc
		}
	}
	svc.scheduler = New(Config{Plan: plan, Keep: svc.Config.Backup.KeepFor(), Verify: svc.Config.Backup.VerifyEvery(), Dir: svc.Config.Backup.To, Store: store,
		Archive: svc.Config.Archive.Dir, Cluster: svc.Cluster.ClusterID, Last: svc.lastBackup, Took: svc.recordBackup, WithLock: svc.withLock, Take: svc.takeBackup, Try: svc.tryBackup, Log: svc.Log,
		Donor: func(ctx context.Context) error {
			_, _, err := svc.bestDonor(ctx)
			return err
		},
		Unlogged: func() time.Time { return time.UnixMilli(svc.Cluster.State().UnloggedAt) }})
	return svc
}

// Run takes backups when they are due. Once ctx is done it returns within stopTimeout, even if the backup directory hangs.
func (svc *Service) Run(ctx context.Context) error {
	if svc.scheduler == nil {
		return nil
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		svc.cleanUpRestoreTest()
		svc.scheduler.Run(ctx)
	}()
	<-ctx.Done()
	select {
	case <-done:
	case <-time.After(stopTimeout):
	}
	return nil
}

func (svc *Service) lastBackup() time.Time {
	s := svc.Cluster.State()
	return readBackups(s.SharedRecord(recordKey).Text).Taken[svc.ID]
}

// recordBackup records this node's backup in the cluster, and drops the entries of former members.
func (svc *Service) recordBackup(ctx context.Context, began time.Time) {
	err := svc.writeBackups(ctx, func(b backupRecord) (backupRecord, error) {
		s := svc.Cluster.State()
		taken := map[raftfsm.NodeID]time.Time{svc.ID: began}
		for id, at := range b.Taken {
			if _, member := s.Member(id); member && id != svc.ID {
				taken[id] = at
			}
		}
		b.Taken = taken
		return b, nil
	})
	if err != nil {
		svc.Log.Warn("cannot record the backup in the cluster state", "err", err)
	}
}

// bestDonor chooses the donor of a scheduled backup.
func (svc *Service) bestDonor(ctx context.Context) (donor raftfsm.Member, why string, err error) {
	s := svc.Cluster.State()
	var agents []string
	for _, m := range s.DataMembers() {
		agents = append(agents, m.Address)
	}
	return backup.Choose(ctx, svc.Streams, agents, backup.Best)
}

// takeBackup takes a backup from the best donor.
func (svc *Service) takeBackup(ctx context.Context) (xtra.Manifest, error) {
	donor, why, err := svc.bestDonor(ctx)
	if err != nil {
		return xtra.Manifest{}, err
	}
	c := &svc.Config.Backup
	svc.Log.Info("scheduled backup begins", "donor", donor.Name, "why", why, "to", cmp.Or(c.To, c.S3))
	req, quiet := api.BackupRequest{Throttle: c.Rate(), WithoutRows: c.WithoutRows}, func(backup.Progress) {}
	if c.To != "" {
		return backup.Fetch(ctx, svc.Streams, donor.Address, c.To, req, quiet)
	}
	store, err := s3.OpenConfigured(c)
	if err != nil {
		return xtra.Manifest{}, err
	}
	return backup.FetchTo(ctx, svc.Streams, donor.Address, svc.Cluster.ClusterID(), store, req, quiet)
}

// restoreTest returns a Restore that tests the backup at path on a temporary server next to the live server.
func (svc *Service) restoreTest(path string) *backup.Restore {
	return &backup.Restore{Server: host.MysqldConfig(svc.Config, 1, host.RandomHex(16)), StartTimeout: svc.Config.MySQL.StartTimeout, Backup: path, Logs: svc.Config.Archive.Dir, Log: svc.Log}
}

// tryBackup runs a restore test. A witness has no mysqld, so it only verifies the checksums.
func (svc *Service) tryBackup(ctx context.Context, b backup.Stored) error {
	var store *s3.Store
	var err error
	if svc.Config.Backup.To == "" {
		if store, err = s3.OpenConfigured(&svc.Config.Backup); err != nil {
			return err
		}
	}
	if !svc.Config.Witness {
		r := svc.restoreTest(b.Where)
		if logs, err := archive.Open(r.Logs, "").Names(ctx); err == nil && len(logs) == 0 { // the archive has no binary logs yet
			r.Logs = ""
		}
		if store != nil {
			r.From = store.Source(b.Name)
		}
		_, err := r.Try(ctx, func(backup.Progress) {})
		return err
	}
	if store != nil {
		err = store.Verify(ctx, b.Name)
	} else {
		_, err = backup.Verify(ctx, b.Where, func(backup.Progress) {})
	}
	if errors.Is(err, xtra.ErrDiffers) || errors.Is(err, xtra.ErrIncomplete) {
		return coded.Refused(coded.CodeBadBackup, "%w", err)
	}
	return err
}

func (svc *Service) cleanUpRestoreTest() {
	if svc.Config.Witness {
		return
	}
	if err := svc.restoreTest("").CleanUpTest(); err != nil {
		svc.Log.Warn("cannot clean up an unfinished restore test", "err", err)
	}
}
