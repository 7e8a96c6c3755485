// This file has an unverified or rebuilt replica compared with the primary before it is trusted.

package integrity

import (
	"context"
	"errors"
	"strings"
	"time"

	"ha/agent/node/rebuild"
	"ha/api"
	"ha/config/host"
	"ha/health/verify"
	"ha/internal/wait"
	"ha/mysqlctl/datadir"
	"ha/raftfsm"
	"ha/xtra"
)

const (
	// verifyEvery is the interval between checks for unverified data. retryAfterError is the delay after a
	// comparison has failed to run, and retryAfterDifference is the delay after a comparison has found a difference.
	verifyEvery          = 2 * time.Second
	retryAfterError      = 20 * time.Second
	retryAfterDifference = 5 * time.Minute
)

// backgroundShare is the fraction of its time that a low-priority comparison may spend reading tables. Such a
// comparison runs after a rebuild, to confirm that the node's old data can be deleted.
const backgroundShare = 0.2

// verifyLoop asks the primary for a data comparison whenever this node's data are marked as unverified, or are
// suspected. It also asks after a rebuild, because the old data are deleted only once the new data are verified.
func (svc *service) verifyLoop(ctx context.Context) {
	pause := verifyEvery
	for was := host.Unverified(svc.Config); awaitRetry(ctx, pause, svc.comparer.sums.Load, svc.question) == nil; {
		pause = verifyEvery
		if host.Unverified(svc.Config) || svc.suspectAwaitsComparison() || rebuild.AwaitsComparison(svc.Config.MySQL.DataDir) {
			pause = svc.verifyOwn(ctx)
		}
		if now := host.Unverified(svc.Config); was && !now {
			if announced, err := svc.announce(ctx); err != nil || !announced { // tell the cluster that this node may now be promoted
				continue
			}
			was = now
		} else if now {
			was = true
		}
	}
}

// question is what a comparison answers. If it changes, that answer is outdated.
type question struct {
	markedAt     int64 // in Unix nanoseconds
	primary      raftfsm.NodeID
	doubtsSource bool // the receiver may still be repaired
}

func (svc *service) question() question {
	mark, _ := datadir.ReadUnverified(svc.Config.MySQL.DataDir)
	s := svc.Cluster.CachedState()
	return question{markedAt: mark.Written.UnixNano(), primary: s.Primary, doubtsSource: s.DoubtsSource()}
}

// differsFrom reports whether this agent's last comparison was with the given primary, and has found a difference.
func (svc *service) differsFrom(primary raftfsm.NodeID) bool {
	last := svc.differedFrom.Load()
	return last != nil && *last == primary
}

// awaitRetry waits before the next comparison. It returns early once the primary has read this node's rows, as counted by
// sums, because an operator who has repaired the data runs `ha verify --data`, and expects that to clear the problem.
// It also does so if the question changes, as by a rebuild or a failover.
func awaitRetry(ctx context.Context, pause time.Duration, sums func() int64, current func() question) error {
	asked := current()
	if err := wait.Idle(ctx, verifyEvery); err != nil { // this also lets the node's own comparison end
		return err
	}
	first := sums()
	for last := first; pause > verifyEvery; pause -= verifyEvery {
		if err := wait.Idle(ctx, verifyEvery); err != nil {
			return err
		}
		now := sums()
		compared := now != first && now == last
		if compared || current() != asked {
			break
		}
		last = now
	}
	return nil
}

// verifyOwn asks the primary to compare its data with this replica's, and returns the delay until the next attempt.
// Only if the data are equal may the replica acknowledge commits and delete the data that a rebuild replaced.
func (svc *service) verifyOwn(ctx context.Context) time.Duration {
	dir := svc.Config.MySQL.DataDir
	state := svc.Cluster.CachedState()
	s := state.WithReceiverAsPrimary()
	r := svc.LastReport()
	mark, marked := datadir.ReadUnverified(dir)
	doubted := marked || svc.suspectAwaitsComparison()
	p, ok := s.Member(s.Primary)
	replicates := r.Mysqld == raftfsm.MysqldRunning && r.Replica != nil && r.Replica.IORunning && r.Replica.SQLRunning
	switch {
	case state.Primary == svc.ID && state.Phase == raftfsm.PhaseSettled: // this node is the primary, so its data are correct by definition
		if err := svc.purgeMismatched(ctx); err != nil {
			svc.Log.Warn("this primary's binary logs differ from those of the former primary", "err", err)
			return verifyEvery
		}
		_ = datadir.Trust(dir, mark) // the next round tries again
		svc.noteVerified()
		return verifyEvery
	case s.Primary == svc.ID: // this node replicates from an external source, so there is no primary to compare with
		_ = suspectForSkips(dir, mark) // the next round tries again
		return verifyEvery
	case !ok || !replicates:
		return verifyEvery
	case !doubted && r.Replica.Lag > verifyEvery: // the comparison is not urgent, so let the replica catch up first
		return verifyEvery
	}
	if !svc.compareReaders(ctx, &s, p) {
		return retryAfterError
	}
	return svc.compareWith(ctx, p)
}

