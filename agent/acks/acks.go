// Package acks lets a replica's agent acknowledge the primary's commits instead of mysqld. The agent also
// receives the binary log, and syncs once per group of commits, whereas mysqld syncs every event.
// After a crash of mysqld or its host, mysqld gets the missing transactions from the agent's log.
//
// Start at acks.go. run.go decides when the agent acknowledges, and handover.go switches between the agent and mysqld.
// The log itself is in package agentlog. Which members may acknowledge at all (the ack set) is decided in raftfsm.
//
// A node's agent and mysqld count as one acker: MySQL sees one server_id for both, and MariaDB never waits for a second
// acknowledgement. The node's position includes the transactions of both.
//
// The agent stops receiving and acknowledging when its mysqld exits, and when the node leaves the ack set. If an agent
// that should have stopped acknowledging is still connected to the primary, the node's replication account is locked on
// the primary.
//
// If the agent's log is damaged, the node cannot be sealed until it has received the lost transactions again. If writes
// to the log hang, the node can still be sealed, and its position includes every transaction that it has acknowledged.
package acks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"ha/agent/acks/agentlog"
	"ha/agent/node/mysqld"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

const (
	// catchUpWait is how long SealReplica waits for mysqld to receive what its agent has already received.
	catchUpWait = 10 * time.Millisecond
	catchUpPoll = time.Millisecond
)

// Config configures a Server.
type Config struct {
	Mysqld *mysqld.Server
	Log    agentlog.Config // New sets its OnLost, LocalUUID, Held, AwaitReceived and Pace
	// Wanted reports whether the acks_by setting calls for the agent, instead of mysqld, to acknowledge commits.
	Wanted func() bool
	// KeepsCrashing, if set, reports whether the agent is likely to die soon.
	KeepsCrashing func() bool
	// Dismissed reports whether the recorded ack set excludes this node.
	Dismissed func() bool
	// Throttle returns how far this replica may fall behind before the agent delays its acknowledgements.
	Throttle func() raftfsm.Throttle
	// PrimaryChanges reports whether a failover or a switchover has closed the epoch.
	PrimaryChanges func() bool
	// Account returns this node's replication account.
	Account func() (user, password string)
}

// Server wraps a replica's mysqld so that the agent can send the semi-sync acknowledgements for it.
type Server struct {
	md  *mysqld.Server // the unwrapped server
	cfg Config
	own *agentlog.Log
	log *slog.Logger

	lock orderLock // held while acknowledging is switched between the agent and mysqld

	owner, source, lost, unsynced *stateFile // see statefile.LogOwner, statefile.LogSource, lostSuffix and statefile.Unsynced.Name

	executed  atomic.Pointer[gtid.Set] // mysqld's gtid_executed at the last poll
	refillTo  atomic.Pointer[gtid.Set] // what the source had executed after the log was lost; nil if it was not asked
	acking    atomic.Bool              // the agent is supposed to acknowledge
	promoted  atomic.Bool              // mysqld has become the primary, and the log is yet to be emptied
	seen      atomic.Pointer[polledStatus]
	polled    chan struct{} // wakes Run after each status poll, several times a second
	throttle  throttle
	failures  failures
	logServer logServer
	probe     probe

	// The following fields are used only by Run, so they need no lock.
	used       time.Time // when the log was last used or cleaned up
	consistent time.Time // when the agent was last seen either in the ack set or not acknowledging
}

// polledStatus is the result of a status poll of mysqld.
type polledStatus struct {
	mysqlctl.Status
	at time.Time
}

// New opens the agent's copy of the binary log and returns a Server that wraps c.Mysqld.
func New(c Config) (*Server, error) {
	s := &Server{md: c.Mysqld, cfg: c, log: c.Log.Log, polled: make(chan struct{}, 1)}
	s.executed.Store(&gtid.Set{})
	err := s.readStateFiles(c.Log.Dir)
	if err != nil {
		return nil, err
	}
	c.Log.OnLost = s.markLost
	c.Log.LocalUUID = s.owner.text
	c.Log.Held = func() gtid.Set { return *s.executed.Load() }
	c.Log.AwaitReceived = s.awaitReceived
	c.Log.Pace = s.pace
	s.own, err = agentlog.Open(c.Log)
	if err != nil {
		return nil, err
	}
	s.acking.Store(s.source.text() != "") // a restarted agent resumes acknowledging only if mysqld still has that source
	return s, s.checkOwner()
}

