package agent

import (
	"context"
	"time"

	"ha/agent/node"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/raftfsm"
)

const (
	compressLook  = time.Second
	compressBound = 2 * time.Second
)

// hookCompression has the policy say whether the binary log is compressed, where nobody else does.
func (a *Agent) hookCompression(c *node.Config, server *mysqlctl.Server) {
	c.Beside = append(c.Beside, func(ctx context.Context) error {
		type told struct {
			pid int
			on  bool
		}
		var last told
		for wait.Idle(ctx, compressLook) == nil {
			s := a.fsm.State()
			now := told{c.Mysqld.PID(), s.Policy.CompressLog}
			if now.pid == 0 || now == last || a.handsOff() || !a.mysqldRuns() {
				continue
			}
			limited, cancel := context.WithTimeout(ctx, compressBound)
			err := server.CompressLog(limited, now.on)
			cancel()
			if err != nil {
				a.log.Debug("binary log not compressed yet", "err", err)
				continue
			}
			last = now
		}
		return ctx.Err()
	})
}

func (a *Agent) mysqldRuns() bool {
	n := a.node.Load()
	return n != nil && (*n).Report().Mysqld == raftfsm.MysqldRunning
}
