package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"ha/mysqlctl/conn"
	"ha/mysqlctl/process"
)

// Adopt takes over a mysqld that already runs on this data directory, and reports whether there is one.
// It returns true and an error if that mysqld does not answer queries or refuses the agent's account.
// Kill and Exited work even in that case.
func (s *Server) Adopt(ctx context.Context) (bool, error) {
	s.starting.Lock()
	defer s.starting.Unlock()
	pid := s.Process.findRunning()
	if pid == 0 {
		return false, nil
	}
	proc := s.Process.current.Load()
	if proc == nil || proc.PID != pid || !proc.Alive() {
		var err error
		if proc, err = process.Adopt(pid); errors.Is(err, os.ErrProcessDone) {
			return false, nil
		} else if err != nil {
			return false, err
		}
		if !process.IsServer(pid, s.cfg.DataDir) {
			return false, nil
		}
		s.Files.activeSettings.Store(nil) // this mysqld may have been started without ha, with other settings
		s.Connections.setProcess(proc)
		if s.Files.replicatesByServerID() && !s.Process.StartedByAgent() {
			if err := s.Files.distrustUnmanaged(); err != nil {
				s.log.Error("a failover may rely on transactions that this replica has discarded", "err", err)
			}
		}
	}
	if err := s.Connections.connect(ctx); err != nil {
		return true, fmt.Errorf("adopt mysqld %d: %w", pid, err)
	}
	if err := s.Replica.resumeRewrite(ctx); err != nil {
		s.log.Warn("cannot complete an interrupted removal of statements from the binary log", "err", err)
	}
	if err := s.checkStartedReplica(ctx); err != nil {
		return true, fmt.Errorf("adopt mysqld %d: %w", pid, err)
	}
	return true, s.Binlogs.saveAdoptedBase(ctx)
}

// findRunning returns the pid of a live mysqld on this data directory, or 0.
func (s *Process) findRunning() int {
	return process.Find(s.cfg.DataDir, s.cfg.PidFile, s.cfg.Socket+".lock")
}

// anyRunning reports whether a mysqld runs on the data directory, whoever has started it.
func (s *Process) anyRunning() bool { return s.Alive() || s.findRunning() != 0 }

// refuseIfRunning returns ErrRunning if a mysqld runs on the data directory. Someone may start one at any time, so a
// caller that has prepared a change to the server's files asks again just before it makes that change.
func (s *Process) refuseIfRunning() error {
	if s.anyRunning() {
		return fmt.Errorf("%w: on %s", ErrRunning, s.cfg.DataDir)
	}
	return nil
}

// removeStaleLock removes the socket's lock file unless a live mysqld owns it. mysqld would take a
// zombie, or a process that has reused the PID, for the owner and refuse to start.
func (s *Process) removeStaleLock() {
	lock := s.cfg.Socket + ".lock"
	if pid := process.ReadPIDFile(lock); pid > 0 && process.IsServer(pid, "") {
		return
	}
	_ = os.Remove(lock)
	_ = os.Remove(s.cfg.Socket)
}

// alreadyExited is a closed channel, returned when there is no process.
var alreadyExited = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// PID returns the process id of mysqld, 0 if none is known or it has ended.
func (s *Process) PID() int {
	proc := s.current.Load()
	if proc == nil || !proc.Alive() {
		return 0
	}
	return proc.PID
}

// Alive reports whether the mysqld of the last Start or Adopt is still running. A frozen process
// counts as alive, but a zombie does not.
func (s *Process) Alive() bool { return s.PID() != 0 }

// Exited returns a channel that is closed when the mysqld of the last Start or Adopt has exited. A
// crashed mysqld stops working some time before it exits: see Dead and CoreDumping. Each Start or Adopt
// makes a new channel. Before the first of them, the returned channel is already closed.
func (s *Process) Exited() <-chan struct{} {
	if proc := s.current.Load(); proc != nil {
		return proc.Exited
	}
	return alreadyExited
}

// CoreDumping reports whether mysqld has crashed and is still writing its core dump. During that time
// its port still accepts connections, and the channel from Exited stays open.
func (s *Process) CoreDumping() bool {
	pid := s.PID()
	return pid != 0 && process.CoreDumping(pid)
}

// Starved watches mysqld for d, and reports whether it was short of CPU time or memory.
func (s *Process) Starved(ctx context.Context, d time.Duration) bool {
	return process.Starved(ctx, s.PID(), d)
}

// Kill sends SIGKILL to mysqld, if it runs, and waits until it is gone. This is the only way to end a
// waiting commit without returning OK to its client.
func (s *Server) Kill(ctx context.Context) error {
	proc := s.Process.current.Load()
	if proc == nil {
		return nil
	}
	err := proc.Kill(ctx)
	if err == nil {
		_ = s.Connections.Close()
	}
	return err
}