func (s *Server) wake() {
	wait.Signal(s.polled)
}

// agentOnly returns the transactions that the agent has and mysqld lacks.
func (s *Server) agentOnly(pos mysqlctl.Position) gtid.Set {
	if s.owner.text() != pos.ServerUUID {
		return gtid.Set{}
	}
	has, _ := s.own.Position()
	return has.Ahead(pos.All())
}

// Position returns mysqld's position. The received set includes the transactions that only the agent has.
func (s *Server) Position(ctx context.Context) (mysqlctl.Position, error) {
	pos, err := s.md.Replica.Position(ctx)
	if err == nil {
		pos.Received = pos.Received.Union(s.agentOnly(pos))
	}
	return pos, err
}

// Status returns mysqld's status, adjusted to include what the agent has received and whether the agent acknowledges.
func (s *Server) Status(ctx context.Context) (mysqlctl.Status, error) {
	changes, probing := s.lock.stepRunning(), s.probe.channel.Load()
	st, err := s.md.Monitor.Status(ctx)
	if err != nil {
		return st, err
	}
	s.seen.Store(&polledStatus{st, time.Now()})
	s.wake()
	st.Problems = slices.Clone(st.Problems) // mysqlctl reuses the slice
	st.Received = st.Received.Union(s.agentOnly(mysqlctl.Position{ServerUUID: st.ServerUUID, Executed: st.Executed, Received: st.Received}))
	if st.ServerUUID == s.owner.text() {
		executed := st.Executed
		s.executed.Store(&executed)
	}
	s.reportLost(&st)
	s.reportObstacle(&st)
	if !s.acking.Load() {
		return st, nil
	}
	limit := s.cfg.Throttle()
	if st.ReplicaAckWanted { // if mysqld acknowledges too, delaying the agent would not slow the commits
		limit.Lag = 0
	}
	runs := st.Replica != nil && st.Replica.SQLState == "Yes"
	s.throttle.observe(time.Now(), st.Executed.Count(), st.Executed.Union(st.Received).Beyond(st.Executed).Count(), runs, limit)
	_, connected := s.own.Receives()
	st.OnlyAgentAcks = !st.ReplicaAckWanted
	if before := cmp.Or(probing, s.probe.channel.Load()); before != nil && connected {
		st.Replica = before
	}
	st.ReplicaAckWanted = true
	st.ReplicaAck = st.ReplicaAck || connected
	if connected && st.Replica != nil {
		if limit.Slows {
			s.throttle.report(&st)
		}
		st.Replica = s.withAgentStatus(*st.Replica)
		if changes || s.lock.stepRunning() { // the agent keeps receiving while mysqld reconnects
			st.Replica.IOState = "Yes"
		}
	}
	st.Problems = slices.DeleteFunc(st.Problems, func(p mysqlctl.Problem) bool { return p.Code == coded.CodeSyncRelay })
	return st, nil
}

// withAgentStatus returns r with the heartbeat age and the incoming transaction that the agent's own receiver sees.
func (s *Server) withAgentStatus(r mysqlctl.ReplicaStatus) *mysqlctl.ReplicaStatus {
	silence, long := s.own.Activity()
	if r.HeartbeatAge < 0 || silence < r.HeartbeatAge {
		r.HeartbeatAge = silence
	}
	if long != "" {
		r.QueueingGTID = long
	}
	return &r
}

