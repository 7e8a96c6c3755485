// This file keeps the doubts about a cluster that replicates from an external source. Only the receiver can be compared
// with that source, and only with an operator's account, so it holds the doubt until then. The cluster's state
// remembers it for the next receiver (raftfsm.ExternalSource.Doubted).

package integrity

import (
	"context"
	"slices"
	"strings"
	"time"

	"ha/api"
	"ha/health/verify"
	"ha/mysqlctl/datadir"
	"ha/raftfsm"
)

// suspectForSkips turns a skip on the receiver into a suspicion, with which it can still be copied and cut over to.
func suspectForSkips(dir string, mark datadir.Unverified) error {
	skips := mark.Texts(datadir.Skipped)
	if len(skips) == 0 {
		return nil
	}
	if err := datadir.Suspect(dir, skips[0], time.Now()); err != nil {
		return err
	}
	return datadir.Withdraw(dir, datadir.Skipped)
}

func (w *Watcher) isReceiver(s *raftfsm.State) bool {
	return s.External != nil && s.External.Receiver == w.cfg.Self
}

// requireComparison has a replica's data compared with its source's. No reason is dropped on the receiver, but it is only
// suspected, so that it can still be copied and cut over to.
func (w *Watcher) requireComparison(s *raftfsm.State, why string) error {
	if w.isReceiver(s) {
		return datadir.Suspect(w.cfg.DataDir, why, time.Now())
	}
	return w.cfg.Distrust(why)
}

// suspectForRefusal suspects the receiver's data if the external source refuses its position (error 1236). A source that was
// restored, or has lost transactions in a crash, does so only until it has used their GTIDs for other transactions.
func (w *Watcher) suspectForRefusal(s *raftfsm.State, r *raftfsm.Report) {
	channel := r.Replica
	if !w.isReceiver(s) || channel == nil || channel.IOClass != raftfsm.ClassRefused {
		return
	}
	if channel.SourceHost != s.External.Host || channel.SourcePort != s.External.Port {
		return
	}
	const why = "the source has refused its replication position, and may have lost transactions"
	if err := datadir.Suspect(w.cfg.DataDir, why, time.Now()); err != nil {
		w.cfg.Log.Debug("cannot record that the data are to be compared", "err", err) // the next poll tries again
	}
}

// inheritSuspicion suspects this member's data while the receiver's are in doubt, and once more for a doubt that it has missed.
// All members got their rows from a receiver. They are compared with the current one when that is equal to the source.
func (w *Watcher) inheritSuspicion(s *raftfsm.State, serverUUID string) {
	counted := w.findings().SourceDoubts
	if s.MayDifferFromSource(serverUUID, counted) {
		const why = "it has replicated from a member that may have differed from the external source"
		if err := datadir.Suspect(w.cfg.DataDir, why, time.Now()); err != nil {
			w.cfg.Log.Debug("cannot record that the data are to be compared", "err", err) // the next poll tries again
			return
		}
	}
	if s.SourceDoubts() > counted {
		w.update(func(l *ledger) { l.SourceDoubts = s.SourceDoubts() })
	}
}

// otherRows is the reason for a suspicion that comes from a comparison.
const otherRows = "a comparison has found other rows"

// takeSuspicion handles AskVerify.Suspect. With an external source the state has no gaps, so a member keeps its own suspicion.
func (w *Watcher) takeSuspicion(s *raftfsm.State, id raftfsm.NodeID) error {
	if s.External != nil && id == w.cfg.Self {
		return datadir.Suspect(w.cfg.DataDir, otherRows, time.Now())
	}
	w.suspectReplica(s, id)
	return nil
}

// RecordSourceComparison acts on a comparison of all data with the external source's, such as a cutover's.
func (cp *Comparer) RecordSourceComparison(ctx context.Context, began time.Time, result api.VerifyResult) {
	if svc := cp.service.Load(); svc != nil {
		svc.recordExternalComparison(ctx, began, api.AskVerify{Outside: true}, result)
	}
}

// recordExternalComparison acts on a comparison that the receiver has begun at the given time.
func (svc *service) recordExternalComparison(ctx context.Context, began time.Time, q api.AskVerify, result api.VerifyResult) {
	s := svc.Cluster.CachedState()
	if s.External == nil || !q.Outside {
		return
	}
	if d, differs := lastingDifference(result, svc.Config.Name); differs {
		svc.suspectForDifference(d)
		return
	}
	svc.trustIfEqualToSource(ctx, began, q, result)
	leftOut := result.Primary == s.External.Address() && !slices.Contains(result.Nodes, svc.Config.Name)
	for _, m := range s.DataMembers() {
		d, differs := lastingDifference(result, m.Name)
		if !differs || m.Follower { // a follower may lack rows on purpose
			continue
		}
		if leftOut { // that member got its rows from this one
			svc.suspectForDifference(d)
		}
		if _, err := verify.Ask(ctx, svc.Streams, m.Address, api.AskVerify{Suspect: string(m.ID)}, func(api.VerifyNote) {}); err != nil {
			svc.Log.Warn("cannot tell a member that its rows differ", "node", m.Name, "err", err)
		}
	}
}

// lastingDifference returns a node's first difference outside MEMORY tables, which can be reloaded without a rebuild.
func lastingDifference(result api.VerifyResult, name string) (api.Difference, bool) {
	for _, d := range result.Differences {
		if d.Node == name && !strings.EqualFold(d.Engine, "MEMORY") {
			return d, true
		}
	}
	return api.Difference{}, false
}

// suspectForDifference records that the receiver differs from its source, or may.
func (svc *service) suspectForDifference(d api.Difference) {
	dir := svc.Config.MySQL.DataDir
	if err := datadir.Suspect(dir, otherRows, time.Now()); err != nil {
		svc.Log.Warn("cannot record that this node differs from its source", "err", err)
	}
	suspicion, _ := datadir.ReadSuspicion(dir)
	svc.leftOpen.Store(&openResult{suspicion, describeDifference(d)})
}

// trustIfEqualToSource ends the doubt about the node that replicates from an external source, if a comparison that began
// at the given time has found all its data equal to that source's.
func (svc *service) trustIfEqualToSource(ctx context.Context, began time.Time, q api.AskVerify, result api.VerifyResult) {
	dir := svc.Config.MySQL.DataDir
	mark, marked := datadir.ReadUnverified(dir)
	suspicion, suspected := datadir.ReadSuspicion(dir)
	if !marked && !suspected || !equalToSource(svc.Config.Name, q, result) {
		return
	}
	err := svc.purgeMismatched(ctx)
	if err == nil && marked && mark.Written.Before(began) {
		err = datadir.Trust(dir, mark)
	}
	if err == nil && suspected && suspicion.Before(began) {
		err = datadir.ForgetSuspicion(dir, suspicion)
	}
	if err != nil {
		svc.Log.Warn("this node has its source's data, but stays unverified", "err", err)
	}
	svc.noteVerified()
}

// equalToSource reports whether the node that has run a comparison was itself compared, in full and without a finding.
func equalToSource(name string, q api.AskVerify, result api.VerifyResult) bool {
	ofNode := func(d api.Difference) bool { return d.Node == name }
	compared := q.Outside && len(q.Tables) == 0 && slices.Contains(result.Nodes, name)
	return compared && !slices.ContainsFunc(result.Differences, ofNode) && !slices.ContainsFunc(result.Open, ofNode)
}