// compareWith has the primary p compare its data with this replica's, and records the result.
func (svc *service) compareWith(ctx context.Context, p raftfsm.Member) (again time.Duration) {
	dir := svc.Config.MySQL.DataDir
	mark, marked := datadir.ReadUnverified(dir)
	suspicion, suspected := datadir.ReadSuspicion(dir)
	doubted := marked || suspected
	ask := api.AskVerify{Nodes: []string{string(svc.ID)}}
	if !doubted {
		ask.Share = backgroundShare
	}
	svc.Log.Info("comparing the data of this node with the primary's", "primary", p.Name)
	began := time.Now()
	result, err := verify.Ask(ctx, svc.Streams, p.Address, ask, func(api.VerifyNote) {})
	var purgeErr error
	if equal := err == nil && len(result.Differences) == 0 && len(result.Open) == 0; equal {
		purgeErr = svc.purgeMismatched(ctx)
	}
	again = retryAfterError
	switch now, _ := datadir.ReadUnverified(dir); {
	case ctx.Err() != nil, !now.Written.Equal(mark.Written): // the result does not cover a doubt that arose meanwhile
		return verifyEvery
	case err != nil:
		err = svc.noteOpen(doubted, "the comparison could not run yet: "+err.Error())
	case len(result.Differences) > 0:
		again = retryAfterDifference
		svc.differedFrom.Store(&p.ID)
		if mark.Has(datadir.Copied) && mark.Difference == "" {
			defer svc.compareAllWith(ctx, p)
		}
		err = svc.noteDifference(result.Differences[0])
	case len(result.Open) > 0:
		err = svc.noteOpen(doubted, "the comparison is incomplete: "+result.Open[0].Text)
	case purgeErr != nil:
		err = svc.noteOpen(doubted, "its rows are equal, but "+purgeErr.Error())
	default:
		svc.Log.Info("this node's data matches the primary's", "rows", result.Rows, "took", time.Since(began).Round(time.Millisecond))
		svc.differedFrom.Store(nil)
		err = errors.Join(datadir.ForgetSuspicion(dir, suspicion), datadir.Trust(dir, mark))
		svc.noteVerified()
		if rebuild.AwaitsComparison(dir) {
			err = errors.Join(err, xtra.Place{DataDir: dir}.SetCompared())
		}
	}
	if err != nil {
		svc.Log.Warn("cannot record the result of the comparison", "dir", dir, "err", err)
	}
	return again
}

// noteVerified tells the node, which keeps its own record of the marks, that they have ended.
func (svc *service) noteVerified() {
	if n := svc.Node(); n != nil {
		n.NoteVerified()
	}
}

// compareAllWith has every replica compared with the primary p, which records the results. It is called when this node's
// copy differs, which makes its donor a suspect.
func (svc *service) compareAllWith(ctx context.Context, p raftfsm.Member) {
	ask := api.AskVerify{Suspect: string(svc.lastDonor())}
	if _, err := verify.Ask(ctx, svc.Streams, p.Address, ask, func(api.VerifyNote) {}); err != nil {
		svc.Log.Warn("another replica may differ from the primary: run `ha verify --data`", "err", err)
	}
}

// lastDonor returns the member from which this node was last rebuilt, or "".
func (svc *service) lastDonor() raftfsm.NodeID {
	for _, r := range svc.Cluster.CachedState().RebuildResults {
		if r.Recipient == svc.ID {
			return r.Donor
		}
	}
	return ""
}

func describeDifference(d api.Difference) string {
	return strings.TrimSpace(raftfsm.FirstDifference+d.Schema+", "+d.Object+" "+d.Range) + ": " + d.Text
}

func (svc *service) noteDifference(d api.Difference) error {
	text := describeDifference(d)
	svc.Log.Warn("cannot verify this node's data against the primary", "why", text)
	return datadir.NoteDifference(svc.Config.MySQL.DataDir, text)
}

func (svc *service) noteOpen(doubted bool, why string) error {
	if !doubted {
		svc.Log.Info("cannot verify the copy yet; keeping the old data", "why", why)
		return nil
	}
	svc.Log.Warn("cannot verify this node's data against the primary", "why", why)
	suspicion, _ := datadir.ReadSuspicion(svc.Config.MySQL.DataDir)
	svc.leftOpen.Store(&openResult{suspicion, why})
	return datadir.NoteOpen(svc.Config.MySQL.DataDir, why)
}
