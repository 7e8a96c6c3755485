package mysqlctl

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl/process"
)

// startChecks is the number of consecutive checks without progress that cancel a start.
const startChecks = 20

// Starting returns a context for starting this server that times out after d. With Config.ExtendStartTimeout it
// times out only after mysqld has been idle for d, because recovery, an upgrade or many tablespaces
// can take arbitrarily long.
func (s *serverProcess) Starting(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	if !s.cfg.ExtendStartTimeout {
		return context.WithTimeout(ctx, d)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		pid, work, logSize := s.PID(), process.ReadUsage(s.PID()), fileSize(s.cfg.LogFile)
		for idle := 0; idle < startChecks; idle++ {
			if !wait.Sleep(ctx, d/startChecks) {
				return
			}
			newPID, now, newLogSize := s.PID(), process.ReadUsage(s.PID()), fileSize(s.cfg.LogFile)
			if newPID != pid || newLogSize != logSize || now.Busy(work, d/startChecks) {
				idle = -1
			}
			pid, work, logSize = newPID, now, newLogSize
		}
		cancel(fmt.Errorf("mysqld has done nothing for %s: %w", d, context.DeadlineExceeded))
	}()
	return ctx, func() { cancel(nil) }
}

// withCPUTime wraps progress to add the CPU time of the clone's threads.
func (s *cloner) withCPUTime(ctx context.Context, session uint64, progress func(CloneProgress)) func(CloneProgress) {
	if progress == nil {
		return nil
	}
	var done, before time.Duration
	return func(p CloneProgress) {
		limited, cancel := context.WithTimeout(ctx, cloneQueryTimeout)
		defer cancel()
		now, err := s.cpuTime(limited, session)
		switch {
		case err != nil:
		case now >= before+workStep:
			done += now - before
			before = now
		case now < before: // some of the threads have ended
			before = now
		}
		p.Work = done
		progress(p)
	}
}

// cpuTime returns the CPU time of a session's thread and of the threads that it has started.
func (s *cloner) cpuTime(ctx context.Context, session uint64) (time.Duration, error) {
	var sum time.Duration
	pid := s.proc.PID()
	threads, err := s.conn.flavor().OSThreads(ctx, s.conn.read, session)
	for _, thread := range threads {
		// A thread that has ended, or a kernel without schedstat, counts as 0.
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/schedstat", pid, thread))
		ran, _, _ := strings.Cut(string(text), " ")
		ns, _ := strconv.ParseInt(ran, 10, 64)
		sum += time.Duration(ns)
	}
	return sum, err
}