// StopFast is [Server.Stop] for a server whose data will be replaced. It leaves dirty pages to crash
// recovery, because flushing them can take minutes and stalls other commits on the same disk.
func (s *Server) StopFast(ctx context.Context) error {
	if s.Process.Alive() {
		if err := s.Connections.exec(ctx, "SET GLOBAL innodb_fast_shutdown = 2"); err != nil {
			s.log.Debug("cannot set innodb_fast_shutdown; mysqld will flush dirty pages", "err", err)
		}
	}
	return s.Stop(ctx)
}

// Stop makes a running server read-only, stops replication and shuts it down cleanly, which takes 1 s,
// or up to 12 s with replicas attached. A clean shutdown returns OK to commits that wait for an
// acknowledgement, so Stop refuses if there are any (ErrWaitingCommits) and leaves the server running,
// possibly read-only. A server that refuses the agent's account gets SIGTERM instead, and the next
// start repairs the account.
func (s *Server) Stop(ctx context.Context) error {
	if !s.Process.Alive() {
		return nil
	}
	exited := s.Process.Exited()
	if err := s.Primary.Fence(ctx); err != nil {
		if s.Connections.lockedOut(ctx, err) {
			return s.Terminate(ctx)
		}
		if errors.Is(err, ErrWaitingCommits) {
			return fmt.Errorf("stop mysqld: %w", err)
		}
		return fmt.Errorf("stop mysqld: %w: %w", ErrWaitingCommits, err)
	}
	if _, err := s.Replica.SealReplica(ctx); err != nil {
		return fmt.Errorf("stop mysqld: %w", err)
	}
	if err := s.Replica.StopApplier(ctx); err != nil { // otherwise the shutdown waits a minute for a partial transaction
		return fmt.Errorf("stop mysqld: %w", err)
	}
	if p, err := s.Connections.connected(); err == nil { // mysqld gives each open connection 2 s to close by itself
		p.CloseFree()
		s.Connections.emergency.reset(p)
	}
	if err := s.Connections.exec(ctx, "SHUTDOWN"); conn.Refused(err) {
		return s.Terminate(ctx)
	} else if err != nil && !conn.LostConnection(err) {
		return fmt.Errorf("stop mysqld: %w", err)
	}
	select {
	case <-exited:
		return s.Connections.Close()
	case <-ctx.Done():
		return fmt.Errorf("stop mysqld: %w", ctx.Err())
	}
}

// Dead returns a channel that is closed as soon as mysqld is dead, even if the kernel is still freeing its
// memory (see Exited). On kernels that cannot report a thread's exit, call CheckDead to detect that early.
func (s *Process) Dead() <-chan struct{} {
	if proc := s.current.Load(); proc != nil {
		return proc.Dead
	}
	return alreadyExited
}

// CheckDead checks whether all threads of mysqld have stopped for good, and if so closes the channel from Dead.
func (s *Process) CheckDead() {
	if proc := s.current.Load(); proc != nil {
		proc.CheckDead()
	}
}

// Crashing reports whether mysqld is in its handler of a fatal signal.
func (s *Process) Crashing() bool {
	proc := s.current.Load()
	return proc != nil && proc.Crashing()
}

// ProcessID returns an ID of the running mysqld process that is unique even across reboots, or "" if none runs.
func (s *Process) ProcessID() string {
	if proc := s.current.Load(); proc != nil {
		return proc.ID()
	}
	return ""
}

// StartedByAgent reports whether ha started the running mysqld, as opposed to an operator, a package or an init
// system, which may have used other settings.
func (s *Process) StartedByAgent() bool {
	args, err := process.CommandLine(s.PID())
	return err != nil || len(args) == 0 || StartedFor(args, s.cfg.Socket) // an exiting process has no command line
}

// StartedFor reports whether a command line is that of a mysqld that ha started for socket.
func StartedFor(args []string, socket string) bool {
	return slices.Contains(args, "--init-file="+initFileOf(socket))
}

// Terminate sends SIGTERM, which needs no login, and waits until mysqld has exited. Do not use it on a
// primary: during the shutdown, commits that still wait for an acknowledgement return OK to their clients.
func (s *Server) Terminate(ctx context.Context) error {
	p := s.Process.current.Load()
	if p == nil || !p.Alive() {
		return nil
	}
	if err := p.Signal(unix.SIGTERM); err != nil {
		return fmt.Errorf("terminate mysqld %d: %w", p.PID, err)
	}
	select {
	case <-p.Exited:
		return s.Connections.Close()
	case <-ctx.Done():
		return fmt.Errorf("terminate mysqld %d: %w", p.PID, ctx.Err())
	}
}
