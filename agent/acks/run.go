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
	// idleAfter is how long a log is unused before it is emptied or repaired.
	idleAfter = 5 * time.Second
	// dismissedAfter is how long the replicated state must show the node outside the ack set before the agent
	// stops acknowledging. The order to acknowledge may arrive before the Raft entry that adds the node.
	dismissedAfter = time.Second
	// stepTimeout limits one step of switching acknowledgements between the agent and mysqld.
	// shutdownTimeout limits all such steps together when the agent stops.
	stepTimeout     = 10 * time.Second
	shutdownTimeout = 8 * time.Second
	// stepGrace is how long a running step may continue at shutdown.
	stepGrace = 3 * time.Second
	// statusTimeout is the timeout for reading mysqld's status within a step.
	statusTimeout = 2 * time.Second
)

// step is an action that the agent takes without an order. It runs under the lock with a fresh status.
type step func(ctx context.Context, st *mysqlctl.Status)

// Run maintains the log and switches acknowledging between agent and mysqld: after a policy change,
// an agent start or an agent failure. When ctx is done, mysqld takes over so that the agent can restart.
func (s *Server) Run(ctx context.Context) error {
	serving, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	served := make(chan error, 1)
	go func() { served <- s.own.Run(serving) }()
	// A step that is cut short may leave mysqld's receiver stopped, so it gets time to finish.
	steps, cut := context.WithCancel(serving)
	defer cut()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(stepGrace, cut) })()
	s.used, s.consistent = time.Now(), time.Now()
	for ctx.Err() == nil {
		var exited <-chan struct{}
		var again <-chan time.Time // a hung mysqld produces no status polls
		if from, _ := s.own.Receives(); from != nil {
			exited, again = s.Exited(), time.After(dismissedAfter)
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

// stopAfterMysqldExit stops the receiver when mysqld has exited. The node's reports then show no
// replication, so the cluster assumes that the node does not acknowledge.
func (s *Server) stopAfterMysqldExit() {
	defer s.lock.acquire()()
	select {
	case <-s.Exited():
		s.leave()
	default: // mysqld was restarted meanwhile
	}
}

// handBackAtShutdown has mysqld take over acknowledging before the agent stops.
func (s *Server) handBackAtShutdown(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, shutdownTimeout)
	defer cancel()
	for again := true; again && ctx.Err() == nil && s.acking.Load() && s.Alive(); {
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
	if seen == nil || time.Since(seen.at) > maxStatusAge || !s.Alive() {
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

// run calls f unless an order holds the lock. An order that arrives meanwhile cancels f.
func (s *Server) run(ctx context.Context, f step) {
	s.lock.tryStep(ctx, func(ctx context.Context) {
		limited, cancel := context.WithTimeout(ctx, statusTimeout)
		st, err := s.Mysqld.Status(limited)
		cancel()
		if err == nil {
			f(ctx, &st)
		}
	})
}

// next returns the step that is due, or nil.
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
	case agent && why != nil:
		return func(ctx context.Context, st *mysqlctl.Status) { s.handBack(ctx, st, why) }
	case agent && from != nil && st.ReplicaAckWanted && s.own.CaughtUp():
		return s.takeOver
	case agent && from != nil && !st.ReplicaAckWanted && receives && s.lagsBehind(st):
		return s.askMysqld
	case from != nil && s.acking.Load():
		return nil
	case why == nil && receives && (agent || st.ReplicaAck) && !s.cfg.Dismissed():
		return s.join
	case from != nil && !s.lost.present():
		return func(context.Context, *mysqlctl.Status) { s.own.Stop() }
	case from == nil && s.lost.present() && receives && s.own.Unfit() == nil && s.failures.waiting() == nil:
		return s.receiveAgain
	case from == nil && time.Since(s.used) > idleAfter && (s.obsolete(st) || s.own.Unfit() != nil):
		return s.cleanUp
	}
	return nil
}

// obsolete reports whether the log is non-empty and mysqld needs none of it.
func (s *Server) obsolete(st *mysqlctl.Status) bool {
	has, _ := s.own.Position()
	return !has.IsEmpty() && !s.stillNeeded(st)
}

func (s *Server) stillNeeded(st *mysqlctl.Status) bool {
	has, _ := s.own.Position()
	return s.owner.text() == st.ServerUUID && !st.Executed.Contains(has)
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
		s.log.Debug("the agent's log cannot be written yet", "err", err)
	}
}
