// Package backups runs this node's part of the backups. A job is a schedule and an archive for one store and one history.
// A node has a job for [backup] and [archive] in its own ha.toml, and one for the cluster-wide settings while the
// coordinator has given it that duty.
//
// Start at backups.go, which starts and stops the jobs. duty.go is the coordinator's choice, and settings.go serves
// `ha backup config`. The work itself is in backup/scheduler and agent/binlogs.
package backups

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"

	"ha/agent/binlogs/purge"
	"ha/agent/component"
	"ha/agent/monitor/metrics"
	"ha/api"
	"ha/backup/s3"
	"ha/config"
	"ha/config/host"
	"ha/config/settings"
	"ha/internal/coded"
	"ha/internal/schedule"
	"ha/internal/wire"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// Service is the component.
type Service struct {
	*component.Env
	admin   *mysqlctl.Server // nil on a witness
	secrets func() wire.Secrets
	view    func() (raftfsm.State, raftfsm.View, bool)
	clock   schedule.Clock

	own, shared atomic.Pointer[job]
	access      atomic.Pointer[access] // nil without cluster-wide settings
	noArchive   atomic.Bool            // archive.dir is known not to be in use
}

// New returns the component. view returns the coordinator's view, and false on other nodes.
func New(env *component.Env, admin *mysqlctl.Server, secrets func() wire.Secrets, view func() (raftfsm.State, raftfsm.View, bool),
	clock schedule.Clock) *Service {
	return &Service{Env: env, admin: admin, secrets: secrets, view: view, clock: clock}
}

// Run keeps the jobs in line with the replicated state.
func (svc *Service) Run(ctx context.Context) error {
	component.RunAll(ctx, svc.assignDuty, svc.checkAccess,
		func(ctx context.Context) { svc.keep(ctx, &svc.own, svc.ownJob) },
		func(ctx context.Context) { svc.keep(ctx, &svc.shared, svc.sharedJob) })
	return nil
}

// keep runs the job that build returns, if any, and replaces it when its part of the state changes.
func (svc *Service) keep(ctx context.Context, slot *atomic.Pointer[job], build func(*raftfsm.State) (key string, start func() *job)) {
	running, stop := "unset", func() {}
	defer func() { stop() }()
	for {
		s, changed := svc.Cluster.Watch()
		if key, start := build(&s); key != running {
			stop()
			j := start()
			slot.Store(j)
			running, stop = key, j.start(ctx)
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

func (svc *Service) ownJob(s *raftfsm.State) (string, func() *job) {
	shared := settings.Of(s, settings.Backup).Values
	recipients := shared["recipients"]
	return placeOf(s) + shared["endpoint"] + recipients + s.Line().Current().ID, func() *job {
		cfg := new(*svc.unadopted(shared))
		svc.noArchive.Store(cfg.Archive.Dir == "")
		if len(cfg.Backup.Recipients) == 0 && recipients != "" { // no donor sends unencrypted data any more
			cfg.Backup.Recipients = strings.Split(recipients, ",")
		}
		if cfg.Backup.Schedule == "" && cfg.Archive.Dir == "" {
			return nil
		}
		return svc.newJob(cfg, nil, s.Line(), "")
	}
}

func (svc *Service) sharedJob(s *raftfsm.State) (string, func() *job) {
	duty, section := api.BackupDutyOf(s), settings.Of(s, settings.Backup)
	if duty.Worker != svc.ID || duty.Store != placeOf(s) {
		return "", func() *job {
			svc.clearWork()
			return nil
		}
	}
	cfg, credentials, err := svc.open(section)
	var secret s3.Credentials
	if credentials != nil {
		secret = *credentials
	}
	return fmt.Sprint(s.Line().Current().ID, section.Values, secret.AccessKeyID, secret.SecretAccessKey, secret.SessionToken, secret.Source), func() *job {
		svc.clearWork()
		if err != nil { // checkAccess reports it
			return nil
		}
		return svc.newJob(cfg, credentials, s.Line(), filepath.Join(svc.Config.DataDir, config.UploadDir, host.RandomHex(4)))
	}
}

// clearWork deletes the logs of earlier jobs. Each job begins a new archive at the end of the store's, because the store
// may have moved on. What was not uploaded is still in the servers' binary logs.
func (svc *Service) clearWork() {
	if err := os.RemoveAll(filepath.Join(svc.Config.DataDir, config.UploadDir)); err != nil {
		svc.Log.Warn("cannot delete the binary logs of an earlier turn at archiving", "err", err)
	}
}

func (svc *Service) jobs() (out []*job) {
	for _, j := range []*job{svc.own.Load(), svc.shared.Load()} {
		if j != nil {
			out = append(out, j)
		}
	}
	return out
}

// Problems reports the jobs' problems, and a store that this node could not take over.
func (svc *Service) Problems() (out []raftfsm.Problem) {
	for _, j := range svc.jobs() {
		out = append(out, j.problems()...)
	}
	if a := svc.access.Load(); a != nil && a.err != nil && svc.shared.Load() == nil {
		out = append(out, raftfsm.Problem{Code: coded.CodeBackupFailed, Text: "this node could not take the cluster's backups: " + a.err.Error()})
	}
	return out
}

// FillReport adds what this node does and can do, and how far its archives reach.
func (svc *Service) FillReport(r *raftfsm.Report) {
	jobs, a := svc.jobs(), svc.access.Load()
	if len(jobs) == 0 && a == nil {
		return
	}
	r.Backups = &raftfsm.BackupReport{HasKey: svc.Config.Backup.IdentityFile != "", Able: a != nil && a.err == nil}
	if a != nil && a.err != nil {
		r.Backups.Unable = a.err.Error()
	}
	for _, j := range jobs {
		j.fillReport(r)
	}
}

// Measure adds the archives' metrics.
func (svc *Service) Measure(in *metrics.Input) {
	for _, j := range svc.jobs() {
		if j.archiver != nil {
			in.Archive, in.ArchiveFails = true, in.ArchiveFails || j.archiver.Status().Code != ""
		}
	}
}

// AwaitArchived waits until this node's archives have the transactions in set, or cannot get them.
func (svc *Service) AwaitArchived(ctx context.Context, set gtid.Set) {
	for _, j := range svc.jobs() {
		if j.archiver != nil {
			j.archiver.AwaitArchived(ctx, set)
		}
	}
}

// Holders lists the archives that may still need this server's binary logs. Every member keeps what the cluster's
// store lacks, because it may be given the duty.
func (svc *Service) Holders() (out []purge.Holder) {
	s := svc.Cluster.CachedState()
	if svc.own.Load() == nil && svc.Config.Archive.Dir != "" && !svc.noArchive.Load() { // not started yet
		out = append(out, purge.Holder{Name: "the archive", Archive: true})
	}
	for _, j := range svc.jobs() {
		if j.archiver != nil {
			out = append(out, purge.Holder{Name: "the archive", Has: j.archiver.Status().Has, Archive: true})
		}
	}
	if place := placeOf(&s); place != "" {
		h := purge.Holder{Name: place}
		if a := svc.access.Load(); a != nil {
			h.Has = a.archived
		}
		out = append(out, h)
	}
	return out
}
