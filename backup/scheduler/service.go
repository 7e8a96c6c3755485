package scheduler

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"ha/backup"
	"ha/backup/archive"
	"ha/backup/s3"
	"ha/internal/api"
	"ha/internal/coded"
	"ha/internal/config"
	"ha/internal/config/host"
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
		ChecksumsOnly: svc.checksumsOnly, Throttle: c.Backup.Rate(), Recipients: c.Backup.Recipients,
		Donor: func(ctx context.Context) error {
			_, _, err := svc.bestDonor(ctx, "")
			return err
		},
		Unlogged: func() time.Time { return time.UnixMilli(svc.Cluster.State().UnloggedAt) },
		Lost:     func() time.Time { return time.UnixMilli(svc.Cluster.State().LossAt) },
		Repaired: func() time.Time { return lastRepair(svc.Cluster.State().Repairs) }})
	return svc
}

func lastRepair(repairs []raftfsm.Repair) time.Time {
	if len(repairs) == 0 {
		return time.Time{}
	}
	return time.UnixMilli(repairs[len(repairs)-1].At)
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

// bestDonor chooses the donor of a scheduled backup. usual is the donor of the base backup, or "".
func (svc *Service) bestDonor(ctx context.Context, usual string) (donor raftfsm.Member, why string, err error) {
	s := svc.Cluster.State()
	var agents []string
	for _, m := range s.DataMembers() {
		agents = append(agents, m.Address)
	}
	return backup.Choose(ctx, svc.Streams, agents, backup.Best, usual)
}

// location returns where scheduled backups are written: the directory, or else the bucket.
func (svc *Service) location() (backup.Store, error) {
	if c := &svc.Config.Backup; c.To == "" {
		return s3.OpenConfigured(c)
	}
	return backup.Dir(svc.Config.Backup.To), nil
}

// takeBackup takes a backup from the best donor, or completes an interrupted one.
func (svc *Service) takeBackup(ctx context.Context) (xtra.Manifest, error) {
	c := &svc.Config.Backup
	to, err := svc.location()
	if err != nil {
		return xtra.Manifest{}, err
	}
	job := backup.Job{Client: svc.Streams, To: to, Cluster: svc.Cluster.ClusterID(), Packed: c.Packed(), KeepCanceled: true,
		Incremental: c.FullEvery != "", FullEvery: c.FullInterval(), Choose: svc.bestDonor,
		Request:  api.SnapshotRequest{BackupRequest: api.BackupRequest{Throttle: c.Rate(), WithoutRows: c.WithoutRows}, Recipients: c.Recipients},
		Progress: func(backup.Progress) {}, Note: func(text string) { svc.Log.Info("scheduled backup", "note", text, "to", to.String()) }}
	if job.Packed {
		if m, err := job.Resume(ctx); !errors.Is(err, backup.ErrNothingToResume) {
			return m, err
		}
	}
	return job.Take(ctx)
}

// restoreTest returns a Restore that tests the backup at path on a temporary server next to the live server.
func (svc *Service) restoreTest(path string) *backup.Restore {
	return &backup.Restore{Server: host.MysqldConfig(svc.Config, 1, host.RandomHex(16)), StartTimeout: svc.Config.MySQL.StartTimeout, Backup: path, Logs: svc.Config.Archive.Dir, Log: svc.Log,
		Identities: svc.Config.Backup.Identities()}
}

// checksumsOnly reports whether this node cannot restore b: a witness has no mysqld, and an encrypted backup needs a private key.
func (svc *Service) checksumsOnly(b backup.Stored) bool {
	c := &svc.Config.Backup
	return svc.Config.Witness || c.IdentityFile == "" && (len(c.Recipients) > 0 || b.Packed != nil && len(b.Packed.Recipients) > 0)
}

// tryBackup runs a restore test, or verifies the checksums if this node cannot restore the backup.
func (svc *Service) tryBackup(ctx context.Context, b backup.Stored) error {
	from, err := svc.location()
	if err != nil {
		return err
	}
	if !svc.checksumsOnly(b) {
		r := svc.restoreTest(b.Where)
		if logs, err := archive.Open(r.Logs, "").Names(ctx); err == nil && len(logs) == 0 { // the archive has no binary logs yet
			r.Logs = ""
		}
		r.From = from.Objects()
		_, err := r.Try(ctx, func(backup.Progress) {})
		return err
	}
	_, err = backup.Source{Store: from.Objects(), Name: b.Name, Keys: svc.Config.Backup.Identities()}.Verify(ctx, func(backup.Progress) {})
	if backup.IsDamage(err) {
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
