// This file switches acknowledging between the agent and mysqld, with an overlap.

package acks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"time"

	"ha/agent/acks/agentlog"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
)

// The job of acknowledging commits passes between the agent and mysqld in two steps. First both acknowledge, and
// the source counts them as one replica. Then, once the one taking over has caught up, the other one stops. This way
// the node never leaves the ack set, and no commit waits for a backlog.
const (
	// maxCatchUpLag is how far the side that takes over acknowledging (the agent or mysqld) may lag behind
	// the other side. It is longer than an idle source's heartbeat interval.
	maxCatchUpLag = 600 * time.Millisecond
	handoverPoll  = 10 * time.Millisecond
	// yieldPause delays the agent's acknowledgements while mysqld catches up. mysqld syncs every
	// event, so it would never catch up if the primary kept committing at full speed.
	yieldPause = 300 * time.Millisecond
	// connectTimeout is how long the agent tries to connect to a source that mysqld can reach before mysqld takes over.
	connectTimeout = 400 * time.Millisecond
	// retryFirst and retryMax are the first and the longest wait before the agent tries again to acknowledge commits.
	retryFirst = 5 * time.Second
	retryMax   = time.Minute
)

var errNotWanted = errors.New("acks_by or the encryption of the binary log calls for mysqld to send the acknowledgements")

// wanted reports whether the agent should acknowledge. Its log is not encrypted, so it never does for a server whose logs are.
func (s *Server) wanted() bool {
	st := s.seen.Load()
	return s.cfg.Wanted() && (st == nil || !st.EncryptsLogs)
}

// obstacle returns the reason why the agent must not acknowledge now, or nil.
func (s *Server) obstacle() error {
	if !s.wanted() {
		return errNotWanted
	}
	if s.cfg.KeepsCrashing != nil && s.cfg.KeepsCrashing() {
		return errors.New("the agent has crashed repeatedly")
	}
	if err := s.probe.waiting(); err != nil {
		return err
	}
	if err := s.own.Unfit(); err != nil {
		return fmt.Errorf("the agent cannot write its log: %w", err)
	}
	return s.failures.waiting()
}

// hearsSource reports whether mysqld is connected to its source, and has recently received something.
func hearsSource(r *mysqlctl.ReplicaStatus) bool {
	return r.IOState == "Yes" && r.HeartbeatAge >= 0 && r.HeartbeatAge < connectTimeout
}

// connectionFailure returns an error if the agent and mysqld cannot both be connected to the source.
func (s *Server) connectionFailure(st *mysqlctl.Status) error {
	from, connected := s.own.Receives()
	lasted, failure := s.own.Connection()
	switch r := st.Replica; {
	case from == nil:
	case s.own.SourceEncrypts():
		return agentlog.ErrEncrypted
	case hitConnectionLimit(r):
		return fmt.Errorf("the source's connection limit is too low for both this agent and its mysqld to connect: %s", r.IOError.Text)
	case !connected && lasted > connectTimeout && failure != "" && hearsSource(r):
		return fmt.Errorf("the agent cannot receive from the source: %s", failure)
	}
	return nil
}

func hitConnectionLimit(r *mysqlctl.ReplicaStatus) bool {
	return r.IOState != "Yes" && r.IOError.Class().NoFreeConnection()
}

// acksFor reports whether the agent is under orders to acknowledge the commits of mysqld's current source. Such
// an order survives an agent restart, and ends when the node is sealed or leaves the ack set.
func (s *Server) acksFor(st *mysqlctl.Status) bool {
	r := st.Replica
	return s.acking.Load() && st.SuperReadOnly && r != nil && r.IOState != "No" && s.source.text() == address(r.SourceHost, r.SourcePort)
}