// Follow makes mysqld replicate from src. If ack is set, the node also acknowledges src's commits: through the agent
// if the policy calls for that and the agent can, or else through mysqld. If mysqld already acknowledges, it continues.
func (s *Server) Follow(ctx context.Context, src mysqlctl.Source, ack bool) error {
	defer s.lock.acquire()()
	defer s.wake()
	s.logServer.end()
	s.promoted.Store(false)
	if !ack {
		s.leave()
		s.probeNewChannel(ctx)
		return s.md.Replica.Follow(ctx, src, false)
	}
	// Keep an existing connection: a source takes up to a second to notice a new one.
	from, connected := s.own.Receives()
	attached := s.acking.Load() && connected && *from == source(src)
	if s.obstacle() != nil || s.mysqldAcksTo(src) {
		if !attached {
			s.leave()
		}
		return s.follow(ctx, src)
	}
	err := s.markUnsynced(ctx)
	if err == nil && !attached {
		err = s.prepareLog(ctx)
	}
	if err != nil {
		return s.fallBack(ctx, src, fmt.Errorf("the agent cannot write its log: %w", err))
	}
	s.enter(src)
	var both errgroup.Group
	var received error
	both.Go(func() error {
		if !attached {
			received = s.own.Follow(ctx, source(src), true)
		}
		return nil
	})
	both.Go(func() error {
		s.probeNewChannel(ctx)
		return s.md.Replica.Follow(ctx, src, false)
	})
	err = both.Wait()
	switch {
	case received == nil:
		s.failures.reset()
	case err == nil || errors.Is(received, agentlog.ErrGap):
		return s.fallBack(ctx, src, fmt.Errorf("the agent cannot receive from the source: %w", received))
	}
	return errors.Join(err, received)
}

// mysqldAcksTo reports whether mysqld itself acknowledged to src at the last poll.
func (s *Server) mysqldAcksTo(src mysqlctl.Source) bool {
	st := s.seen.Load()
	return st != nil && st.ReplicaAck && st.Replica != nil && st.Replica.SourceHost == src.Host && st.Replica.SourcePort == src.Port
}

// fallBack makes mysqld send the acknowledgements, because the agent cannot.
func (s *Server) fallBack(ctx context.Context, src mysqlctl.Source, why error) error {
	if ctx.Err() != nil {
		return why
	}
	s.log.Warn("the agent cannot acknowledge commits, so mysqld acknowledges them", "why", why)
	s.failures.add(why)
	s.leave()
	return s.follow(ctx, src)
}

func source(src mysqlctl.Source) raftfsm.Source {
	return raftfsm.Source{Host: src.Host, Port: src.Port, User: src.User, Password: src.Password}
}

// prepareLog empties the agent's copy of the binary log if it belongs to another server_uuid or is behind mysqld.
func (s *Server) prepareLog(ctx context.Context) error {
	if err := s.own.Seal(); err != nil { // the log's position is exact only while its receiver is stopped
		return err
	}
	pos, err := s.md.Replica.Position(ctx)
	if err != nil {
		return err
	}
	s.executed.Store(&pos.Executed)
	has, _ := s.own.Position()
	mine := s.owner.text() == pos.ServerUUID
	// If the agent's log is behind mysqld, restart it at mysqld's position: the source may have purged the difference.
	if !mine || pos.Executed.Contains(has) && !has.Contains(pos.Executed) {
		if err := s.own.Reset(pos.Executed); err != nil {
			return err
		}
	}
	return s.owner.set(pos.ServerUUID)
}

// enter records, in memory and in statefile.LogSource, that the agent now acknowledges the commits of src.
func (s *Server) enter(src mysqlctl.Source) {
	s.acking.Store(true)
	if err := s.source.set(address(src.Host, src.Port)); err != nil {
		s.log.Debug("cannot save the address of the source to which the agent acknowledges", "err", err)
	}
}

// leave makes the agent stop receiving and acknowledging commits.
func (s *Server) leave() {
	s.stop()
	s.acking.Store(false)
}

// stop stops the agent's receiver and clears statefile.LogSource, so that a restarted agent does not resume.
func (s *Server) stop() {
	s.own.Stop()
	s.throttle.release()
	if err := s.source.clear(); err != nil {
		s.log.Debug("cannot remove the file that holds the address of the replication source", "err", err)
	}
}

