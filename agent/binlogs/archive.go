// Package binlogs connects this node's binary logs to the archive, the purge and the search. It decides whether this
// server may be archived and which of its transactions are safe to archive, fetches missing ones from other members,
// and lists who still needs a log. Start at archive.go or purge.go.
//
// The archive's files and uploads are in backup/archive. Package purge chooses the logs to remove, and mysqlctl/binlog
// parses them.
package binlogs

import (
	"context"
	"log/slog"
	"net/http"
	"path/filepath"
	"time"

	"ha/agent/cluster/rpc"
	"ha/agent/component"
	"ha/agent/monitor/metrics"
	"ha/backup"
	"ha/backup/archive"
	"ha/backup/s3"
	"ha/internal/api"
	"ha/internal/api/local"
	"ha/internal/coded"
	"ha/internal/config"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// Archiver is the component that archives the binary logs.
type Archiver struct {
	*component.Env
	archive  *archive.Archive
	point    *recoveryPoint // nil if the node knows of no place for backups
	storeErr error          // why the configured bucket cannot be used
}

// NewArchive returns the component that archives this server's binary logs, or nil if no archive is configured.
func NewArchive(env *component.Env, admin *mysqlctl.Server) *Archiver {
	if admin == nil || env.Config.Archive.Dir == "" {
		return nil
	}
	svc := &Archiver{Env: env}
	fitness := localFitness(svc.Cluster.State, svc.LastReport, func(m raftfsm.Member) *raftfsm.Report { return reportOf(context.Background(), svc.HTTP, m) })
	source := fitSource{Source: admin.Binlogs, dir: svc.Config.Archive.Dir, state: svc.Cluster.State, fitness: fitness}
	primary := func(ctx context.Context) *raftfsm.Report { return primaryReport(ctx, svc.HTTP, svc.Cluster.State()) }
	origins := logOrigins{dir: svc.Config.Archive.Dir, self: svc.ID}
	cfg := archive.Config{Dir: svc.Config.Archive.Dir, Source: source, Fill: otherLogs{env, admin.Monitor, origins}.fill, Safe: svc.safe, Primary: primary, Log: svc.Log,
		Spool: filepath.Join(svc.Config.DataDir, config.SpoolDir), Recipients: svc.Config.Backup.Recipients, Interval: svc.Config.Archive.Every(),
		Unlogged: func() time.Time { return origins.lastUnlogged(svc.Cluster.State()) }}
	var store *s3.Store
	if store, svc.storeErr = s3.OpenConfigured(&svc.Config.Backup); store != nil {
		cfg.Bucket = func(id string) *archive.Stored { return store.Logs(id, "") }
	}
	svc.archive = archive.New(cfg)
	svc.point = svc.newRecoveryPoint(store)
	return svc
}

// newRecoveryPoint tracks the recovery point of the bucket or, if none is configured, of the directories.
func (svc *Archiver) newRecoveryPoint(store *s3.Store) *recoveryPoint {
	var place backup.Store
	switch c := &svc.Config.Backup; {
	case store != nil:
		place = store
	case c.To != "" && c.S3 == "":
		place = backup.Dir(c.To)
	default:
		return nil
	}
	return &recoveryPoint{logs: svc.archive.Reach, log: svc.Log, began: time.Now(),
		point: raftfsm.RecoveryPoint{Place: place.String(), OffHost: store != nil, Limit: svc.Config.Archive.Every() + pointGrace},
		backups: func(ctx context.Context) ([]backup.Stored, error) {
			all, err := place.Backups(ctx)
			return backup.Own(all, svc.Cluster.ClusterID()), err
		},
		primary: func(ctx context.Context) *raftfsm.Report {
			s := svc.Cluster.State()
			if s.External == nil {
				return primaryReport(ctx, svc.HTTP, s)
			}
			if m, ok := s.Member(s.WithReceiverAsPrimary().Primary); ok {
				return reportOf(ctx, svc.HTTP, m)
			}
			return nil
		}}
}

// Run archives the binary logs and tracks the recovery point.
func (svc *Archiver) Run(ctx context.Context) error {
	if svc.point != nil {
		done := make(chan struct{})
		defer component.AwaitStop(done)
		go func() {
			defer close(done)
			svc.point.run(ctx)
		}()
	}
	svc.archive.Run(ctx)
	return nil
}

// Measure adds the archive's metrics.
func (svc *Archiver) Measure(in *metrics.Input) {
	in.Archive, in.ArchiveFails = true, svc.archive.Status().Code != ""
}

// FillReport adds how far the archive and the recovery point reach.
func (svc *Archiver) FillReport(r *raftfsm.Report) {
	r.Archived = svc.archive.Status().UpTo
	if svc.point != nil {
		r.RecoveryPoint = svc.point.report()
	}
}

// AwaitArchived waits until the archive has the transactions in set, or cannot get them.
func (svc *Archiver) AwaitArchived(ctx context.Context, set gtid.Set) {
	awaitArchived(ctx, svc.archive.Status, set, svc.Log)
}

// primaryReport returns the primary's last report, or nil unless the primary answers and accepts writes.
func primaryReport(ctx context.Context, client *http.Client, s raftfsm.State) *raftfsm.Report {
	m, ok := s.Member(s.Primary)
	if !ok || s.External != nil || s.Phase != raftfsm.PhaseSettled {
		return nil
	}
	if r := reportOf(ctx, client, m); r != nil && r.LeaseEpoch == s.Epoch && !r.SuperReadOnly {
		return r
	}
	return nil
}

// reportOf returns a member's last report, or nil if the member does not answer or its mysqld is down.
func reportOf(ctx context.Context, client *http.Client, m raftfsm.Member) *raftfsm.Report {
	ctx, cancel := context.WithTimeout(ctx, local.AskTimeout)
	defer cancel()
	self, err := rpc.Call[api.Self](ctx, client, m.Address, api.PathSelf, nil)
	if r := self.Report; err == nil && r != nil && r.Node == m.ID && r.Mysqld == raftfsm.MysqldRunning {
		return r
	}
	return nil
}

// localFitness returns a function that checks whether this node's data are fit for a given use. If the node has a
// binary log filter, the function fetches the primary's report, because a filter is acceptable when the primary has
// one too. The function is not safe for concurrent use.
func localFitness(state func() raftfsm.State, own func() raftfsm.Report, ask func(raftfsm.Member) *raftfsm.Report) func(raftfsm.Use) raftfsm.Refusal {
	var known raftfsm.Report // keeps only the problems from the primary's report, because the other fields soon go stale
	return func(use raftfsm.Use) raftfsm.Refusal {
		s := state() // read the state first, so that the GTID set it records for this node is not newer than the report
		r := own()
		view := raftfsm.View{Nodes: []raftfsm.NodeView{{ID: r.Node, Report: &r}}}
		if s.Primary != r.Node {
			view.Nodes = append(view.Nodes, raftfsm.NodeView{ID: s.Primary, Report: &known})
		}
		no := raftfsm.Fitness(&s, &view, r.Node, use)
		if m, ok := s.Member(s.Primary); ok && no.Code == coded.CodeBinlogFilter {
			if p := ask(m); p != nil {
				known.Problems = p.Problems
				return raftfsm.Fitness(&s, &view, r.Node, use)
			}
		}
		return no
	}
}

// awaitArchived waits until the archive contains the transactions in set. A rebuild waits here because it
// discards the binary logs, after which they cannot be archived.
func awaitArchived(ctx context.Context, status func() archive.Status, set gtid.Set, log *slog.Logger) {
	for {
		s := status()
		lacks := set.Beyond(s.Has)
		if lacks.IsEmpty() {
			return
		}
		if s.Code != "" || wait.For(ctx, archivedPause) != nil {
			log.Warn("the rebuild continues although it discards binary logs that are not archived yet", "lacks", lacks, "code", s.Code)
			return
		}
	}
}

const archivedPause = 100 * time.Millisecond

// safe returns the transactions that the cluster can no longer lose, and a channel that is closed when the
// replicated state changes. The GTID set recorded for the primary is included only while no change of primary
// is in progress, because a crashed server may report transactions that no replica acknowledged. That set
// omits commits that wait for an acknowledgement, even if the primary reports them as executed. Before a cutover,
// the member that replicates from the external source counts as the primary.
func (svc *Archiver) safe() (set gtid.Set, settled bool, changed <-chan struct{}) {
	s, changed := svc.Cluster.Watch()
	if s = s.WithReceiverAsPrimary(); s.Phase != raftfsm.PhaseSettled {
		return s.Floor, false, changed
	}
	return s.Floor.Union(s.Checkpoint(s.Primary)), true, changed
}

// Problems reports why the archive or its bucket is behind.
func (svc *Archiver) Problems() []raftfsm.Problem {
	var out []raftfsm.Problem
	if s := svc.archive.Status(); s.Code != "" {
		out = append(out, raftfsm.Problem{Code: s.Code, Text: s.Problem})
	}
	text := svc.archive.UploadProblem()
	if svc.storeErr != nil {
		text = svc.storeErr.Error()
	}
	if text != "" {
		out = append(out, raftfsm.Problem{Code: coded.CodeBackupFailed, Text: "binary logs are not copied to the object store: " + text})
	}
	return out
}
