package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ha/agent/integrity"
	"ha/agent/node"
	"ha/api"
	"ha/coded"
	"ha/raftfsm"
	"ha/verify"
)

// integrityFile, in the agent's data_dir, keeps what is known of the server's history.
const integrityFile = "history.json"

// connectBound is how long it may take to connect to the local server for a comparison.
const connectBound = 3 * time.Second

// hookIntegrity has the node's server watched for changes that bypass its binary log.
func (a *Agent) hookIntegrity(c *node.Config, server integrity.Server) {
	peers := peerComparer{&dataReader{a: a}}
	w := integrity.New(integrity.Config{Self: a.id, File: filepath.Join(a.cfg.DataDir, integrityFile), Server: server, Log: a.log,
		State: a.fsm.Watch, Report: a.lastReport, CompareTables: peers.tables, CompareRows: peers.rows,
		Notify: func() {
			if n := a.node.Load(); n != nil {
				(*n).Trigger()
			}
		},
		Distrust: func(why string) error {
			return os.WriteFile(filepath.Join(a.cfg.MySQL.DataDir, ownDataFile), []byte(why), 0o644) //nolint:gosec // no secret
		}})
	a.integrity.Store(w)
	c.Integrity = w.Integrity
	engines, problems := c.Engines, c.Problems
	c.Engines = func() []raftfsm.EngineReport {
		if found := w.Differences(); len(found) > 0 {
			return append(slices.Clip(engines()), raftfsm.EngineReport{Engine: raftfsm.EngineReplay, No: strings.Join(found, "; ")})
		}
		return engines()
	}
	c.Problems = func() []raftfsm.Problem {
		s := a.fsm.State()
		return append(problems(), integrityProblems(&s, a.id, w)...)
	}
}

// integrityProblems tell the operator what is known against this node's data, or on the primary,
// against the others'.
func integrityProblems(s *raftfsm.State, self raftfsm.NodeID, w *integrity.Watcher) (out []raftfsm.Problem) {
	if s.Outdated(self) {
		out = append(out, raftfsm.Problem{Code: s.Break.Code, Text: "it " + s.Break.Consequence()})
	}
	if s.Primary != self {
		return out
	}
	i := w.Integrity()
	if b := i.Break; b != nil && (s.Break == nil || s.Break.ID != b.ID) {
		out = append(out, raftfsm.Problem{Code: b.Code, Text: b.Text + ": no other member has its data"})
	}
	if found := w.Differences(); len(found) > 0 {
		out = append(out, raftfsm.Problem{Code: coded.CodeUnlogged, Text: strings.Join(found, "; ") + ". The cause is a write without the binary log (sql_log_bin=0). " +
			"Repeat it with the log, or rebuild the others from the node that has it (ha rebuild --node NODE --from NODE). `ha verify --data` names what differs, and clears this if nothing does"})
	}
	if i.Loading != "" {
		out = append(out, raftfsm.Problem{Code: coded.CodeLoading, Text: "it is not copied while data may be loading without the binary log: " + i.Loading})
	}
	return out
}

// lastReport is this node's last report, or one that says nothing.
func (a *Agent) lastReport() (r raftfsm.Report) {
	if n := a.node.Load(); n != nil {
		r = (*n).Report()
	}
	r.Node = a.id
	return r
}

// ownFitness says whether this node is fit for a use, by its last report.
func (a *Agent) ownFitness(use raftfsm.Use) raftfsm.Refusal {
	s := a.fsm.State() // first: its checkpoint must not be newer than the report
	r := a.lastReport()
	return raftfsm.OwnFitness(&s, &r, use)
}

// peerComparer compares other members with this primary.
type peerComparer struct{ data *dataReader }

func (p peerComparer) tables(ctx context.Context, m raftfsm.Member) (lacks, extra string, err error) {
	limited, cancel := context.WithTimeout(ctx, connectBound)
	defer cancel()
	own, free, err := p.data.open(limited)
	if err != nil {
		return "", "", err
	}
	defer p.data.close()
	defer free()
	a := p.data.a
	lacks, extra, err = verify.Outline(ctx, a.cfg.Name, own, verify.Remote{Name: m.Name, Addr: m.Address, Client: a.streams})
	if errors.Is(err, verify.ErrLate) {
		err = integrity.ErrBehind
	}
	return lacks, extra, err
}

func (p peerComparer) rows(ctx context.Context, m raftfsm.Member) (string, error) {
	result, err := p.data.a.compareData(ctx, p.data, api.AskVerify{Nodes: []string{string(m.ID)}}, func(api.VerifyNote) {})
	switch {
	case err != nil:
		return "", err
	case len(result.Differences) > 0:
		d := result.Differences[0]
		return d.Schema + ", " + d.Object, nil
	case len(result.Open) > 0:
		return "", fmt.Errorf("not all data could be compared: %s", result.Open[0].Text)
	}
	return "", nil
}

// noteComparison lets the result of `ha verify --data` count for the members' fitness.
func noteComparison(c integrity.Comparison, s *raftfsm.State, q api.AskVerify, result api.VerifyResult) {
	for _, name := range result.Nodes {
		m, _ := s.MemberByName(name)
		of := func(d api.Difference) bool { return d.Node == name }
		// MEMORY tables are refilled without a rebuild.
		i := slices.IndexFunc(result.Differences, func(d api.Difference) bool { return of(d) && !strings.EqualFold(d.Engine, "MEMORY") })
		switch {
		case s.Outside != nil || m.Follower:
		case i >= 0:
			c.Found(s, m.ID, result.Differences[i].Schema+", "+result.Differences[i].Object)
		case len(q.Tables) == 0 && !slices.ContainsFunc(result.Open, of):
			c.Found(s, m.ID, "")
		}
	}
}
