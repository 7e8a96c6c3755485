package agent

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	"ha/agent/node"
	"ha/api"
	"ha/backup/archive"
	"ha/coded"
	"ha/internal/wait"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// openArchive makes the archive of this node's server, if there is to be one.
func (a *Agent) openArchive(c *node.Config, source archive.Source) {
	if a.cfg.Archive.Dir == "" {
		return
	}
	fitness := fitnessBesidePrimary(a.fsm.State, a.lastReport, func(m raftfsm.Member) *raftfsm.Report { return reportOf(context.Background(), a.client, m) })
	source = fitSource{Source: source, dir: a.cfg.Archive.Dir, state: a.fsm.State, fitness: fitness}
	primary := func(ctx context.Context) *raftfsm.Report { return primaryReport(ctx, a.client, a.fsm.State()) }
	ar := archive.New(archive.Config{Dir: a.cfg.Archive.Dir, Source: source, Safe: a.safe, Primary: primary, Log: a.log,
		Unlogged: func() time.Time { return lastUnlogged(a.fsm.State()) }})
	a.archive.Store(ar)
	c.Archived = func() time.Time { return ar.Status().UpTo }
	c.AwaitArchived = func(ctx context.Context, set gtid.Set) { awaitArchived(ctx, ar.Status, set, a.log) }
}

// lastUnlogged is for archive.Config.Unlogged.
func lastUnlogged(s raftfsm.State) time.Time {
	switch {
	case s.Break != nil && s.Break.Loading:
		return time.Now()
	case s.UnloggedAt == 0:
		return time.Time{}
	}
	return time.UnixMilli(s.UnloggedAt)
}

// primaryReport is for archive.Config.Primary.
func primaryReport(ctx context.Context, client *http.Client, s raftfsm.State) *raftfsm.Report {
	m, ok := s.Member(s.Primary)
	if !ok || s.Outside != nil || s.Phase != raftfsm.PhaseSettled {
		return nil
	}
	if r := reportOf(ctx, client, m); r != nil && r.LeaseEpoch == s.Epoch && !r.SuperReadOnly {
		return r
	}
	return nil
}

// reportOf asks a member for its last report; nil if it does not answer, or its mysqld does not run.
func reportOf(ctx context.Context, client *http.Client, m raftfsm.Member) *raftfsm.Report {
	ctx, cancel := context.WithTimeout(ctx, askBound)
	defer cancel()
	self, err := call[api.Self](ctx, client, m.Address, api.PathSelf, nil)
	if r := self.Report; err == nil && r != nil && r.Node == m.ID && r.Mysqld == raftfsm.MysqldRunning {
		return r
	}
	return nil
}

// fitnessBesidePrimary returns a function that judges this node, for one goroutine. A filter of the
// binary log counts only if the primary does not have it, so the primary is asked before that refusal.
func fitnessBesidePrimary(state func() raftfsm.State, own func() raftfsm.Report, ask func(raftfsm.Member) *raftfsm.Report) func(raftfsm.Use) raftfsm.Refusal {
	var known raftfsm.Report // has the primary's problems only: the rest is soon out of date
	return func(use raftfsm.Use) raftfsm.Refusal {
		s := state() // first: its checkpoint must not be newer than the report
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

// awaitArchived waits until an archive holds a set: a copy brings no binary logs along,
// and what of the old ones is not archived then never will be.
func awaitArchived(ctx context.Context, status func() archive.Status, set gtid.Set, log *slog.Logger) {
	for {
		s := status()
		lacks := set.Minus(s.Has)
		if lacks.IsEmpty() {
			return
		}
		if s.Code != "" || wait.For(ctx, archivedPause) != nil {
			log.Warn("data are replaced whose binary logs are not in the archive", "lacks", lacks, "code", s.Code)
			return
		}
	}
}

const archivedPause = 100 * time.Millisecond

// safe is what the cluster can no longer lose, as far as this node's copy of the state
// says, and a channel that is closed when that is out of date. The primary's checkpoint
// counts while its reign is settled: the server of one that crashed may report what
// nobody has acknowledged.
func (a *Agent) safe() (set gtid.Set, settled bool, changed <-chan struct{}) {
	s, changed := a.fsm.Watch()
	if s.Phase != raftfsm.PhaseSettled {
		return s.Floor, false, changed
	}
	return s.Floor.Union(s.Checkpoint(s.Primary)), true, changed
}

// archiveProblems go into this node's reports.
func (a *Agent) archiveProblems() []raftfsm.Problem {
	if ar := a.archive.Load(); ar != nil {
		if s := ar.Status(); s.Code != "" {
			return []raftfsm.Problem{{Code: s.Code, Text: s.Problem}}
		}
	}
	return nil
}
