package integrity

import (
	"context"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"ha/agent/component"
	"ha/api"
	"ha/internal/coded"
	"ha/internal/statefile"
	"ha/mysqlctl"
	"ha/mysqlctl/datadir"
	"ha/raftfsm"
)

type service struct {
	*component.Env
	comparer *Comparer
	watcher  *Watcher // nil for a simulated server
	announce func(context.Context) (bool, error)
	hazards  *hazardCheck     // nil if watcher is nil
	admin    *mysqlctl.Server // likewise

	comparedReaders map[raftfsm.NodeID]bool // see compareReaders
	// differedFrom is the primary of this node's last comparison, if that has found a difference.
	differedFrom atomic.Pointer[raftfsm.NodeID]
	leftOpen     atomic.Pointer[openResult]
}

// NewService returns the component that watches this node's data, or nil for a witness. admin is nil in tests that
// simulate mysqld. announce is called once the data are verified, to tell the cluster that the node may be promoted.
func NewService(comparer *Comparer, admin *mysqlctl.Server, announce func(context.Context) (bool, error)) component.Component {
	if comparer.Config.Witness {
		return nil
	}
	svc := &service{Env: comparer.Env, comparer: comparer, announce: announce, admin: admin, comparedReaders: map[raftfsm.NodeID]bool{}}
	comparer.service.Store(svc)
	if admin == nil {
		return svc
	}
	svc.hazards = &hazardCheck{find: admin.Monitor.HazardsWithCode, log: svc.Log}
	peers := NewComparer(comparer.Env) // a second comparer, because the watcher closes its connections after each use
	svc.watcher = New(Config{Self: svc.ID, File: filepath.Join(svc.Config.DataDir, statefile.Integrity.Name), Server: serverOf(admin), Log: svc.Log,
		State: svc.Cluster.Watch, Report: svc.LastReport, CompareTables: peers.tables, CompareRows: peers.rows,
		Notify: svc.ReportNow, DataDir: svc.Config.MySQL.DataDir,
		Distrust: func(why string) error {
			return datadir.Distrust(svc.Config.MySQL.DataDir, why)
		}})
	return svc
}

func (svc *service) Run(ctx context.Context) error {
	if svc.watcher == nil {
		component.RunBounded(ctx, svc.verifyLoop)
	} else {
		component.RunBounded(ctx, svc.verifyLoop, svc.watcher.Run, svc.hazardLoop, svc.appliedLoop, svc.encryptedLoop)
	}
	return nil
}

func (svc *service) Problems() (out []raftfsm.Problem) {
	if mark, marked := datadir.ReadUnverified(svc.Config.MySQL.DataDir); marked {
		why := mark.String()
		s := svc.Cluster.CachedState()
		switch { // the advice is not in the mark, because that stays with the old data after a rebuild
		case mark.Difference == "":
		case s.DoubtsSource() && s.External.Receiver != svc.ID:
			why += "; its rows may be the right ones, because " + s.Name(s.External.Receiver) + " may differ from the external source"
		case s.External != nil:
			why += "; " + raftfsm.NoRebuildBeforeCutover
		default:
			why += ". Find out which rows are right, and correct the primary where that is wrong. " +
				"Then rebuild the node (ha rebuild --node " + svc.Config.Name + " --from best), or repair its data; it is compared again automatically"
		}
		if s.External != nil && s.WithReceiverAsPrimary().Primary == svc.ID {
			why += "; to compare it with its source, " + accountHint
		}
		out = append(out, raftfsm.Problem{
			Code: coded.CodeUnverified,
			Text: "its data has not been verified against the primary: " + why,
		})
	}
	if svc.watcher == nil {
		return out
	}
	s := svc.Cluster.CachedState()
	out = append(out, svc.hazards.problems()...)
	return append(out, integrityProblems(&s, svc.ID, svc.watcher)...)
}

// Routes replaces the route for `ha verify --data` with one that also records which members differ from the primary.
func (svc *service) Routes(mux *http.ServeMux) {
	mux.HandleFunc("POST "+api.PathVerify, svc.comparer.handler(svc.watcher, svc.recordExternalComparison))
}

// FillReport adds the watcher's findings. While members differ, it rules out a rebuild from the binary logs.
func (svc *service) FillReport(r *raftfsm.Report) {
	svc.fillSuspicion(r)
	if svc.watcher == nil {
		return
	}
	r.Integrity = svc.watcher.Integrity()
	if r.Integrity.Crashed { // this causes a rebuild, for which a difference from a former primary is no reason
		r.Integrity.Crashed = svc.differsFrom(svc.Cluster.CachedState().Primary)
	}
	if found := svc.watcher.Differences(); len(found) > 0 {
		r.Engines = append(slices.Clip(r.Engines), raftfsm.EngineReport{Engine: raftfsm.EngineReplay, Unavailable: strings.Join(found, "; ")})
	}
}

// integrityProblems returns the problems caused by changes that bypassed the binary log, for this node's report.
func integrityProblems(s *raftfsm.State, self raftfsm.NodeID, w *Watcher) (out []raftfsm.Problem) {
	if s.Outdated(self) {
		out = append(out, raftfsm.Problem{Code: s.Break.Code, Text: "it " + s.Break.Consequence()})
	}
	if s.Primary != self {
		return out
	}
	i := w.Integrity()
	if b := i.Break; b != nil && (s.Break == nil || s.Break.ID != b.ID) {
		out = append(out, raftfsm.Problem{Code: b.Code, Text: b.Text + ": the other members do not have this server's data"})
	}
	if found := w.Differences(); len(found) > 0 {
		advice := "The cause is a write that bypassed the binary log (sql_log_bin=0). " +
			"Repeat the write with binary logging on, or rebuild the other nodes from the node that has it (ha rebuild --node NODE --from NODE)"
		if slices.ContainsFunc(i.Gaps, func(g raftfsm.Gap) bool { return g.Kind == raftfsm.GapAhead }) {
			advice = "This primary may lack rows that the others have, so copy those to it before you rebuild any node"
		}
		out = append(out, raftfsm.Problem{
			Code: coded.CodeUnlogged,
			Text: strings.Join(found, "; ") + ". " + advice + ". `ha verify --data` lists the differences, and clears this problem if there are none",
		})
	}
	if i.Loading != "" {
		out = append(out, raftfsm.Problem{
			Code: coded.CodeLoading,
			Text: "this node cannot be a donor, because a data load that bypasses the binary log may be running: " + i.Loading,
		})
	}
	return out
}