// SetReplicaAck stops the agent's acknowledgements and turns mysqld's on or off.
func (s *Server) SetReplicaAck(ctx context.Context, ack bool) error {
	defer s.lock.acquire()()
	s.leave()
	return s.md.Replica.SetReplicaAck(ctx, ack)
}

// SealReplica stops both mysqld and the agent from acknowledging.
func (s *Server) SealReplica(ctx context.Context) (mysqlctl.Position, error) {
	defer s.lock.acquire()()
	if err := s.own.Verified(ctx); err != nil {
		return mysqlctl.Position{}, err
	}
	from, _ := s.own.Receives()
	if !s.lost.present() { // otherwise the agent goes on refilling its log
		s.stop()
	}
	if s.lost.present() { // stop checks the files once more
		return mysqlctl.Position{}, errLost
	}
	if from != nil {
		s.awaitCatchUp(ctx)
	}
	return s.sealMysqld(ctx)
}

// SealDamaged is like SealReplica, but gives up the transactions that a damaged log has lost. The mark stays, so that
// no later seal passes for a complete one.
func (s *Server) SealDamaged(ctx context.Context) (mysqlctl.Position, error) {
	defer s.lock.acquire()()
	s.stop()
	return s.sealMysqld(ctx)
}

func (s *Server) sealMysqld(ctx context.Context) (mysqlctl.Position, error) {
	defer s.logServer.end()
	pos, err := s.md.Replica.SealReplica(ctx)
	if err == nil {
		pos.Received = pos.Received.Union(s.agentOnly(pos))
	}
	return pos, err
}

// awaitCatchUp waits up to catchUpWait until mysqld has received every transaction that the agent has received.
func (s *Server) awaitCatchUp(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, catchUpWait)
	defer cancel()
	for {
		pos, err := s.md.Replica.Position(ctx)
		if err != nil || s.agentOnly(pos).IsEmpty() || wait.For(ctx, catchUpPoll) != nil {
			return
		}
	}
}

// ResetReplica removes the replication channel of a new primary, and has Run empty the agent's log.
func (s *Server) ResetReplica(ctx context.Context) error {
	s.promoted.Store(true)
	return s.md.Replica.ResetReplica(ctx)
}

// DiscardReceived discards the unapplied transactions in both the relay logs and the agent's log.
func (s *Server) DiscardReceived(ctx context.Context) error {
	return s.discard(ctx, s.md.Replica.DiscardReceived)
}

// RemoveCopiedChannel removes the channel that came with a copy, and the transactions in the agent's log that the copy lacks.
func (s *Server) RemoveCopiedChannel(ctx context.Context) error {
	return s.discard(ctx, s.md.Replica.RemoveCopiedChannel)
}

func (s *Server) discard(ctx context.Context, removeChannel func(context.Context) error) error {
	defer s.lock.acquire()()
	s.leave()
	if err := removeChannel(ctx); err != nil {
		return err
	}
	return s.dropLog(ctx)
}

// dropLog empties the agent's log if it holds transactions that mysqld lacks.
func (s *Server) dropLog(ctx context.Context) error {
	pos, err := s.md.Replica.Position(ctx)
	if err != nil || s.agentOnly(pos).IsEmpty() {
		return err
	}
	return s.own.Reset(pos.Executed)
}

// OfflineReceived returns the transactions that a stopped mysqld or its agent has received.
func (s *Server) OfflineReceived() (gtid.Set, error) {
	set, err := s.md.Files.OfflineReceived()
	if err != nil {
		return set, err
	}
	uuid, err := s.md.Files.ServerUUIDOnDisk()
	return set.Union(s.agentOnly(mysqlctl.Position{ServerUUID: uuid, Received: set})), err
}

// Start starts mysqld. Neither mysqld nor the agent acknowledges commits until the coordinator orders it again.
func (s *Server) Start(ctx context.Context) error {
	defer s.lock.acquire()()
	s.leave()
	if err := s.md.Start(ctx); err != nil {
		return err
	}
	s.probe.restart()
	if err := s.dropUnsynced(ctx); err != nil {
		s.log.Warn("cannot remove possibly damaged relay logs", "err", err)
	}
	return nil
}
