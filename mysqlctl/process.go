package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"ha/mysqlctl/conn"
	"ha/mysqlctl/process"
)

// Adopt finds a mysqld that runs on this data directory, started by whomever, and
// takes it over. False if there is none. An error with true means that it runs
// but SQL does not answer, or not to the agent's account: it can still be killed,
// and Exited works.
func (s *Server) Adopt(ctx context.Context) (bool, error) {
	s.starting.Lock()
	defer s.starting.Unlock()
	pid := s.findRunning()
	if pid == 0 {
		return false, nil
	}
	proc := s.current.Load()
	if proc == nil || proc.PID != pid || !proc.Alive() {
		var err error
		if proc, err = process.Watch(pid, nil); errors.Is(err, os.ErrProcessDone) {
			return false, nil
		} else if err != nil {
			return false, err
		}
		if !process.IsServer(pid, s.cfg.DataDir) {
			return false, nil
		}
		s.placed.Store(nil) // somebody else may have started it
		s.setProcess(proc)
	}
	if err := s.connect(ctx); err != nil {
		return true, fmt.Errorf("adopt mysqld %d: %w", pid, err)
	}
	return true, s.saveBase(ctx)
}

// findRunning returns the pid of a live mysqld on this data directory, or 0.
func (s *serverProcess) findRunning() int {
	return process.Find(s.cfg.DataDir, s.cfg.PidFile, s.cfg.Socket+".lock")
}

// removeStaleLock removes the socket's lock file if its owner is no live mysqld:
// mysqld itself takes a zombie, or whoever has got the pid since, for the owner
// and refuses to start.
func (s *serverProcess) removeStaleLock() {
	lock := s.cfg.Socket + ".lock"
	if pid := process.ReadPIDFile(lock); pid > 0 && process.IsServer(pid, "") {
		return
	}
	_ = os.Remove(lock)
	_ = os.Remove(s.cfg.Socket)
}

// none is the end of a process that never was.
var none = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// PID returns the process id of mysqld, 0 if none is known or it has ended.
func (s *serverProcess) PID() int {
	proc := s.current.Load()
	if proc == nil || !proc.Alive() {
		return 0
	}
	return proc.PID
}

// Alive reports whether the mysqld of the last Start or Adopt still runs. A
// frozen one does; a zombie does not.
func (s *serverProcess) Alive() bool { return s.PID() != 0 }

// Exited returns a channel that is closed when the mysqld of the last Start or
// Adopt has exited. It is dead some time before that: see Dead and CoreDumping. Each
// Start or Adopt makes a new channel; before the first the channel is closed.
func (s *serverProcess) Exited() <-chan struct{} {
	if proc := s.current.Load(); proc != nil {
		return proc.Exited
	}
	return none
}

// CoreDumping reports whether mysqld is dead already but still writes its core:
// it accepts connections meanwhile, and Exited stays open.
func (s *serverProcess) CoreDumping() bool {
	pid := s.PID()
	if pid == 0 {
		return false
	}
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return false
	}
	for line := range strings.Lines(string(status)) {
		if value, ok := strings.CutPrefix(line, "CoreDumping:"); ok {
			return strings.TrimSpace(value) == "1"
		}
	}
	return false
}

// Kill sends SIGKILL to mysqld and waits until it is gone. It is the only end of
// a commit that waits which acknowledges nothing. Nothing to do if none runs.
func (s *Server) Kill(ctx context.Context) error {
	proc := s.current.Load()
	if proc == nil {
		return nil
	}
	err := proc.Kill(ctx)
	if err == nil {
		_ = s.Close()
	}
	return err
}

// StopFast is [Server.Stop] of a server whose data are to be replaced: it leaves its
// changed pages to crash recovery, if ever there is one. To flush them may take minutes,
// and commits of others on the same disk wait meanwhile.
func (s *Server) StopFast(ctx context.Context) error {
	if s.Alive() {
		if err := s.exec(ctx, "SET GLOBAL innodb_fast_shutdown = 2"); err != nil {
			s.log.Debug("mysqld flushes its pages before it ends", "err", err)
		}
	}
	return s.Stop(ctx)
}

