// This file has a node's data compared once its agent suspects them, as after a replication error.

package integrity

import (
	"ha/mysqlctl/datadir"
	"ha/raftfsm"
)

func (svc *service) suspectAwaitsComparison() bool {
	s := svc.Cluster.CachedState()
	r := svc.LastReport()
	svc.fillSuspicion(&r)
	return raftfsm.SuspectAwaitsComparison(&s, &r)
}

func (svc *service) fillSuspicion(r *raftfsm.Report) {
	suspicion, found := datadir.ReadSuspicion(svc.Config.MySQL.DataDir)
	r.Suspicion = suspicion.Why
	if open := svc.leftOpen.Load(); found && open != nil && open.suspicion == suspicion {
		r.Suspicion += "; " + open.why
	}
}

// openResult says why a comparison has not settled a suspicion.
type openResult struct {
	suspicion datadir.Suspicion
	why       string
}

// passSuspicionOn has the replicas compared with this primary if it was promoted before its own comparison.
// The doubt is about the primary, so a replica that differs counts as the one that may be right.
func (w *Watcher) passSuspicionOn(s *raftfsm.State) {
	if s.Primary != w.cfg.Self || s.Phase != raftfsm.PhaseSettled {
		return
	}
	suspicion, found := datadir.ReadSuspicion(w.cfg.DataDir)
	if !found {
		return
	}
	why := s.Name(w.cfg.Self) + " was promoted although " + suspicion.Why
	w.addSuspects(s, w.newSuspects(s, raftfsm.GapAhead, why))
	err := writeLedger(w.cfg.File, w.findings())
	if err == nil {
		err = datadir.ForgetSuspicion(w.cfg.DataDir, suspicion)
	}
	if err != nil {
		w.cfg.Log.Debug("cannot record that the replicas are to be compared", "err", err) // the next poll tries again
	}
}
