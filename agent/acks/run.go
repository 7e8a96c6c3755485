// This file decides when the agent starts and stops acknowledging.

package acks

import (
	"context"
	"errors"
	"time"

	"ha/mysqlctl"
)

const (
	// maxStatusAge is the age at which a polled status is too old to act on.
	maxStatusAge = time.Second
	// idleAfter is how long the agent's copy of the binary log must be unused before it is emptied or repaired.
	idleAfter = 5 * time.Second
	// dismissedAfter is how long the replicated state must show the node outside the ack set before the agent
	// stops acknowledging. The order to acknowledge may arrive before the Raft entry that adds the node.
	dismissedAfter = time.Second
	// stepTimeout limits one step of switching acknowledgements between the agent and mysqld.
	// shutdownTimeout limits all such steps together when the agent stops.
	stepTimeout     = 10 * time.Second
	shutdownTimeout = 8 * time.Second
	// stepGrace is how long a switch between the agent and mysqld may continue after the agent was told to stop.
	stepGrace = 3 * time.Second
	// statusTimeout is the timeout for reading mysqld's status before a [step] runs.
	statusTimeout = 2 * time.Second
)

// step is an action that the agent takes on its own, not on an order. It gets mysqld's current status.
type step func(ctx context.Context, st *mysqlctl.Status)

// Run maintains the agent's copy of the binary log, and switches between the agent and mysqld as the sender of
// acknowledgements when the policy changes or the agent starts or fails. When ctx ends, it switches to mysqld.
func (s *Server) Run(ctx context.Context) error {
	serving, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	served := make(chan error, 1)
	go func() { served <- s.own.Run(serving) }()
	// An interrupted switch may leave mysqld's receiver thread stopped, so allow it stepGrace to finish at shutdown.
	steps, cut := context.WithCancel(serving)
	defer cut()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(stepGrace, cut) })()
	s.used = time.Now()
	s.consistent = time.Now()
	for ctx.Err() == nil {
		var exited <-chan struct{}
		var again <-chan time.Time // a hung mysqld produces no status polls
		if from, _ := s.own.Receives(); from != nil {
			exited, again = s.md.Process.Exited(), time.After(dismissedAfter)
		}
		select {
		case <-s.polled:
			s.runNextStep(steps)
		case <-again:
			s.runNextStep(steps)
		case <-exited:
			s.stopAfterMysqldExit()
		case <-ctx.Done():
		case err := <-served:
			return err
		}
	}
	s.handBackAtShutdown(serving)
	s.logServer.end()
	end()
	return errors.Join(ctx.Err(), <-served)
}

// stopAfterMysqldExit makes the agent stop acknowledging when mysqld has exited, because the node's reports then
// show no replication, and the coordinator assumes that such a node sends no acknowledgements.
func (s *Server) stopAfterMysqldExit() {
	defer s.lock.acquire()()
	select {
	case <-s.md.Process.Exited():
		s.leave()
	default: // mysqld was restarted meanwhile
	}
}

// handBackAtShutdown has mysqld take over acknowledging before the agent stops.
func (s *Server) handBackAtShutdown(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, shutdownTimeout)
	defer cancel()
	for again := true; again && ctx.Err() == nil && s.acking.Load() && s.md.Process.Alive(); {
		again = false
		s.run(ctx, func(ctx context.Context, st *mysqlctl.Status) {
			again = s.acksFor(st) && s.handBack(ctx, st, errors.New("the agent is stopping"))
		})
	}
}

// runNextStep takes the next action, if any is due, to maintain the agent's log or to switch who acknowledges.
func (s *Server) runNextStep(ctx context.Context) {
	if from, _ := s.own.Receives(); from != nil {
		s.used = time.Now()
	}
	if !s.acking.Load() || !s.cfg.Dismissed() {
		s.consistent = time.Now()
	} else if time.Since(s.consistent) > dismissedAfter {
		s.lock.tryStep(ctx, func(context.Context) {
			s.log.Warn("the agent stops acknowledging because the node is not in the ack set")
			s.leave()
		})
		return
	}
	seen := s.seen.Load()
	if seen == nil || time.Since(seen.at) > maxStatusAge || !s.md.Process.Alive() {
		return
	}
	if s.lost.present() && s.recovered(&seen.Status) {
		_ = s.lost.clear() // if the file cannot be removed, the agent repeats this check after its restart
	}
	if s.next(&seen.Status) != nil {
		s.run(ctx, func(ctx context.Context, st *mysqlctl.Status) {
			if step := s.next(st); step != nil { // an order may have arrived since the poll
				step(ctx, st)
			}
		})
	}
}