func address(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

func (s *Server) sourceOf(r *mysqlctl.ReplicaStatus) mysqlctl.Source {
	src := mysqlctl.Source{Host: r.SourceHost, Port: r.SourcePort}
	src.User, src.Password = s.cfg.Account()
	return src
}

// join connects the agent to mysqld's source and starts acknowledging, without changing mysqld's settings.
func (s *Server) join(ctx context.Context, st *mysqlctl.Status) {
	src := s.sourceOf(st.Replica)
	err := s.prepareLog(ctx)
	if err == nil {
		s.enter(src)
		err = s.own.Follow(ctx, source(src), true)
	}
	if err != nil && !s.lock.ordered() { // if an order interrupted this step, the error does not count as a failure
		s.failures.add(fmt.Errorf("the agent cannot receive from the source: %w", err))
		s.wake()
	}
}

// takeOver turns off mysqld's semi-sync acknowledgements once the agent, which also sends them, has caught up.
func (s *Server) takeOver(ctx context.Context, st *mysqlctl.Status) {
	overlap(ctx, func() time.Duration { silence, _ := s.own.Activity(); return silence })
	pos, err := s.md.Replica.Position(ctx)
	if err != nil || !s.catchesUp(ctx, func() bool { has, _ := s.own.Position(); return has.Contains(pos.Received.Only(st.Replica.SourceUUID)) }) {
		return
	}
	if err := s.markUnsynced(ctx); err != nil {
		s.failures.add(err)
		return
	}
	if err := s.md.Replica.SetReplicaAck(ctx, false); err != nil {
		s.log.Debug("cannot turn off mysqld's acknowledgements", "err", err)
		return
	}
	s.failures.reset()
	s.log.Info("the agent acknowledges commits instead of mysqld")
}

// lagsBehind reports whether the agent, connected for longer than maxCatchUpLag, still has received less than mysqld.
func (s *Server) lagsBehind(st *mysqlctl.Status) bool {
	_, connected := s.own.Receives()
	lasted, _ := s.own.Connection()
	has, _ := s.own.Position()
	return connected && lasted > maxCatchUpLag && !s.own.CaughtUp() && !has.Contains(st.Received)
}

// askMysqld makes mysqld acknowledge in addition to the agent.
func (s *Server) askMysqld(ctx context.Context, _ *mysqlctl.Status) { _ = s.mysqldAcks(ctx) }

func (s *Server) mysqldAcks(ctx context.Context) error {
	err := s.md.Replica.SetReplicaAck(ctx, true)
	if err != nil && !errors.Is(err, mysqlctl.ErrNotConnected) { // the receiver retries by itself
		s.log.Warn("cannot hand acknowledgements back to mysqld yet", "err", err)
		return err
	}
	s.relaySynced()
	return nil
}

// handBack turns mysqld's acknowledgements on, and disconnects the agent from the source once mysqld has caught up.
// It reports whether mysqld is still catching up.
func (s *Server) handBack(ctx context.Context, st *mysqlctl.Status, why error) (catchingUp bool) {
	r := st.Replica
	_, connected := s.own.Receives()
	helps := connected && !hitConnectionLimit(r)
	if !helps {
		s.own.Stop()
	}
	if !st.ReplicaAckWanted || r.IOState == "Yes" && !st.ReplicaAck {
		if s.mysqldAcks(ctx) != nil {
			return false
		}
	}
	if helps && s.own.Stalled() {
		// Keep the stalled agent connected: its disk may only be slow, and it may hold most of a large transaction.
		if s.failures.waiting() == nil {
			s.failures.add(why)
		}
		return false
	}
	if helps {
		if !overlap(ctx, func() time.Duration { return s.mysqldSilence(ctx) }) {
			return true
		}
		s.throttle.yield(time.Now())
		has, _ := s.own.Position()
		if !s.catchesUp(ctx, func() bool {
			pos, err := s.md.Replica.Position(ctx)
			return err == nil && pos.All().Contains(has.Only(r.SourceUUID))
		}) {
			return true
		}
	}
	s.leave()
	s.log.Info("mysqld now acknowledges commits instead of the agent", "why", why)
	return false
}

// catchesUp waits briefly for reached to return true. It returns false while a large transaction is arriving,
// because the agent and mysqld may have received very different amounts of that transaction.
func (s *Server) catchesUp(ctx context.Context, reached func() bool) bool {
	return waitBriefly(ctx, func() bool {
		_, long := s.own.Activity()
		return long == "" && reached()
	})
}

// overlap waits until the source sends data to the side (agent or mysqld) that takes over acknowledging.
// silence returns the time since that side last received data. A source can take a second to notice a new
// semi-sync connection, so commits would wait that long if the other side disconnected first.
func overlap(ctx context.Context, silence func() time.Duration) bool {
	silence() // discard the first reading, which can count older traffic as new
	began := time.Now()
	return waitBriefly(ctx, func() bool { since := time.Since(began); return silence() < since })
}

func waitBriefly(ctx context.Context, reached func() bool) bool {
	for end := time.Now().Add(maxCatchUpLag); time.Now().Before(end) && wait.For(ctx, handoverPoll) == nil; {
		if reached() {
			return true
		}
	}
	return false
}

func (s *Server) mysqldSilence(ctx context.Context) time.Duration {
	st, err := s.md.Monitor.Status(ctx)
	if err != nil || st.Replica == nil || st.Replica.IOState != "Yes" || st.Replica.HeartbeatAge < 0 {
		return time.Hour
	}
	return st.Replica.HeartbeatAge
}

// reportObstacle adds a problem to st if the policy calls for the agent to acknowledge commits, but it cannot.
func (s *Server) reportObstacle(st *mysqlctl.Status) {
	if !st.ReplicaAckWanted || st.Replica == nil || !s.wanted() {
		return
	}
	why := s.obstacle()
	if why == nil {
		why = cmp.Or(s.probe.last(), s.failures.last())
	}
	if why != nil {
		st.Problems = append(st.Problems, mysqlctl.Problem{Code: coded.CodeAgentAcks, Text: "mysqld acknowledges instead of the agent: " + why.Error()})
	}
}

// failures records why the agent could not acknowledge, and increases the delay before each new attempt.
type failures struct {
	mu    sync.Mutex
	err   error
	pause time.Duration
	until time.Time
}

func (f *failures) add(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.err = err
	f.pause = min(max(2*f.pause, retryFirst), retryMax)
	f.until = time.Now().Add(f.pause)
}

func (f *failures) reset() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.err = nil
	f.pause = 0
	f.until = time.Time{}
}

func (f *failures) last() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.err
}

// waiting returns the last error while the delay before the next attempt is still running, and nil afterwards.
func (f *failures) waiting() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Now().Before(f.until) {
		return f.err
	}
	return nil
}
