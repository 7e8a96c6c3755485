package component

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"ha/agent/node/mysqld"
	"ha/agent/node/supervisor"
	"ha/config"
	"ha/config/host"
	"ha/internal/coded"
	"ha/internal/hostnames"
	"ha/internal/wire"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// Env holds the dependencies that all components share. Its fields do not change once components run.
type Env struct {
	Expendable Expendable
	// KeepsCrashing, if set, reports whether the agent has crashed repeatedly, and has not run for long since.
	KeepsCrashing func() bool
	Config        *config.Config
	ID            raftfsm.NodeID
	Version       string
	Log           *slog.Logger
	Cluster       Cluster
	// HTTP is the client for short requests to other agents, and Streams is the client for long transfers.
	HTTP, Streams *http.Client
	// Names has the IP addresses of the members' host names.
	Names *hostnames.Book
	// Network is nil for the host's own. Tests replace it.
	Network wire.Network
	// CheckEngines is nil unless a test replaces the search for programs that can copy the server.
	CheckEngines func(ctx context.Context, mysqld, version string) []raftfsm.EngineReport

	node      atomic.Pointer[LocalNode]
	effective effective
	handsOff  atomic.Bool // the last result of InMaintenance
}

// Node executes the coordinator's orders on this host. [node.Node] documents the methods.
type Node interface {
	Execute(ctx context.Context, o raftfsm.Order) raftfsm.Answer
	Report() raftfsm.Report
	MayBeWritable() bool
	Trigger()
	Alert()
	NoteVerified()
	KillAndKeepDown(ctx context.Context, reason supervisor.KillReason, cause error) error
	StopMysqld(ctx context.Context, by string) error
	StopForShutdown(ctx context.Context) error
	StopForExit(ctx context.Context, ready func()) error
	StartMysqld(ctx context.Context) error
}

// LocalNode gives components access to this host's [Node] and its mysqld.
type LocalNode struct {
	Node
	// Mysqld is nil on a witness.
	Mysqld *mysqld.Server
	// Admin gives direct access to the same server as Mysqld. It is nil on a witness and for a simulated server.
	Admin *mysqlctl.Server
}

// Node returns this host's node. It is nil until the agent has joined a cluster.
func (e *Env) Node() *LocalNode { return e.node.Load() }

// SetNode makes the node available to the components. The agent calls it once.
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

// Fitness checks whether this node's data are fit for the given use, according to the node's last report.
func (e *Env) Fitness(use raftfsm.Use) raftfsm.Refusal {
	s := e.Cluster.CachedState() // read the state first, so that the GTID set it records for this node is not newer than the report
	r := e.LastReport()
	return raftfsm.OwnFitness(&s, &r, use)
}

// catchUpTimeout limits how long [Env.CurrentState] waits for this node's copy.
const catchUpTimeout = 5 * time.Second

// CurrentState returns this node's copy of the state, with its passwords, once that has the coordinator's last decision
// on roles and members. A request that changes a server because of its role reads this instead of the cached state.
func (e *Env) CurrentState(ctx context.Context) (raftfsm.State, error) {
	latest, err := e.Cluster.LatestState(ctx)
	if err != nil {
		return raftfsm.State{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	for {
		own, changed := e.Cluster.Watch()
		if own.AuthIndex >= latest.AuthIndex {
			return own, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return raftfsm.State{}, coded.Busy("this node has not received the cluster's latest state").WithHint("try again")
		}
	}
}

// InMaintenance reports whether an operator is working on this node, so that its mysqld must be left alone. Once
// true, it stays so until the maintenance ends, although a promotion may count the node in its ack set as a precaution.
// The exception is a failover while the node is still in that set, which may need its seal.
func (e *Env) InMaintenance() bool {
	s := e.Cluster.CachedState()
	if m, _ := s.Member(e.ID); m.Maintained() && s.IsAcker(e.ID) {
		return e.handsOff.Load() && s.Phase != raftfsm.PhaseRevoke
	}
	handsOff := s.HandsOff(e.ID)
	e.handsOff.Store(handsOff)
	return handsOff
}

// MysqldConfig returns the configuration for running this node's mysqld.
func (e *Env) MysqldConfig(password string) mysqlctl.Config {
	c := host.MysqldConfig(e.Config, e.ServerID(), password)
	c.Names = e.Names
	return c
}

// ServerID returns the server_id to use if mysqld's own configuration sets none.
func (e *Env) ServerID() uint32 { return host.ServerID(e.Config, string(e.ID)) }

// WithCodeInText puts an error's code and hint into its text, for callers that pass on only the text.
func WithCodeInText(e error) error {
	if e, ok := e.(*coded.Error); ok { //nolint:errorlint // a wrapped error must stay as it is
		return fmt.Errorf("%s: %w: %s", e.Code, e, e.Hint)
	}
	return e
}

// Dial opens a TCP connection to host:port on the agent's network.
func (e *Env) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if e.Network == nil {
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}
	return e.Network.Dial(ctx, addr)
}