// run reads mysqld's status and passes it to f. A coordinator's order has priority: it skips or cancels f.
func (s *Server) run(ctx context.Context, f step) {
	s.lock.tryStep(ctx, func(ctx context.Context) {
		limited, cancel := context.WithTimeout(ctx, statusTimeout)
		st, err := s.md.Monitor.Status(limited)
		cancel()
		if err == nil {
			f(ctx, &st)
		}
	})
}

// next chooses what the agent should do now about its log or about who acknowledges. It returns nil for nothing.
func (s *Server) next(st *mysqlctl.Status) step {
	from, _ := s.own.Receives()
	agent := s.acksFor(st)
	receives := st.SuperReadOnly && st.Replica != nil && st.Replica.IOState == "Yes"
	why := s.obstacle()
	if agent && why == nil {
		if why = s.connectionFailure(st); why != nil {
			s.failures.add(why)
		}
	}
	switch {
	case s.leavesGap(st) && s.own.Unfit() == nil:
		return s.abandonLog
	case agent && why != nil:
		return func(ctx context.Context, st *mysqlctl.Status) { s.handBack(ctx, st, why) }
	case agent && from != nil && st.ReplicaAckWanted && s.own.CaughtUp() && s.probe.last() == nil:
		return s.takeOver
	case agent && from != nil && !st.ReplicaAckWanted && receives && s.lagsBehind(st):
		return s.askMysqld
	case from != nil && s.acking.Load():
		return nil
	case why == nil && receives && (agent || st.ReplicaAck) && !s.cfg.Dismissed():
		return s.join
	case from != nil && !s.lost.present():
		return func(context.Context, *mysqlctl.Status) { s.own.Stop() }
	case from == nil && s.lost.present() && receives && s.mayRefill(st):
		return s.receiveAgain
	case from == nil && s.promoted.Load():
		return s.emptyAfterPromotion
	case from == nil && time.Since(s.used) > idleAfter && (s.obsolete(st) || s.own.Unfit() != nil):
		return s.cleanUp
	case from == nil && s.lost.present() && receives && s.refillTo.Load() == nil:
		return s.askSource
	}
	return nil
}

// obsolete reports whether the agent's log holds transactions, none of which mysqld still needs.
func (s *Server) obsolete(st *mysqlctl.Status) bool {
	has, _ := s.own.Position()
	return !has.IsEmpty() && !s.stillNeeded(st)
}

func (s *Server) stillNeeded(st *mysqlctl.Status) bool {
	has, _ := s.own.Position()
	return s.owner.text() == st.ServerUUID && !has.Ahead(st.Executed).IsEmpty()
}

// cleanUp empties the agent's log if mysqld needs none of it, so that later damage to the files is harmless.
// It also tries to make the log writable again after a write error.
func (s *Server) cleanUp(_ context.Context, st *mysqlctl.Status) {
	s.used = time.Now()
	var err error
	if !s.stillNeeded(st) {
		err = s.own.Reset(st.Executed)
	}
	if err = errors.Join(err, s.own.Repair()); err != nil {
		s.log.Debug("cannot empty or repair the agent's copy of the binary log; will retry", "err", err)
	}
}

// emptyAfterPromotion empties the log of a new primary, which has applied all of it. After a reset of its GTIDs, those
// transactions would look unapplied, and the next change of primary would apply them again.
func (s *Server) emptyAfterPromotion(_ context.Context, st *mysqlctl.Status) {
	s.promoted.Store(false)
	if has, _ := s.own.Position(); has.IsEmpty() {
		return
	}
	if err := s.own.Reset(st.Executed); err != nil {
		s.log.Warn("cannot empty the agent's copy of the binary log after the promotion", "err", err)
	}
}
