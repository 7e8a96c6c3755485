package agent

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ha/agent/node"
	"ha/agent/node/rebuild"
	"ha/api"
	"ha/coded"
	"ha/internal/wait"
	"ha/raftfsm"
	"ha/verify"
	"ha/xtra"
)

// ownDataFile stands in mysqld's data dir where a member brought the data itself, and nobody
// has compared them with the primary's yet. It says what came of that, and goes with the data.
const ownDataFile = xtra.UnverifiedFile

// bringsData notes that this node joins with data that no cluster has given it. Its GTIDs may
// be those of the primary, and its rows others.
func (a *Agent) bringsData() error {
	dir := a.cfg.MySQL.DataDir
	if _, named := clusterOfData(dir); a.cfg.Witness || named || len(foreignSchemas(dir)) == 0 {
		return nil
	}
	path := filepath.Join(dir, ownDataFile)
	if _, err := os.Stat(path); err == nil {
		return nil
	}
	return os.WriteFile(path, []byte("they are compared once it has applied what the primary has"), 0o644) //nolint:gosec // no secret
}

// hookData lets reports tell of data that GTIDs do not tell of.
func (a *Agent) hookData(c *node.Config) {
	others := c.Problems
	c.Problems = func() []raftfsm.Problem {
		var out []raftfsm.Problem
		if others != nil {
			out = others()
		}
		out = append(out, a.webProblem()...)
		if a.sourceClosed.Load() {
			out = append(out, raftfsm.Problem{Code: coded.CodeSourceClosed, Text: "the source that it receives from is read-only, and so is the cluster: nobody takes writes"})
		}
		if text, err := os.ReadFile(filepath.Join(a.cfg.MySQL.DataDir, ownDataFile)); err == nil {
			out = append(out, raftfsm.Problem{Code: coded.CodeUnverified, Text: "its data are not proven to be the primary's, and it does not acknowledge: " + string(text)})
		}
		return out
	}
}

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

// unproven says that this node's data are its own still.
func (a *Agent) unproven() bool {
	_, err := os.Stat(filepath.Join(a.cfg.MySQL.DataDir, ownDataFile))
	return err == nil
}

// keepProving sees to data that this node has brought until they are proven or replaced, and
// to a copy that old data are kept for.
func (a *Agent) keepProving(ctx context.Context) {
	rest := proveEvery
	for was := a.unproven(); wait.Idle(ctx, rest) == nil; {
		if rest = proveEvery; a.unproven() || rebuild.AwaitsComparison(a.cfg.MySQL.DataDir) {
			rest = a.proveOwn(ctx)
		}
		if now := a.unproven(); was && !now {
			if told, err := a.describeSelf(ctx); err != nil || !told { // it may be promoted from now on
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
func (a *Agent) proveOwn(ctx context.Context) time.Duration {
	path := filepath.Join(a.cfg.MySQL.DataDir, ownDataFile)
	n := a.node.Load()
	if n == nil {
		return proveEvery
	}
	state := a.fsm.State()
	s := state.Received()
	r, doubted := (*n).Report(), a.unproven()
	p, ok := s.Member(s.Primary)
	switch {
	case state.Primary == a.id && state.Phase == raftfsm.PhaseSettled: // its data are what others are compared with
		_ = os.Remove(path)
		return proveEvery
	case s.Primary == a.id: // it receives from outside, and there is nobody to compare it with
		return proveEvery
	case !ok || r.Mysqld != raftfsm.MysqldRunning || r.Replica == nil || !r.Replica.IORunning || !r.Replica.SQLRunning:
		return proveEvery
	case !doubted && r.Replica.Lag > proveEvery: // nobody waits for it
		return proveEvery
	}
	ask := api.AskVerify{Nodes: []string{string(a.id)}}
	if !doubted {
		ask.Share = oldShare
	}
	a.log.Info("comparing the data of this node with the primary's", "primary", p.Name)
	began := time.Now()
	result, err := verify.Ask(ctx, a.streams, p.Address, ask, func(api.VerifyNote) {})
	said, again := "", proveSoon
	switch {
	case ctx.Err() != nil:
		return proveEvery
	case err != nil:
		said = "they could not be compared yet: " + err.Error()
	case len(result.Differences) > 0:
		again = proveAgain
		d := result.Differences[0]
		said = strings.TrimSpace("they differ, at first in "+d.Schema+", "+d.Object+" "+d.Range) + ": " + d.Text + ". Copy them again (ha rebuild --node " + a.cfg.Name + " --from best), or mend them: they are compared again"
	case len(result.Open) > 0:
		said = "not all of them could be compared yet: " + result.Open[0].Text
	}
	switch {
	case said == "":
		a.log.Info("the data of this node are the primary's", "rows", result.Rows, "took", time.Since(began).Round(time.Millisecond))
		if err = os.Remove(path); errors.Is(err, os.ErrNotExist) {
			err = nil
		}
		if rebuild.AwaitsComparison(a.cfg.MySQL.DataDir) {
			err = errors.Join(err, xtra.Place{DataDir: a.cfg.MySQL.DataDir}.SetCompared())
		}
	case doubted || len(result.Differences) > 0:
		a.log.Warn("the data of this node are not proven to be the primary's", "why", said)
		err = os.WriteFile(path, []byte(said), 0o644) //nolint:gosec // no secret
	default:
		a.log.Info("the copy could not be compared yet, and the data that it replaced are kept", "why", said)
	}
	if err != nil {
		a.log.Warn("what came of comparing data is not noted", "path", path, "err", err)
	}
	return again
}
