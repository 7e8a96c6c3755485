package nodetest

import (
	"context"
	"errors"
	"os"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl"
)

// Run starts the process in mysqld's initial state, after crash recovery.
func (s *State) Run() {
	for _, t := range s.binlog[s.fileAt:] {
		if !s.Executed.Contains(t.set) {
			s.execute(t.txn)
		}
	}
	s.fileAt = len(s.binlog)
	if s.UUID == "" {
		s.UUID = s.group.newUUID()
	}
	s.Running = true
	s.Runs = s.Runs + 1
	s.Frozen = false
	s.DumpingCore = false
	s.DiedSilently = false
	s.dead = make(chan struct{})
	s.exit = make(chan struct{})
	s.clients = make(chan struct{})
	s.ReadOnly = true
	s.SemiSync = false
	s.AckCount = 1
	s.Waiting = 0
	s.YesTx = 0
	s.NoTx = 0
	s.fences, s.acked = 0, map[string]int{}
	s.Receiving, s.Ack, s.applying, s.ioErr = false, false, !s.networked(), mysqlctl.ReplicaError{}
	s.stoppedBy = ""
	s.letGo = false
	s.crashing = false
	s.notify()
	if exit := s.exit; s.networked() {
		s.listen()
		s.group.wg.Go(func() { s.replicate(exit) })
	}
}

// Doom kills the server, but its process remains while it frees memory.
func (s *State) Doom() {
	if !isClosed(s.dead) {
		close(s.dead)
	}
}

// Die ends the process as SIGKILL does: no client gets a reply.
func (s *State) Die() {
	if errors.Is(s.Fail["ProbeDisk"], mysqlctl.ErrDiskWait) { // the wait ends with the process
		delete(s.Fail, "ProbeDisk")
	}
	if !s.Running {
		return
	}
	s.Running = false
	s.DumpingCore = false
	s.waiters = nil
	s.dumps = nil
	s.Doom()
	close(s.exit)
	s.disconnect()
	if s.proc != nil {
		s.proc.Kill()
	}
	s.notify()
}

// Crash ends the process without the node's knowledge.
func (s *Server) Crash() { s.Set((*State).Die) }

// Abort crashes the server, which stops committing, but prints a stack trace for a while before it exits.
func (s *Server) Abort(trace time.Duration) {
	s.Set(func(s *State) {
		s.DiedSilently, s.crashing = true, true
		s.afterDelay(trace, (*State).Die)
	})
}

// Crashing reports whether the server is printing the stack trace of Abort.
func (s *Server) Crashing() bool {
	defer s.lock()()
	return s.Running && s.crashing
}

// afterDelay changes the server later, unless its process has ended by then.
func (s *State) afterDelay(d time.Duration, change func(*State)) {
	run := s.Runs
	time.AfterFunc(d, func() {
		s.group.mu.Lock()
		defer s.group.mu.Unlock()
		if s.Running && s.Runs == run {
			change(s)
		}
	})
}

// LosePower is like Crash, but also drops the part of the relay log that is neither synced nor applied.
func (s *Server) LosePower() {
	s.Set(func(s *State) {
		s.Die()
		kept := max(len(s.relay)-s.unsynced, 0)
		s.relay, s.unsynced = s.relay[:kept], 0
		s.Received = s.Received.Intersect(s.Executed).Union(setOf(s.relay))
	})
}

// StartByHand starts a stopped server without the agent's knowledge, as systemd or an operator may.
func (s *Server) StartByHand() {
	s.Set(func(s *State) {
		if !s.Running && s.load() == nil && s.UUID != "" {
			s.Run()
			s.UnmanagedRun = s.Runs
		}
	})
}

// shutdownTime is how long a server takes from a shutdown request until it disconnects its replicas.
const shutdownTime = 300 * time.Millisecond

// ShutDownByHand asks the server to shut down without the agent's knowledge, as SIGTERM does.
func (s *Server) ShutDownByHand() {
	s.Set(func(s *State) {
		s.stoppedBy = "signal"
		s.afterDelay(shutdownTime, func(s *State) { _ = s.shutDown() }) // that never fails
	})
}

// WasStopped returns who has asked the previous process to shut down.
func (s *Server) WasStopped() string {
	defer s.lock()()
	return s.stoppedBy
}

// ReleasedUnacked reports whether the last shutdown has confirmed waiting commits.
func (s *Server) ReleasedUnacked() bool {
	defer s.lock()()
	return s.letGo
}

