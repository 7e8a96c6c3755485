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
	// proveEvery is how often it is looked whether data that a member has brought can be
	// compared; proveSoon and proveAgain are how long after a comparison that could not be
	// made, and after one that found a difference.
	proveEvery = 2 * time.Second
	proveSoon  = 20 * time.Second
	proveAgain = 5 * time.Minute
)

// oldShare is the part of the time in which tables are read for old data that only wait to be
// removed.
const oldShare = 0.2

// keepProving sees to data that this node has brought until they are proven or replaced, and
// to a copy that old data are kept for.
func (svc *service) keepProving(ctx context.Context) {
	rest := proveEvery
	for was := host.Unverified(svc.Config); wait.Idle(ctx, rest) == nil; {
		if rest = proveEvery; host.Unverified(svc.Config) || rebuild.AwaitsComparison(svc.Config.MySQL.DataDir) {
			rest = svc.proveOwn(ctx)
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

// proveOwn has the primary compare its data with those of this node, once it follows. If they
// are equal it may acknowledge, and data that they replaced may go; if not it does not. It says
// when to look again.
func (svc *service) proveOwn(ctx context.Context) time.Duration {
	path := filepath.Join(svc.Config.MySQL.DataDir, xtra.UnverifiedFile)
	n := svc.Node()
	if n == nil {
		return proveEvery
	}
	state := svc.Cluster.State()
	s := state.Received()
	r, doubted := n.Report(), host.Unverified(svc.Config)
	p, ok := s.Member(s.Primary)
	switch {
	case state.Primary == svc.ID && state.Phase == raftfsm.PhaseSettled: // its data are what others are compared with
		_ = os.Remove(path)
		return proveEvery
	case s.Primary == svc.ID: // it receives from outside, and there is nobody to compare it with
		return proveEvery
	case !ok || r.Mysqld != raftfsm.MysqldRunning || r.Replica == nil || !r.Replica.IORunning || !r.Replica.SQLRunning:
		return proveEvery
	case !doubted && r.Replica.Lag > proveEvery: // nobody waits for it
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
		svc.Log.Warn("what came of comparing data is not noted", "path", path, "err", err)
	}
	return again
}
