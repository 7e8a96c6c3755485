// Package nodetest provides the fake mysqld for tests of the node and of whole agents, which run in virtual time.
//
// A [Server] from [New] runs alone: the test sets its [State], injects faults and reads the log of effects. The servers
// of a [Group] also replicate over an in-memory network. They model what the guarantees depend on: binary logs, GTID
// sets, receiver and applier threads, semisynchronous acknowledgements (AFTER_SYNC), crash recovery and read-only mode.
// They also speak the replication protocol with the agents' logs. agent/contract_test.go checks that model against real servers.
package nodetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ha/agent/node/mysqld"
	"ha/internal/wire/wiretest"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
)

const (
	// OwnUUID is the server UUID of a server from [New].
	OwnUUID = "00000000-0000-0000-0000-00000000000a"
	// OtherUUID is the server UUID of its source.
	OtherUUID = "00000000-0000-0000-0000-00000000000b"
	// KillDelay is how long a statement that hangs takes to return after its context has ended.
	KillDelay = 20 * time.Millisecond
)

var errAgentKilled = errors.New("this agent was killed")

// Server is a fake mysqld. Its methods take the lock; those of its [State] require it.
type Server struct {
	*State

	agentKilled <-chan struct{}
	statements  atomic.Int32 // changing statements that hang
}

// State is the state of a server. While the server is in use, access it through [Server.Set] and [Server.View].
type State struct {
	*Data

	Dir     string // the data directory
	Empty   bool   // the data directory is not initialized
	ID      uint32 // server_id in my.cnf; 0 if unset
	Version string
	NoClone bool

	Running      bool
	Runs         int           // number of starts
	UnmanagedRun int           // the run that the agent did not start
	DiedSilently bool          // only CheckDead detects the death
	Full         bool          // it refuses new connections
	Denies       bool          // it refuses every login over the network
	GreetsAfter  time.Duration // how long a new connection waits for its first packet
	DumpingCore  bool
	ShortOfCPU   bool // what Starved reports

	ReadOnly       bool // super_read_only
	SemiSync       bool
	TimedOut       bool  // commits no longer wait, although semi-sync is enabled
	AckCount       int   // acknowledgements that a commit needs
	YesTx, NoTx    int64 // commits completed with and without an acknowledgement
	Waiting        int   // commits that wait forever, so that Fence hangs
	WaitingFor     time.Duration
	Attached       []string // UUIDs of attached replicas outside the group
	Receiving, Ack bool     // the receiver runs; it is configured to acknowledge
	LastReceived   time.Time
	BinlogBytes    int64    // size of the current binary log
	NoOpSet        gtid.Set // transactions that change no row
	EventsOff      int      // disabled scheduled events
	ProbeTakes     time.Duration
	probedAt       time.Time
	Probes         int // calls of ProbeDisk

	ApplierError mysqlctl.ReplicaError // what the status shows; it does not stop the applier

	// Log lists the effects in order. Hang, Fail and After use the same names, most of which are those of the methods.
	Log   []string
	Hang  map[string]bool         // the statement returns only after its context has ended
	Fail  map[string]error        // the statement returns this error
	After map[string]func(*State) // runs before the statement returns

	Frozen         bool          // all statements hang and cannot be killed
	Blocked        bool          // a client's statement blocks Fence until KillClients
	Rollback       time.Duration // how long Blocked lasts after KillClients
	IgnoresKillFor time.Duration // how long a statement that hangs ignores KILL
	StartFor       time.Duration
	SealFor        time.Duration // how long it takes to stop a running receiver
	StatusDelay    time.Duration
	ClusterIDDelay time.Duration
	BlocksLoopback bool                                        // a firewall keeps the receiver from connecting to its own agent
	ReceiveLag     time.Duration                               // how much longer a transaction takes to reach the receiver
	ApplyTime      time.Duration                               // how long the applier needs for each transaction, if it is slow
	OnClone        func(ctx context.Context, dir string) error // replaces the copying of files

	group   *Group
	host    string
	dead    chan struct{} // closed before exit
	exit    chan struct{} // closed when the process exits
	changed chan struct{} // closed and replaced at each change
	clients chan struct{} // closed and replaced when client sessions are killed

	copyStarted bool // the files of [CloneFiles] have a server UUID
	fences      int  // running calls of Fence, which block new writes
	waiters     []*waiter
	acked       map[string]int // acknowledged binary log position, by replica UUID
	dumps       []*link
	link        *link // the receiver's connection
	fetcher     *fetcher
	proc        *wiretest.Process // owns the connections to and from agents
	loggedAt    time.Time         // when a client last wrote to the binary log
	applying    bool
	appliedAt   time.Time // when the applier last finished a transaction
	ioErr       mysqlctl.ReplicaError
	retryAt     time.Time

	everReceived gtid.Set // also what a power loss has taken from the relay log
	stoppedBy    string   // who has asked this run to shut down
	crashing     bool
	letGo        bool // that shutdown has confirmed commits without an acknowledgement
}

// New returns a stopped server that runs alone. It belongs to cluster c1 and has executed [OtherUUID]:1-10. Its
// receiver connects to any source at once and receives nothing, and its commits neither wait nor change its data.
func New(t testing.TB) *Server {
	s := NewGroup(t, nil).Server("", "")
	executed := gtid.MustParse(OtherUUID + ":1-10")
	s.UUID = OwnUUID
	s.Executed = executed
	s.Logged = executed
	s.cluster = "c1"
	s.sourceUUID = OtherUUID
	s.accounts["ha_r_n1"] = account{}
	s.StartFor, s.Version = 900*time.Millisecond, "9.7.4"
	return s
}

