// This file has an unverified or rebuilt replica compared with the primary before it is trusted.

package integrity

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ha/agent/node/rebuild"
	"ha/api"
	"ha/config/host"
	"ha/health/verify"
	"ha/internal/statefile"
	"ha/internal/wait"
	"ha/mysqlctl"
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

// verifyLoop asks the primary for a data comparison whenever this node's data are marked as unverified. It also
// asks after a rebuild, because the old data are deleted only once the new data are verified.
func (svc *service) verifyLoop(ctx context.Context) {
	pause := verifyEvery
	for was := host.Unverified(svc.Config); awaitRetry(ctx, pause, svc.comparer.sums.Load) == nil; {
		if pause = verifyEvery; host.Unverified(svc.Config) || rebuild.AwaitsComparison(svc.Config.MySQL.DataDir) {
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

// awaitRetry waits before the next comparison. It returns early once the primary has read this node's rows, as counted by
// sums, because an operator who has repaired the data runs `ha verify --data`, and expects that to clear the problem.
func awaitRetry(ctx context.Context, pause time.Duration, sums func() int64) error {
	if err := wait.Idle(ctx, verifyEvery); err != nil { // this also lets the node's own comparison end
		return err
	}
	first := sums()
	for last := first; pause > verifyEvery; pause -= verifyEvery {
		if err := wait.Idle(ctx, verifyEvery); err != nil {
			return err
		}
		now := sums()
		if now != first && now == last {
			break
		}
		last = now
	}
	return nil
}

// verifyOwn asks the primary to compare its data with this replica's, and returns the delay until the next attempt.
// Only if the data are equal may the replica acknowledge commits and delete the data that a rebuild replaced.
func (svc *service) verifyOwn(ctx context.Context) time.Duration {
	path := filepath.Join(svc.Config.MySQL.DataDir, xtra.UnverifiedFile)
	state := svc.Cluster.CachedState()
	s := state.WithReceiverAsPrimary()
	r, doubted := svc.LastReport(), host.Unverified(svc.Config)
	p, ok := s.Member(s.Primary)
	switch {
	case state.Primary == svc.ID && state.Phase == raftfsm.PhaseSettled: // this node is the primary, so its data are correct by definition
		if err := svc.purgeMismatched(ctx); err != nil {
			svc.Log.Warn("this primary's binary logs differ from those of the former primary", "err", err)
			return verifyEvery
		}
		_ = os.Remove(path)
		return verifyEvery
	case s.Primary == svc.ID: // this node replicates from an external source, so there is no primary to compare with
		if why, _ := statefile.Unverified.At(path).Mark(); strings.HasPrefix(why, mysqlctl.SkippedByHand) {
			_ = os.Remove(path) // as after a filter, `ha cutover` compares the data with that source
		}
		return verifyEvery
	case !ok || r.Mysqld != raftfsm.MysqldRunning || r.Replica == nil || !r.Replica.IORunning || !r.Replica.SQLRunning:
		return verifyEvery
	case !doubted && r.Replica.Lag > verifyEvery: // the comparison is not urgent, so let the replica catch up first
		return verifyEvery
	}
	if !svc.compareReaders(ctx, &s, p) {
		return retryAfterError
	}
	ask := api.AskVerify{Nodes: []string{string(svc.ID)}}
	if !doubted {
		ask.Share = backgroundShare
	}
	svc.Log.Info("comparing the data of this node with the primary's", "primary", p.Name)
	began, marked := time.Now(), markedAt(path)
	result, err := verify.Ask(ctx, svc.Streams, p.Address, ask, func(api.VerifyNote) {})
	var purgeErr error
	if equal := err == nil && len(result.Differences) == 0 && len(result.Open) == 0; equal {
		purgeErr = svc.purgeMismatched(ctx)
	}
	reason, again := "", retryAfterError
	switch {
	case ctx.Err() != nil, !markedAt(path).Equal(marked): // the result does not cover a doubt that arose meanwhile
		return verifyEvery
	case err != nil:
		reason = "the comparison could not run yet: " + err.Error()
	case len(result.Differences) > 0:
		again = retryAfterDifference
		d := result.Differences[0]
		reason = strings.TrimSpace("first difference: "+d.Schema+", "+d.Object+" "+d.Range) + ": " + d.Text +
			". Rebuild the node (ha rebuild --node " + svc.Config.Name + " --from best), or repair the data; it is compared again automatically"
	case len(result.Open) > 0:
		reason = "the comparison is incomplete: " + result.Open[0].Text
	case purgeErr != nil:
		reason = "its rows are equal, but " + purgeErr.Error()
	}
	switch {
	case reason == "":
		svc.Log.Info("this node's data matches the primary's", "rows", result.Rows, "took", time.Since(began).Round(time.Millisecond))
		if err = os.Remove(path); errors.Is(err, os.ErrNotExist) {
			err = nil
		}
		if rebuild.AwaitsComparison(svc.Config.MySQL.DataDir) {
			err = errors.Join(err, xtra.Place{DataDir: svc.Config.MySQL.DataDir}.SetCompared())
		}
	case doubted || len(result.Differences) > 0:
		svc.Log.Warn("cannot verify this node's data against the primary", "why", reason)
		if len(result.Differences) == 0 {
			earlier, _ := statefile.Unverified.At(path).Mark()
			reason = withPendingComparison(earlier, reason)
		}
		err = datadir.MarkUnverified(svc.Config.MySQL.DataDir, reason)
	default:
		svc.Log.Info("cannot verify the copy yet; keeping the old data", "why", reason)
	}
	if err != nil {
		svc.Log.Warn("cannot record the result of the comparison", "path", path, "err", err)
	}
	return again
}

// withPendingComparison adds to the reason for a doubt why no comparison has settled it, in place of an earlier such note.
func withPendingComparison(doubt, why string) string {
	const separator = "; still open: "
	doubt, _, _ = strings.Cut(doubt, separator)
	return doubt + separator + why
}

// trustIfEqualToSource ends the doubt about the node that replicates from an external source, if a comparison that began
// at the given time has found all its data equal to that source's.
func (svc *service) trustIfEqualToSource(ctx context.Context, began time.Time, q api.AskVerify, result api.VerifyResult) {
	path := statefile.Unverified.In(svc.Config.MySQL.DataDir).String()
	if !equalToSource(svc.Config.Name, q, result) || !host.Unverified(svc.Config) {
		return
	}
	err := svc.purgeMismatched(ctx)
	if err == nil && markedAt(path).Before(began) {
		err = os.Remove(path)
	}
	if err != nil {
		svc.Log.Warn("this node has its source's data, but stays unverified", "err", err)
	}
}

// equalToSource reports whether the node that has run a comparison was itself compared, in full and without a finding.
func equalToSource(name string, q api.AskVerify, result api.VerifyResult) bool {
	ofNode := func(d api.Difference) bool { return d.Node == name }
	compared := q.Outside && len(q.Tables) == 0 && slices.Contains(result.Nodes, name)
	return compared && !slices.ContainsFunc(result.Differences, ofNode) && !slices.ContainsFunc(result.Open, ofNode)
}

// markedAt returns when the file that marks the data as unverified was written, or the zero time if there is none.
func markedAt(path string) time.Time {
	info, err := os.Stat(path)
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}
