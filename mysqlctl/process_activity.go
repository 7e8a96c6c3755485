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
	ctx, watch := wait.NewWatchdog(ctx, d, fmt.Errorf("mysqld has done nothing for %s: %w", d, context.DeadlineExceeded))
	pid, work, logSize := s.PID(), process.ReadUsage(s.PID()), fileSize(s.cfg.LogFile)
	go watch.Poll(d/startChecks, func() bool {
		oldPID, oldWork, oldLogSize := pid, work, logSize
		pid, work, logSize = s.PID(), process.ReadUsage(s.PID()), fileSize(s.cfg.LogFile)
		return pid != oldPID || logSize != oldLogSize || work.Busy(oldWork, d/startChecks)
	})
	return ctx, func() { watch.Cancel(nil) }
}
