package backups

import (
	"cmp"
	"context"
	"slices"

	"ha/agent/binlogs"
	"ha/agent/component"
	"ha/backup"
	"ha/backup/archive"
	"ha/backup/s3"
	"ha/backup/scheduler"
	"ha/internal/coded"
	"ha/internal/config"
	"ha/internal/history"
	"ha/internal/wait"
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

	// Each of these is nil if the settings do not ask for it.
	archiver  *binlogs.Archiver
	scheduler *scheduler.Service
	point     *recoveryPoint
}

// newJob returns a job. work is where the logs of the cluster-wide job wait for their upload, and "" for the host's own job.
func (svc *Service) newJob(cfg *config.Config, credentials *s3.Credentials, line history.Line, work string) *job {
	j := &job{Env: svc.Env, cfg: cfg, line: line, shared: work != ""}
	j.stores, j.storeErr = s3.Stores(&cfg.Backup, credentials)
	safe := backup.Locations{Stores: j.stores[max(0, len(j.stores)-1):], Running: line, Indexer: new(archive.Indexer)}
	if cfg.Backup.S3 == "" {
		safe.ArchiveDir = cfg.Archive.Dir
	}
	schedule := scheduler.Job{Config: cfg, Stores: j.stores, Safe: safe, Shared: j.shared, Ready: j.ready}
	if svc.admin != nil && (j.shared || cfg.Archive.Dir != "") {
		target := binlogs.Target{Config: cfg, Work: work, Stored: safe, Ready: j.ready}
		if j.storeErr == nil && (j.shared || cfg.Backup.S3 != "") {
			target.Store = safe.Stores[0]
		}
		j.archiver = binlogs.NewArchiver(svc.Env, svc.admin, target)
		schedule.Archiving = j.archiver.Location
	}
	if j.archiver != nil && j.storeErr == nil && len(j.stores) > 0 {
		j.point = newRecoveryPoint(cfg, safe, j.archiver, svc.Log)
		schedule.Stuck, schedule.Changed = j.point.stuck, j.point.refresh
	}
	j.scheduler = scheduler.NewService(schedule, svc.ID, svc.Cluster, svc.Streams, svc.Log)
	return j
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
	go func() {
		defer close(done)
		component.RunAll(ctx, runs...)
	}()
	return func() {
		cancel()
		<-done
	}
}

// keepRecording writes the cluster's record to the stores. A restore takes it as a sign of life.
func (j *job) keepRecording(ctx context.Context) {
	for ; ctx.Err() == nil; _ = wait.Idle(ctx, backup.RecordEvery) {
		for i, store := range slices.Backward(j.stores) {
			err := j.record(ctx, store)
			if err != nil { // the schedule and the archive report an unusable store
				j.Log.Debug("cannot write the cluster's record", "store", store.String(), "err", err)
			}
			if j.point != nil && i == len(j.stores)-1 {
				j.point.unreachable.Store(err != nil)
			}
		}
	}
}

func (j *job) record(ctx context.Context, store backup.Store) error {
	ctx, cancel := context.WithTimeout(ctx, backup.RecordEvery)
	defer cancel()
	if err := j.ready(); err != nil {
		return err
	}
	s := j.Cluster.State()
	r := backup.RecordOf(&s)
	if r.Line.Current().ID != j.line.Current().ID || j.shared && placeOf(&s) != j.cfg.Backup.Place() { // the job is about to be replaced
		return nil
	}
	if !j.shared {
		r.HostBackup = j.cfg.SharedBackup()
	}
	if j.archiver != nil {
		reach, _ := j.archiver.Reach(ctx) // fails until the first logs are stored
		r.Archived = reach.End
	}
	return r.Write(ctx, store)
}

func (j *job) problems() (out []raftfsm.Problem) {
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
	if b.Shared = j.shared; j.scheduler != nil {
		b.Schedules, b.Late = append(b.Schedules, place), b.Late || j.scheduler.Late()
	}
	if j.archiver != nil {
		if j.cfg.Backup.S3 == "" {
			place = cmp.Or(j.cfg.Archive.Dir, place)
		}
		st := j.archiver.Status()
		if b.Archives, r.Archived = append(b.Archives, place), st.UpTo; !st.Lost.IsEmpty() {
			b.Diverged = j.line.Current().ID
		}
	}
	if j.point != nil {
		r.RecoveryPoint = j.point.report()
	}
}
