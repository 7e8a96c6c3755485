// This file has a node's data compared after its applier has stopped with an error that differing data can cause.

package integrity

import (
	"ha/mysqlctl/datadir"
	"ha/raftfsm"
)

func (svc *service) conflictAwaitsComparison() bool {
	s := svc.Cluster.CachedState()
	r := svc.LastReport()
	svc.fillConflict(&r)
	return raftfsm.ConflictAwaitsComparison(&s, &r)
}

func (svc *service) fillConflict(r *raftfsm.Report) {
	conflict, _ := datadir.ReadConflict(svc.Config.MySQL.DataDir)
	r.Conflict = conflict.Text
}

// compareAfterConflict has the replicas compared with this primary if it was promoted before its own comparison.
// The doubt is about the primary, so a replica that differs counts as the one that may be right.
func (w *Watcher) compareAfterConflict(s *raftfsm.State) {
	if s.Primary != w.cfg.Self || s.Phase != raftfsm.PhaseSettled {
		return
	}
	conflict, found := datadir.ReadConflict(w.cfg.DataDir)
	if !found {
		return
	}
	why := s.Name(w.cfg.Self) + " was promoted after its replication had stopped (" + conflict.Text + ")"
	w.addSuspects(s, w.newSuspects(s, raftfsm.GapAhead, why))
	err := writeLedger(w.cfg.File, w.findings())
	if err == nil {
		err = datadir.ForgetConflict(w.cfg.DataDir, conflict)
	}
	if err != nil {
		w.cfg.Log.Debug("cannot record that the data are to be compared after a replication error", "err", err) // the next poll tries again
	}
}