// Parts returns a server whose parts are all f, which is a [Server] or a type that embeds one.
func Parts(f interface {
	mysqld.Lifecycle
	mysqld.Process
	mysqld.Files
	mysqld.Connections
	mysqld.Options
	mysqld.Primary
	mysqld.Monitor
	mysqld.Accounts
	mysqld.Replica
	mysqld.Binlogs
	mysqld.Events
	mysqld.Cloner
	mysqld.Tables
}) *mysqld.Server {
	return &mysqld.Server{
		Lifecycle: f, Process: f, Files: f, Connections: f, Options: f, Primary: f, Monitor: f, Accounts: f, Replica: f,
		Binlogs: f, Events: f, Cloner: f, Tables: f,
	}
}

// ForAgent returns the same server as one agent process sees it: once killed is closed, its calls have no effect.
func (s *Server) ForAgent(killed <-chan struct{}) *Server {
	return &Server{State: s.State, agentKilled: killed}
}

// Set changes the server without the node's knowledge.
func (s *Server) Set(change func(*State)) {
	defer s.lock()()
	change(s.State)
	s.notify()
}

// View calls read with the lock held.
func (s *Server) View(read func(*State)) {
	defer s.lock()()
	read(s.State)
}

// Effects returns the log of effects, separated by spaces.
func (s *Server) Effects() string {
	defer s.lock()()
	return strings.Join(s.Log, " ")
}

// Did reports whether the log contains an effect.
func (s *Server) Did(effect string) bool { return slices.Contains(strings.Fields(s.Effects()), effect) }

// Forget clears the log of effects.
func (s *Server) Forget() { s.Set(func(s *State) { s.Log = nil }) }

// lock takes the lock and returns the function that releases it.
func (s *Server) lock() func() {
	s.group.mu.Lock()
	return s.group.mu.Unlock
}

func (s *State) notify() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// networked reports whether the server replicates with others.
func (s *State) networked() bool { return s.group.net != nil }

// delay simulates work that takes d in a group. A server that runs alone takes only the time that its test sets.
func (s *Server) delay(d time.Duration) {
	if s.networked() {
		time.Sleep(d)
	}
}

// reachable returns an error if no statement can be sent. The lock is held.
func (s *Server) reachable() error {
	switch {
	case isClosed(s.agentKilled):
		return errAgentKilled
	case !s.Running:
		return mysqlctl.ErrNotRunning
	}
	return nil
}

// read simulates a statement without an effect. It calls query, if not nil, with the lock held.
func (s *Server) read(ctx context.Context, name string, query func()) error {
	s.delay(statementTime)
	if s.networked() { // the statement goes on when the server is thawed
		if err := s.await(ctx, func() (bool, error) { return !s.Frozen, nil }); err != nil {
			return err
		}
	}
	unlock := s.lock()
	err, hangs, exit := s.failure(name), s.Frozen || s.Hang[name], s.exit
	if err == nil && !hangs && query != nil {
		query()
	}
	s.notify()
	unlock()
	if err != nil {
		return err
	}
	if hangs {
		select {
		case <-ctx.Done():
		case <-exit:
			return mysqlctl.ErrNotRunning
		}
	}
	return ctx.Err()
}

// failure returns the error with which a statement fails at once, if any. The lock is held.
func (s *Server) failure(name string) error {
	if err := s.reachable(); err != nil {
		return err
	}
	return s.Fail[name]
}

// change simulates a statement with an effect, and logs it. It calls effect, if not nil, with the lock held.
// It fails the test if two such statements overlap, except for those of the fence.
func (s *Server) change(ctx context.Context, name string, effect func() error) error {
	s.delay(statementTime)
	unlock := s.lock()
	exclusive := name != "Fence" && name != "KillClients" && name != "KillOwnSessions"
	if exclusive && s.statements.Load() > 0 {
		s.group.t.Errorf("%s while another statement of the agent runs", name)
	}
	err := s.failure(name)
	if err == nil && (s.Frozen || s.Hang[name] || name == "Fence" && s.Waiting > 0) {
		if exclusive {
			s.statements.Add(1)
			defer s.statements.Add(-1)
		}
		exit, frozen, ignoresKill := s.exit, s.Frozen, s.IgnoresKillFor
		unlock()
		return s.hang(ctx, name, exit, frozen, ignoresKill)
	}
	defer unlock()
	if err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if effect != nil {
		err = effect()
	}
	s.record(name)
	s.notify()
	return err
}

// record logs an effect and runs its After function.
func (s *State) record(name string) {
	s.Log = append(s.Log, name)
	if after := s.After[name]; after != nil {
		after(s)
	}
}

// hang blocks a statement until it is killed or the process exits.
func (s *Server) hang(ctx context.Context, name string, exit <-chan struct{}, frozen bool, ignoresKill time.Duration) error {
	select {
	case <-ctx.Done():
	case <-exit:
		return mysqlctl.ErrNotRunning
	}
	select {
	case <-time.After(max(KillDelay, min(ignoresKill, mysqlctl.KillGrace))):
	case <-exit:
	}
	s.Set(func(s *State) { s.Log = append(s.Log, name+"-ended") })
	if frozen || ignoresKill > mysqlctl.KillGrace {
		return fmt.Errorf("%w: %w", mysqlctl.ErrAbandoned, ctx.Err())
	}
	return ctx.Err()
}

// await calls done, with the lock held, at each change of a running server until it returns true or an error.
func (s *Server) await(ctx context.Context, done func() (bool, error)) error {
	for {
		unlock := s.lock()
		ok, err := false, s.reachable()
		if err == nil {
			ok, err = done()
		}
		changed, exit := s.changed, s.exit
		unlock()
		if ok || err != nil {
			return err
		}
		select {
		case <-changed:
		case <-exit:
			return mysqlctl.ErrNotRunning
		case <-s.agentKilled:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
