// This file detects a shutdown that someone else has requested, and kills a stopping primary before it confirms
// unacknowledged commits.

package supervisor

import (
	"context"
	"fmt"
	"sync"
	"time"

	"ha/agent/node/lease"
	"ha/internal/coded"
	"ha/raftfsm"
)

const (
	// StopReportedFor is how long the node reports a problem after something other than the agent shut mysqld down.
	StopReportedFor = time.Minute
	// shutdownPoisonTimeout limits the attempt to keep a stopping primary from returning OK for waiting commits.
	// Without a connected semi-sync replica, mysqld returns OK 2 ms after the shutdown request.
	shutdownPoisonTimeout = 20 * time.Millisecond
	// shutdownReplyDelay delays the kill of a stopping primary, so that the client that sent SHUTDOWN gets its reply.
	shutdownReplyDelay = 2 * time.Millisecond
)

// stopped describes the last shutdown request that mysqld received.
type stopped struct {
	mu         sync.Mutex
	by         string
	at         time.Duration
	inProgress bool   // the shutdown is in progress
	asReplica  bool   // mysqld was stopped as a replica, and has not reconnected since
	epoch      uint64 // the last epoch in which the primary's mysqld exited
	unacked    bool   // that shutdown completed unacknowledged commits
}

func (s *stopped) update(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

// ShuttingDown reports whether mysqld was told to stop, by anyone, and has not exited yet.
func (s *Supervisor) ShuttingDown() bool {
	s.mu.Lock()
	stopping := s.stopping
	s.mu.Unlock()
	s.stopped.mu.Lock()
	defer s.stopped.mu.Unlock()
	return stopping || s.stopped.inProgress
}

// Problems returns the problems that result from stopping mysqld. receiving reports whether mysqld is
// connected to its source.
func (s *Supervisor) Problems(receiving func() bool) (out []raftfsm.Problem) {
	kept, isKept := s.stoppedProblem()
	if isKept {
		out = append(out, kept)
	}
	receives := receiving()
	s.stopped.mu.Lock()
	defer s.stopped.mu.Unlock()
	s.stopped.asReplica = s.stopped.asReplica && (s.stopped.inProgress || !receives)
	if ago := s.clock.Boottime() - s.stopped.at; !isKept && s.stopped.by != "" && ago < StopReportedFor {
		out = append(out, raftfsm.Problem{
			Code: coded.CodeStopped,
			Text: "mysqld was stopped " + ago.Round(time.Second).String() + " ago (" + s.stopped.by + ")",
		})
	}
	stored := s.tokens.Now()
	if stored.Role != lease.RolePrimary {
		if s.stopped.asReplica {
			out = append(out, raftfsm.Problem{
				Code: coded.CodeLeftFirst,
				Text: "mysqld was stopped while replicating, and has not reconnected to its source yet",
			})
		}
		return out
	}
	if s.stopped.epoch != stored.PrimaryEpoch && s.IsDead() { // check once per epoch: a primary's epoch ends when its mysqld dies
		s.stopped.epoch, s.stopped.unacked = stored.PrimaryEpoch, s.md.Process.ReleasedUnacked()
	}
	if s.stopped.epoch == stored.PrimaryEpoch && s.stopped.unacked { // even if mysqld has been restarted
		out = append(out, raftfsm.Problem{Code: coded.CodeLetGo, Text: "during its shutdown, mysqld returned OK for commits that no replica had acknowledged"})
	}
	return out
}

// WatchShutdown kills a mysqld that begins to shut down while mustKill returns true. A primary's clean shutdown
// takes seconds, and returns OK for unacknowledged commits once its replicas disconnect. A kill makes the
// shutdown an ordinary crash instead. awaitStop is called once for each new mysqld process. It returns who asked
// that process to shut down, or "" if it exited without a request.
func (s *Supervisor) WatchShutdown(ctx context.Context, awaitStop func(context.Context) string, mustKill func() bool) error {
	defer s.poisoning.Wait()
	if !s.md.Process.Alive() && s.md.Process.WasStopped() != "" { // perhaps as part of a host shutdown
		s.RecordReplicaStopped()
	}
	for ctx.Err() == nil {
		s.mu.Lock()
		starting, changed := s.starting, s.changed
		s.mu.Unlock()
		if starting || !s.md.Process.Alive() {
			select {
			case <-changed:
			case <-ctx.Done():
			}
			continue
		}
		exited := s.md.Process.Exited()
		if by := awaitStop(ctx); by != "" {
			now := s.clock.Boottime()
			s.stopped.update(func() { s.stopped.by, s.stopped.at, s.stopped.inProgress = by, now, true })
			if mustKill() && !s.cfg.InMaintenance() {
				s.killStopping(ctx, by)
			} else {
				s.RecordReplicaStopped()
				s.log.Warn("mysqld received a shutdown request", "how", by)
				s.cfg.Trigger()
			}
		}
		select {
		case <-exited:
			s.stopped.update(func() { s.stopped.inProgress = false })
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// RecordReplicaStopped records that a replica's mysqld was stopped. The coordinator needs to know, because the
// primary may afterwards complete commits that this replica never received.
func (s *Supervisor) RecordReplicaStopped() {
	if s.tokens.Now().Role == lease.RoleReplica {
		s.stopped.update(func() { s.stopped.asReplica = true })
	}
}

// killStopping kills a primary that has begun to shut down.
func (s *Supervisor) killStopping(ctx context.Context, by string) {
	quick, cancel := context.WithTimeout(ctx, shutdownPoisonTimeout)
	poisoned := make(chan error, 1)
	s.poisoning.Go(func() { poisoned <- s.md.Primary.Poison(quick) })
	select {
	case err := <-poisoned:
		if err == nil {
			time.Sleep(shutdownReplyDelay)
		}
	case <-quick.Done(): // the attempt ends when the server dies
	}
	cancel()
	cause := fmt.Errorf("shutting down the primary (%s) would return OK for commits that no replica has acknowledged", by)
	if s.cfg.SafeShutdown != nil && s.cfg.SafeShutdown() {
		cause = fmt.Errorf("shutting down the primary (%s) would delay the failover and keep commits that no replica has acknowledged", by)
	}
	if err := s.KillFor(ctx, KillShutdown, cause); err != nil {
		s.log.Error("cannot kill mysqld", "err", err)
	}
}
