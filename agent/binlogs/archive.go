// Package binlogs connects this node's binary logs to the archive, the purge and the search. It decides whether this
// server may be archived and which of its transactions are safe to archive, fetches missing ones from other members,
// and lists who still needs a log. Start at archive.go or purge.go.
//
// The archive's files and uploads are in backup/archive. Package purge chooses the logs to remove, and mysqlctl/binlog
// parses them.
package binlogs

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"ha/agent/cluster/rpc"
	"ha/agent/component"
	"ha/api"
	"ha/api/local"
	"ha/backup"
	"ha/backup/archive"
	"ha/config"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// Target says where an Archiver stores the logs, and of which history.
type Target struct {
	Config *config.Config
	// Store, if set, receives the logs.
	Store backup.Store
	// Ready fails while Store must not be used.
	Ready func() error
	// Work, if set, is a directory that holds the logs until Store has them. Otherwise they are kept in archive.dir.
	Work string
	// Stored has what was archived before, and the line of the history to archive.
	Stored backup.Locations
}

// Archiver archives this server's binary logs for one history.
type Archiver struct {
	*component.Env
	admin   *mysqlctl.Server
	to      Target
	archive atomic.Pointer[archive.Archive] // nil until its directory is known
	dirErr  atomic.Pointer[error]
}

// NewArchiver returns an Archiver without accessing the disk.
func NewArchiver(env *component.Env, admin *mysqlctl.Server, to Target) *Archiver {
	return &Archiver{Env: env, admin: admin, to: to}
}

// Run archives the binary logs until ctx is done.
func (svc *Archiver) Run(ctx context.Context) {
	for ; ctx.Err() == nil; wait.Sleep(ctx, time.Second) {
		dir, spool, err := svc.dirs(ctx)
		if err == nil {
			a := archive.New(svc.archiveConfig(dir, spool))
			svc.archive.Store(a)
			a.Run(ctx)
			return
		}
		svc.dirErr.Store(&err)
	}
}

func (svc *Archiver) archiveConfig(dir, spool string) archive.Config {
	c := svc.to.Config
	fitness := localFitness(svc.Cluster.CachedState, svc.LastReport, func(m raftfsm.Member) *raftfsm.Report { return reportOf(context.Background(), svc.HTTP, m) })
	origins := logOrigins{dir: dir, self: svc.ID}
	cfg := archive.Config{Dir: dir, Spool: spool, Line: svc.to.Stored.Running, Temporary: svc.to.Work != "", Start: svc.start, Safe: svc.safe,
		Source: fitSource{Source: svc.admin.Binlogs, dir: cmp.Or(c.Archive.Dir, c.Backup.Place()), fitness: fitness},
		Fill:   otherLogs{svc.Env, svc.admin.Monitor, origins}.fill, Recipients: c.Backup.Recipients, Interval: c.Archive.Every(), Log: svc.Log,
		Primary: func(ctx context.Context) *raftfsm.Report {
			return primaryReport(ctx, svc.HTTP, svc.Cluster.CachedState())
		},
		Unlogged: func() time.Time { return origins.lastUnlogged(svc.Cluster.CachedState()) }}
	if store := svc.to.Store; store != nil {
		cfg.BucketReady = svc.to.Ready
		cfg.Bucket = func(id string) *archive.Stored { return store.Logs(id, "") }
	}
	return cfg
}

// Status returns the state of the archive.
func (svc *Archiver) Status() archive.Status {
	if a := svc.archive.Load(); a != nil {
		return a.Status()
	}
	if err := svc.dirErr.Load(); err != nil && !errors.Is(*err, archive.ErrNotYet) {
		return archive.Status{Code: coded.CodeArchiveFailed, Problem: (*err).Error()}
	}
	return archive.Status{}
}

// Reach returns how far the stored logs reach.
func (svc *Archiver) Reach(ctx context.Context) (archive.Reach, error) {
	if a := svc.archive.Load(); a != nil {
		return a.Reach(ctx)
	}
	return archive.Reach{}, archive.ErrNotYet
}

// Location returns the archive's directory and ID. They are empty until they are known.
func (svc *Archiver) Location() (dir, id string) {
	if a := svc.archive.Load(); a != nil {
		return a.Location()
	}
	return "", ""
}

// Source returns the report of the server whose transactions the archive should have, or nil.
func (svc *Archiver) Source(ctx context.Context) *raftfsm.Report {
	s := svc.Cluster.CachedState()
	if s.External == nil {
		return primaryReport(ctx, svc.HTTP, s)
	}
	if m, ok := s.Member(s.WithReceiverAsPrimary().Primary); ok {
		return reportOf(ctx, svc.HTTP, m)
	}
	return nil
}

// AwaitArchived waits until the archive has the transactions in set, or cannot get them.
func (svc *Archiver) AwaitArchived(ctx context.Context, set gtid.Set) {
	awaitArchived(ctx, svc.Status, set, svc.Log)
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
	if s.Line().Current().ID != svc.to.Stored.Running.Current().ID { // the new history's transactions need a new archive
		return set, false, changed
	}
	s = s.WithReceiverAsPrimary()
	return s.Mark().Executed, s.Phase == raftfsm.PhaseSettled, changed
}

// Problems reports why the archive or its bucket is behind.
func (svc *Archiver) Problems() []raftfsm.Problem {
	var out []raftfsm.Problem
	if s := svc.Status(); s.Code != "" {
		out = append(out, raftfsm.Problem{Code: s.Code, Text: s.Problem})
	}
	text := ""
	if a := svc.archive.Load(); a != nil {
		text = a.UploadProblem()
	}
	if text != "" {
		out = append(out, raftfsm.Problem{Code: coded.CodeBackupFailed, Text: "binary logs are not copied to the object store: " + text})
	}
	return out
}