// Initialized reports whether the data directory exists and has data.
func (s *Server) Initialized() (bool, error) {
	defer s.lock()()
	_, err := os.Lstat(s.Dir) // halfway through a swap there is no directory
	return err == nil && s.load() == nil && !s.Empty, nil
}

// Initialize creates the data of an empty server.
func (s *Server) Initialize(ctx context.Context) error {
	s.delay(2 * time.Second)
	if !wait.Sleep(ctx, time.Second) {
		return ctx.Err()
	}
	defer s.lock()()
	if isClosed(s.agentKilled) {
		return errAgentKilled
	}
	s.Empty, s.Log = false, append(s.Log, "Initialize")
	if !s.networked() {
		return nil
	}
	d := newData()
	d.UUID = s.group.newUUID()
	return s.group.store(s.Dir, d)
}

// Start runs the process and returns after StartFor.
func (s *Server) Start(ctx context.Context) error {
	unlock := s.lock()
	err := s.start()
	exit, takes := s.exit, s.StartFor
	unlock()
	if err != nil {
		return err
	}
	select {
	case <-time.After(takes):
		return nil
	case <-exit:
		return mysqlctl.ErrExited
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *Server) start() error {
	switch {
	case isClosed(s.agentKilled):
		return errAgentKilled
	case s.Running:
		return mysqlctl.ErrRunning
	}
	s.Log = append(s.Log, "Start")
	if err := s.Fail["Start"]; err != nil {
		return err
	}
	if err := s.load(); err != nil {
		return err
	}
	s.copyStarted = true
	s.Run()
	return nil
}

// Adopt connects to the server if it is running.
func (s *Server) Adopt(ctx context.Context) (bool, error) {
	switch {
	case isClosed(s.agentKilled):
		return false, errAgentKilled
	case !s.Alive():
		return false, nil
	}
	return true, s.read(ctx, "Adopt", nil)
}

// Kill ends the process at once.
func (s *Server) Kill(context.Context) error { return s.signal("Kill") }

// Terminate ends the process at once.
func (s *Server) Terminate(context.Context) error { return s.signal("Terminate") }

func (s *Server) signal(name string) error {
	if isClosed(s.agentKilled) {
		return errAgentKilled
	}
	s.Set(func(s *State) { s.Die(); s.record(name) })
	return nil
}

// Stop shuts the server down. MySQL then returns OK to waiting commits.
func (s *Server) Stop(ctx context.Context) error { return s.change(ctx, "Stop", s.shutDown) }

// StopFast is like Stop.
func (s *Server) StopFast(ctx context.Context) error { return s.change(ctx, "StopFast", s.shutDown) }

func (s *State) shutDown() error {
	if s.group.MariaDB {
		for _, w := range s.waiters {
			s.execute(w.t)
		}
	} else {
		s.letGo = len(s.waiters) > 0
		s.requireAcks(0)
	}
	s.fileAt = len(s.binlog)
	s.Die()
	return nil
}

// PID returns a different number for each run, and 0 for a stopped server.
func (s *Server) PID() int {
	defer s.lock()()
	if !s.Running {
		return 0
	}
	return 1000 + s.Runs
}

// Alive reports whether the process exists.
func (s *Server) Alive() bool { return s.PID() != 0 }

// Exited returns a channel that is closed when the process has exited.
func (s *Server) Exited() <-chan struct{} {
	defer s.lock()()
	return s.exit
}

// Dead returns a channel that is closed when the server has stopped working.
func (s *Server) Dead() <-chan struct{} {
	defer s.lock()()
	return s.dead
}

// CheckDead detects a silent death.
func (s *Server) CheckDead() {
	defer s.lock()()
	if s.DiedSilently {
		s.Doom()
	}
}

// CoreDumping returns DumpingCore.
func (s *Server) CoreDumping() bool {
	defer s.lock()()
	return s.DumpingCore
}

// Starved waits for d and returns ShortOfCPU.
func (s *Server) Starved(ctx context.Context, d time.Duration) bool {
	slept := wait.Sleep(ctx, d)
	defer s.lock()()
	return slept && s.ShortOfCPU
}

// StartedByAgent returns false during UnmanagedRun.
func (s *Server) StartedByAgent() bool {
	defer s.lock()()
	return !s.Running || s.Runs != s.UnmanagedRun
}

// AwaitStop waits until the process is asked to shut down, or exits.
func (s *Server) AwaitStop(ctx context.Context) (by string) {
	_ = s.await(ctx, func() (bool, error) { // an error leaves by empty
		by = s.stoppedBy
		return by != "", nil
	})
	return by
}
