package scheduler

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"time"

	"golang.org/x/sync/semaphore"

	"ha/api"
	"ha/backup"
	"ha/backup/s3"
	"ha/config"
	"ha/config/host"
	"ha/internal/coded"
	"ha/internal/contain"
	"ha/internal/schedule"
	"ha/raftfsm"
	"ha/xtra"
)

// stopTimeout is how long an agent that is shutting down waits for a canceled backup to stop.
const stopTimeout = 3 * time.Second

// Cluster gives the backup service access to the cluster's replicated state.
type Cluster interface {
	ClusterID() string
	CachedState() raftfsm.State
	Watch() (raftfsm.State, <-chan struct{})
	WriteSharedRecord(ctx context.Context, key string, change func(text string) (string, error)) error
}

// Job is the backups that one set of settings asks for. Its other fields are as in [Config].
type Job struct {
	Config *config.Config
	// Stores are the directory and the bucket, as far as there are any. Backups are written to the first.
	Stores []backup.Store
	// Shared is true for the cluster-wide settings, whose schedule continues on another node.
	Shared    bool
	Safe      backup.Locations
	Archiving func() (dir, id string)
	Stuck     func() bool
	Changed   func()
	Ready     func() error
	Clock     schedule.Clock

	TableVariables func(context.Context) map[string]string
}

// oneAtATime keeps the jobs of one agent from taking or testing backups at the same time, because they share the
// node's name in the backup lock and the directory of the restore test.
var oneAtATime = semaphore.NewWeighted(1)

// Service runs the configured backup schedule in an agent. Only one node takes a backup at a time.
type Service struct {
	Job
	ID      raftfsm.NodeID
	Cluster Cluster
	Streams *http.Client
	Log     *slog.Logger

	scheduler *Scheduler
}

// Problems reports failed or missing backups.
func (svc *Service) Problems() []raftfsm.Problem { return svc.scheduler.Problems() }

// Late reports whether two scheduled backups in a row were missed.
func (svc *Service) Late() bool { return svc.scheduler.Late() }

// NewService returns the backup service of node id, or nil if the job has no schedule or no store. streams is the
// HTTP client that downloads backups from agents.
func NewService(job Job, id raftfsm.NodeID, cluster Cluster, streams *http.Client, log *slog.Logger) *Service {
	c := job.Config
	plan, err := schedule.ParsePlan(c.Backup.Schedule)
	if err != nil || len(job.Stores) == 0 {
		return nil
	}
	svc := &Service{Job: job, ID: id, Cluster: cluster, Streams: streams, Log: log}
	store, _ := job.Stores[len(job.Stores)-1].(*s3.Store)
	svc.scheduler = New(Config{Plan: plan, Keep: svc.Config.Backup.KeepFor(), Verify: svc.Config.Backup.VerifyEvery(), Dir: svc.Config.Backup.To, Store: store,
		Archive: svc.Config.Archive.Dir, Safe: job.Safe, Archiving: job.Archiving, Stuck: job.Stuck, Changed: job.Changed, Ready: job.Ready,
		Last: svc.lastBackup, Took: svc.recordBackup, WithLock: svc.withLock, Take: svc.takeBackup, Try: svc.tryBackup, Log: svc.Log,
		Clock: job.Clock, TableVariables: job.TableVariables, ChecksumsOnly: svc.checksumsOnly, Throttle: c.Backup.Rate(), Recipients: c.Backup.Recipients,
		Donor: func(ctx context.Context) error {
			_, _, err := svc.bestDonor(ctx, "")
			return err
		},
		Unlogged: func() time.Time { return time.UnixMilli(svc.Cluster.CachedState().UnloggedAt) },
		Upgraded: func() time.Time { return time.UnixMilli(svc.Cluster.CachedState().UpgradedAt) },
		Repaired: func() time.Time { return lastRepair(svc.Cluster.CachedState().Repairs) }})
	return svc
}

func lastRepair(repairs []raftfsm.Repair) time.Time {
	if len(repairs) == 0 {
		return time.Time{}
	}
	return time.UnixMilli(repairs[len(repairs)-1].At)
}

// Run takes backups when they are due. Once ctx is done it returns within stopTimeout, even if the backup directory hangs.
func (svc *Service) Run(ctx context.Context) {
	done := make(chan struct{})
	go contain.Func(ctx, func() {
		defer close(done)
		svc.cleanUpRestoreTest()
		svc.scheduler.Run(ctx)
	})()
	<-ctx.Done()
	select {
	case <-done:
	case <-time.After(stopTimeout):
	}
}

func (svc *Service) lastBackup() time.Time {
	if svc.Shared { // the store tells
		return time.Time{}
	}
	s := svc.Cluster.CachedState()
	return readBackups(s.SharedRecord(recordKey).Text).Taken[svc.ID]
}

// recordBackup records this node's backup in the cluster, and drops the entries of former members.
func (svc *Service) recordBackup(ctx context.Context, began time.Time) {
	if svc.Shared {
		return
	}
	err := svc.writeBackups(ctx, func(b backupRecord) (backupRecord, error) {
		s := svc.Cluster.CachedState()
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
	s := svc.Cluster.CachedState()
	var agents []string
	for _, m := range s.DataMembers() {
		agents = append(agents, m.Address)
	}
	return backup.Choose(ctx, svc.Streams, agents, backup.Best, usual)
}

// takeBackup takes a backup from the best donor, or completes an interrupted one.
func (svc *Service) takeBackup(ctx context.Context) (xtra.Manifest, error) {
	c := &svc.Config.Backup
	to := svc.Stores[0]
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
	return &backup.Restore{
		Server:       host.MysqldConfig(svc.Config, 1, host.RandomHex(16)),
		StartTimeout: svc.Config.MySQL.StartTimeout,
		Backup:       path,
		Log:          svc.Log,
		From:         svc.Safe,
		History:      svc.Safe.Running.Current().ID,
		ToEnd:        svc.Archiving != nil,
		Identities:   svc.Config.Backup.Identities(),
	}
}

// checksumsOnly reports whether this node cannot restore b: a witness has no mysqld, and an encrypted backup needs a private key.
func (svc *Service) checksumsOnly(b backup.Stored) bool {
	c := &svc.Config.Backup
	return svc.Config.Witness || c.IdentityFile == "" && (len(c.Recipients) > 0 || b.Packed != nil && len(b.Packed.Recipients) > 0)
}

// tryBackup runs a restore test, or verifies the checksums if this node cannot restore the backup.
func (svc *Service) tryBackup(ctx context.Context, b backup.Stored) error {
	if err := oneAtATime.Acquire(ctx, 1); err != nil {
		return err
	}
	defer oneAtATime.Release(1)
	r := svc.restoreTest(b.Where)
	if !svc.checksumsOnly(b) {
		_, err := r.Try(ctx, func(backup.Progress) {})
		return err
	}
	_, err := backup.Source{Store: svc.Safe.Stores[0].Objects(), Name: b.Name, Keys: svc.Config.Backup.Identities()}.Verify(ctx, func(backup.Progress) {})
	if err == nil {
		return r.VerifyLogs(ctx)
	}
	if backup.IsDamage(err) {
		return coded.Refused(coded.CodeBadBackup, "%w", err)
	}
	return err
}

func (svc *Service) cleanUpRestoreTest() {
	if svc.Config.Witness || !oneAtATime.TryAcquire(1) {
		return
	}
	defer oneAtATime.Release(1)
	if err := svc.restoreTest("").CleanUpTest(); err != nil {
		svc.Log.Warn("cannot clean up an unfinished restore test", "err", err)
	}
}
