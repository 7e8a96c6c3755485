// This file has a replica check regularly that it has applied what it received.

package integrity

import (
	"context"

	"ha/api"
	"ha/health/verify"
	"ha/internal/wait"
	"ha/raftfsm"
)

func (svc *service) appliedLoop(ctx context.Context) {
	for wait.Idle(ctx, pollEvery) == nil {
		if svc.LastReport().Mysqld != raftfsm.MysqldRunning {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, pollTimeout)
		if err := svc.admin.Replica.WatchApplied(limited); err != nil { // the check is repeated before the data are relied on
			svc.Log.Debug("cannot check what this server has applied", "err", err)
		}
		cancel()
	}
}

// encryptedLoop follows a replica's binary log if appliedLoop cannot read its files.
func (svc *service) encryptedLoop(ctx context.Context) {
	needsStream := func(r raftfsm.Report) bool {
		return r.Mysqld == raftfsm.MysqldRunning && r.EncryptsLogs && r.Replica != nil
	}
	wanted := func() bool { return needsStream(svc.LastReport()) }
	for wait.Idle(ctx, pollEvery) == nil {
		r := svc.LastReport()
		switch {
		case needsStream(r):
			err := svc.admin.Binlogs.WatchEncrypted(ctx, wanted)
			svc.Log.Debug("stopped following this server's encrypted binary log", "err", err)
		case r.Mysqld == raftfsm.MysqldRunning:
			_ = svc.admin.Binlogs.PassEncrypted(ctx, r.Executed) // it fails only if ctx has ended
		}
	}
}

// compareReaders has the primary compare the other replicas, if they may have replicated from this server's mismatched
// binary log. They cannot notice that themselves. The primary records those that differ. The result is false while an
// acker, which is what replicates from the target of a switchover, has not been compared.
func (svc *service) compareReaders(ctx context.Context, s *raftfsm.State, primary raftfsm.Member) (done bool) {
	if svc.admin == nil {
		return true
	}
	if m, _ := svc.admin.Replica.Mismatch(); !m.Shared {
		clear(svc.comparedReaders)
		return true
	}
	done = true
	for _, m := range s.DataMembers() {
		if m.ID == svc.ID || m.ID == primary.ID || m.Follower || svc.comparedReaders[m.ID] {
			continue
		}
		ask := api.AskVerify{Nodes: []string{string(m.ID)}}
		result, err := verify.Ask(ctx, svc.Streams, primary.Address, ask, func(api.VerifyNote) {})
		if err != nil {
			svc.Log.Warn("cannot compare a replica that may have replicated from this node", "node", m.Name, "err", err)
		}
		decided := err == nil && (len(result.Differences) > 0 || len(result.Open) == 0)
		svc.comparedReaders[m.ID] = decided
		if !decided && s.IsAcker(m.ID) {
			done = false
		}
	}
	return done
}

// purgeMismatched must succeed before the data count as verified.
func (svc *service) purgeMismatched(ctx context.Context) error {
	if svc.admin == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	return svc.admin.Binlogs.PurgeMismatched(ctx)
}
