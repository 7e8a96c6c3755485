// This file extends the start timeout while mysqld is busy, as in crash recovery or an upgrade.

package mysqlctl

import (
	"context"
	"fmt"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl/process"
)

// startChecks is how many checks in a row must find a starting mysqld idle before the start times out.
const startChecks = 20

// Starting returns a context for starting this server that times out after d. With Config.ExtendStartTimeout it
// times out only after mysqld has been idle for d, because recovery, an upgrade or many tablespaces
// can take arbitrarily long.
func (s *Process) Starting(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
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
