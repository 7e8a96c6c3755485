package integrity

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ha/agent/node/rebuild"
	"ha/api"
	"ha/config/host"
	"ha/internal/wait"
	"ha/raftfsm"
	"ha/verify"
	"ha/xtra"
)

const (
	// proveEvery is how often to check whether unverified data can be compared. proveSoon is the retry
	// delay after a comparison that could not run, proveAgain after one that found a difference.
	proveEvery = 2 * time.Second
	proveSoon  = 20 * time.Second
	proveAgain = 5 * time.Minute
)

// oldShare is the share of time spent reading tables if the comparison only serves to remove old data.
const oldShare = 0.2

// verifyLoop verifies data that this node joined with, and copies for which old data is still kept.
func (svc *service) verifyLoop(ctx context.Context) {
	rest := proveEvery
	for was := host.Unverified(svc.Config); wait.Idle(ctx, rest) == nil; {
		if rest = proveEvery; host.Unverified(svc.Config) || rebuild.AwaitsComparison(svc.Config.MySQL.DataDir) {
			rest = svc.verifyOwn(ctx)
		}
		if now := host.Unverified(svc.Config); was && !now {
			if told, err := svc.announce(ctx); err != nil || !told { // it may be promoted from now on
				continue
			}
			was = now
		} else if now {
			was = true
		}
	}
}

// verifyOwn asks the primary to compare its data with this replica's. Only if they are equal may the
// replica acknowledge and remove the data that was replaced. It returns the delay until the next attempt.
func (svc *service) verifyOwn(ctx context.Context) time.Duration {
	path := filepath.Join(svc.Config.MySQL.DataDir, xtra.UnverifiedFile)
	n := svc.Node()
	if n == nil {
		return proveEvery
	}
	state := svc.Cluster.State()
	s := state.WithReceiverAsPrimary()
	r, doubted := n.Report(), host.Unverified(svc.Config)
	p, ok := s.Member(s.Primary)
	switch {
	case state.Primary == svc.ID && state.Phase == raftfsm.PhaseSettled: // its data is the reference
		_ = os.Remove(path)
		return proveEvery
	case s.Primary == svc.ID: // it replicates from an external source, so there is no reference
		return proveEvery
	case !ok || r.Mysqld != raftfsm.MysqldRunning || r.Replica == nil || !r.Replica.IORunning || !r.Replica.SQLRunning:
		return proveEvery
	case !doubted && r.Replica.Lag > proveEvery: // not urgent
		return proveEvery
	}
	ask := api.AskVerify{Nodes: []string{string(svc.ID)}}
	if !doubted {
		ask.Share = oldShare
	}
	svc.Log.Info("comparing the data of this node with the primary's", "primary", p.Name)
	began := time.Now()
	result, err := verify.Ask(ctx, svc.Streams, p.Address, ask, func(api.VerifyNote) {})
	said, again := "", proveSoon
	switch {
	case ctx.Err() != nil:
		return proveEvery
	case err != nil:
		said = "they could not be compared yet: " + err.Error()
	case len(result.Differences) > 0:
		again = proveAgain
		d := result.Differences[0]
		said = strings.TrimSpace("they differ, at first in "+d.Schema+", "+d.Object+" "+d.Range) + ": " + d.Text + ". Copy them again (ha rebuild --node " + svc.Config.Name + " --from best), or mend them: they are compared again"
	case len(result.Open) > 0:
		said = "not all of them could be compared yet: " + result.Open[0].Text
	}
	switch {
	case said == "":
		svc.Log.Info("the data of this node are the primary's", "rows", result.Rows, "took", time.Since(began).Round(time.Millisecond))
		if err = os.Remove(path); errors.Is(err, os.ErrNotExist) {
			err = nil
		}
		if rebuild.AwaitsComparison(svc.Config.MySQL.DataDir) {
			err = errors.Join(err, xtra.Place{DataDir: svc.Config.MySQL.DataDir}.SetCompared())
		}
	case doubted || len(result.Differences) > 0:
		svc.Log.Warn("the data of this node are not proven to be the primary's", "why", said)
		err = os.WriteFile(path, []byte(said), 0o644) //nolint:gosec // no secret
	default:
		svc.Log.Info("the copy could not be compared yet, and the data that it replaced are kept", "why", said)
	}
	if err != nil {
		svc.Log.Warn("cannot record the result of the comparison", "path", path, "err", err)
	}
	return again
}
