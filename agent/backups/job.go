package backups

import (
	"cmp"
	"context"
	"sync/atomic"

	"ha/agent/binlogs"
	"ha/agent/component"
	"ha/backup"
	"ha/backup/archive"
	"ha/backup/s3"
	"ha/backup/scheduler"
	"ha/config"
	"ha/internal/coded"
	"ha/internal/contain"
	"ha/internal/history"
	"ha/raftfsm"
)

// job takes the backups and archives the logs of one history, by one set of settings.
type job struct {
	*component.Env
	cfg      *config.Config
	line     history.Line
	shared   bool
	stores   []backup.Store // the last is the one that a disaster would leave
	storeErr error          // why the bucket cannot be used

	// compared is true once the cluster is known to continue from the mark in its store. Until then, ahead may have that mark.
	compared atomic.Bool
	ahead    atomic.Pointer[raftfsm.Mark]
	rivals   backup.Rivals
	server   behaviour

	// Each of these is nil if the settings do not ask for it.
	archiver  *binlogs.Archiver
	scheduler *scheduler.Service
	point     *recoveryPoint
}

// newJob returns a job. work is where the logs of the cluster-wide job wait for their upload, and "" for the host's own job.
func (svc *Service) newJob(cfg *config.Config, credentials *s3.Credentials, line history.Line, work string) *job {
	j := &job{Env: svc.Env, cfg: cfg, line: line, shared: work != "", server: behaviour{admin: svc.admin}}
	j.stores, j.storeErr = s3.Stores(&cfg.Backup, credentials)
	safe := backup.Locations{Stores: j.stores[max(0, len(j.stores)-1):], Running: line, Indexer: new(archive.Indexer)}
	if cfg.Backup.S3 == "" {
		safe.ArchiveDir = cfg.Archive.Dir
	}
	schedule := scheduler.Job{Config: cfg, Stores: j.stores, Safe: safe, Shared: j.shared, Ready: j.ready, Clock: svc.clock}
	if svc.admin != nil && (j.shared || cfg.Archive.Dir != "") {
		target := binlogs.Target{Config: cfg, Work: work, Stored: safe, Ready: j.ready}
		if j.storeErr == nil && (j.shared || cfg.Backup.S3 != "") {
			target.Store = safe.Stores[0]
		}
		j.archiver = binlogs.NewArchiver(svc.Env, svc.admin, target)
		schedule.Archiving, schedule.TableVariables = j.archiver.Location, svc.tableVariables
	}
	if j.archiver != nil && j.storeErr == nil && len(j.stores) > 0 {
		j.point = newRecoveryPoint(cfg, safe, j.archiver, svc.Log)
		schedule.Stuck, schedule.Changed = j.point.stuck, j.point.refresh
	}
	j.scheduler = scheduler.NewService(schedule, svc.ID, svc.Cluster, svc.Streams, svc.Log)
	return j
}

func (svc *Service) tableVariables(ctx context.Context) map[string]string {
	ctx, cancel := context.WithTimeout(ctx, backup.RecordEvery)
	defer cancel()
	values, _ := svc.admin.Monitor.TableVariables(ctx) // none while mysqld is down
	return values
}

// ready fails if the job must not write to its store now.
func (j *job) ready() error {
	if !j.shared || j.storeErr != nil {
		return nil
	}
	return backup.CheckMounted(j.stores[0], j.line.Current().Cluster)
}

// start runs the job, which may be nil, and returns the function that stops it.
func (j *job) start(ctx context.Context) (stop func()) {
	if j == nil {
		return func() {}
	}
	watchers := []func(context.Context){j.keepRecording}
	if j.point != nil {
		watchers = append(watchers, j.point.run)
	}
	runs := []func(context.Context){func(ctx context.Context) { component.RunBounded(ctx, watchers...) }}
	if j.archiver != nil {
		runs = append(runs, j.archiver.Run)
	}
	if j.scheduler != nil {
		runs = append(runs, j.scheduler.Run)
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go contain.Func(ctx, func() {
		defer close(done)
		component.RunBounded(ctx, j.awaitHistory)
		if ctx.Err() == nil {
			component.RunAll(ctx, runs...)
		}
	})()
	return func() {
		cancel()
		<-done
	}
}

func (j *job) problems() (out []raftfsm.Problem) {
	out = append(out, j.rivals.Problems()...)
	if j.storeErr != nil {
		out = append(out, raftfsm.Problem{Code: coded.CodeBackupFailed, Text: j.storeErr.Error()})
	}
	if j.archiver != nil {
		out = append(out, j.archiver.Problems()...)
	}
	if j.scheduler != nil {
		out = append(out, j.scheduler.Problems()...)
	}
	return out
}

func (j *job) fillReport(r *raftfsm.Report) {
	b, place := r.Backups, j.cfg.Backup.Place()
	b.Shared = j.shared
	if j.scheduler != nil {
		b.Schedules, b.Late = append(b.Schedules, place), b.Late || j.scheduler.Late()
	}
	if j.archiver != nil {
		if j.cfg.Backup.S3 == "" {
			place = cmp.Or(j.cfg.Archive.Dir, place)
		}
		st := j.archiver.Status()
		b.Archives, r.Archived = append(b.Archives, place), st.UpTo
		if !st.Lost.IsEmpty() {
			b.Diverged = j.line.Current().ID
		}
	}
	if m := j.ahead.Load(); m != nil {
		b.Diverged, b.Stored = j.line.Current().ID, m
	}
	if j.point != nil {
		r.RecoveryPoint = j.point.report()
	}
}