// Stop makes the server read-only, ends replication and shuts it down cleanly: 1 s,
// up to 12 s with replicas attached. A clean shutdown answers OK to commits that
// wait for an acknowledgement, so where one waits it refuses (ErrWaitingCommits);
// the server is left running then, but may be read-only. Nothing to do if no
// server runs. A server that refuses the agent's account gets SIGTERM instead: the next
// start repairs the account.
func (s *Server) Stop(ctx context.Context) error {
	if !s.Alive() {
		return nil
	}
	exited := s.Exited()
	if err := s.Fence(ctx); err != nil {
		if s.lockedOut(ctx, err) {
			return s.Terminate(ctx)
		}
		if errors.Is(err, ErrWaitingCommits) {
			return fmt.Errorf("stop mysqld: %w", err)
		}
		return fmt.Errorf("stop mysqld: %w: %w", ErrWaitingCommits, err)
	}
	if _, err := s.SealReplica(ctx); err != nil {
		return fmt.Errorf("stop mysqld: %w", err)
	}
	if err := s.StopApplier(ctx); err != nil { // else the shutdown waits a minute for half a transaction
		return fmt.Errorf("stop mysqld: %w", err)
	}
	if p, err := s.connected(); err == nil { // mysqld gives each open connection 2 s to close by itself
		p.CloseFree()
		s.emergency.reset(p)
	}
	if err := s.exec(ctx, "SHUTDOWN"); conn.Refused(err) {
		return s.Terminate(ctx)
	} else if err != nil && !conn.LostConnection(err) {
		return fmt.Errorf("stop mysqld: %w", err)
	}
	select {
	case <-exited:
		return s.Close()
	case <-ctx.Done():
		return fmt.Errorf("stop mysqld: %w", ctx.Err())
	}
}

// Dead returns a channel that is closed when mysqld does nothing any more, for whatever reason: no thread
// of it will run again, though its process may still be there (Exited). Where the kernel does not tell, it
// is closed by CheckDead.
func (s *serverProcess) Dead() <-chan struct{} {
	if proc := s.current.Load(); proc != nil {
		return proc.Dead
	}
	return none
}

// CheckDead looks whether mysqld is dead.
func (s *serverProcess) CheckDead() {
	if proc := s.current.Load(); proc != nil {
		proc.CheckDead()
	}
}

// ProcessID identifies the running mysqld process, also across reboots; empty: none runs.
func (s *serverProcess) ProcessID() string {
	if proc := s.current.Load(); proc != nil {
		return proc.ID()
	}
	return ""
}

// Ours says that the running mysqld was started by a Server like this, and not by a
// person, a package or an init system, with whatever settings those give it.
func (s *serverProcess) Ours() bool {
	args, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", s.PID()))
	return err != nil || StartedFor(string(args), s.cfg.Socket)
}

// StartedFor says that a mysqld with these arguments, as /proc has them, was started by a
// Server with this socket.
func StartedFor(args, socket string) bool {
	return slices.Contains(strings.Split(args, "\x00"), "--init-file="+initFileOf(socket))
}

// Terminate tells mysqld to end in an orderly way, also where it cannot be logged in to,
// and waits until it is gone. Commits that wait are answered OK: it is for no primary.
func (s *Server) Terminate(ctx context.Context) error {
	p := s.current.Load()
	if p == nil || !p.Alive() {
		return nil
	}
	if err := p.Signal(unix.SIGTERM); err != nil {
		return fmt.Errorf("terminate mysqld %d: %w", p.PID, err)
	}
	select {
	case <-p.Exited:
		return s.Close()
	case <-ctx.Done():
		return fmt.Errorf("terminate mysqld %d: %w", p.PID, ctx.Err())
	}
}
