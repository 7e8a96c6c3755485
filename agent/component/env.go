package component

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"sync/atomic"

	"ha/agent/node"
	"ha/agent/node/supervisor"
	"ha/coded"
	"ha/config"
	"ha/config/host"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// Env holds the dependencies that all components share. Its fields do not change once components run.
type Env struct {
	Config  *config.Config
	ID      raftfsm.NodeID
	Version string
	Log     *slog.Logger
	Cluster Cluster
	// HTTP is the client for requests to other agents, Streams the one for long transfers.
	HTTP, Streams *http.Client

	node atomic.Pointer[LocalNode]
}

// Node carries out orders on this host. See [node.Node] for the methods.
type Node interface {
	Execute(ctx context.Context, o raftfsm.Order) raftfsm.Answer
	Report() raftfsm.Report
	MayBeWritable() bool
	Trigger()
	Alert()
	KillAndKeepDown(ctx context.Context, reason supervisor.KillReason, cause error) error
	StopMysqld(ctx context.Context, by string) error
	StopForShutdown(ctx context.Context) error
	StartMysqld(ctx context.Context) error
}

// LocalNode is this host's node with its server.
type LocalNode struct {
	Node
	// Mysqld is nil on a witness.
	Mysqld node.Mysqld
	// Admin is the same server without decorators. It is also nil for a simulated server.
	Admin *mysqlctl.Server
}

// Node returns this host's node. It is nil until the agent has joined a cluster.
func (e *Env) Node() *LocalNode { return e.node.Load() }

// SetNode publishes the node. The agent calls it once.
func (e *Env) SetNode(n *LocalNode) { e.node.Store(n) }

// ReportNow makes the node send a report at once.
func (e *Env) ReportNow() {
	if n := e.Node(); n != nil {
		n.Trigger()
	}
}

// LastReport returns this node's last report, or an empty one.
func (e *Env) LastReport() (r raftfsm.Report) {
	if n := e.Node(); n != nil {
		r = n.Report()
	}
	r.Node = e.ID
	return r
}

// MysqldRuns reports whether mysqld was running at the last report.
func (e *Env) MysqldRuns() bool {
	n := e.Node()
	return n != nil && n.Report().Mysqld == raftfsm.MysqldRunning
}

// Fitness judges from this node's last report whether it is fit for a use.
func (e *Env) Fitness(use raftfsm.Use) raftfsm.Refusal {
	s := e.Cluster.State() // first: its checkpoint must not be newer than the report
	r := e.LastReport()
	return raftfsm.OwnFitness(&s, &r, use)
}

// InMaintenance reports whether an operator is working on this node, so that its mysqld must be left alone.
func (e *Env) InMaintenance() bool {
	s := e.Cluster.State()
	return s.HandsOff(e.ID)
}

// MysqldConfig returns how this node's mysqld is run.
func (e *Env) MysqldConfig(password string) mysqlctl.Config {
	return host.MysqldConfig(e.Config, e.ServerID(), password)
}

// ServerID returns the server_id for a mysqld that has none of its own.
func (e *Env) ServerID() uint32 { return host.ServerID(e.Config, string(e.ID)) }

// WithCodeInText puts an error's code and hint into its text, for callers that pass on only the text.
func WithCodeInText(e error) error {
	if e, ok := e.(*coded.Error); ok { //nolint:errorlint // a wrapped error must stay as it is
		return fmt.Errorf("%s: %w: %s", e.Word, e, e.Hint)
	}
	return e
}
