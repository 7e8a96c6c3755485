package agent

import (
	"time"

	"ha/agent/node"
	"ha/agent/sysvar"
	"ha/raftfsm"
)

// hookVariables has mysqld's variables follow its role.
func (a *Agent) hookVariables(c *node.Config, server sysvar.Server) {
	m := &a.cfg.MySQL
	if len(m.PrimaryVariables)+len(m.ReplicaVariables) == 0 {
		return
	}
	k := sysvar.New(a.unlessHandsOff(server), m.PrimaryVariables.List(), m.ReplicaVariables.List(), a.log)
	a.variables.Store(k)
	opened, closed := c.Opened, c.Closed
	c.Opened = func(epoch uint64, until time.Duration) {
		if opened != nil {
			opened(epoch, until)
		}
		k.Primary()
	}
	c.Closed = func(succession bool) {
		if closed != nil {
			closed(succession)
		}
		k.Replica()
	}
	c.Beside = append(c.Beside, k.Run)
}

// sparedServer has no process while a person works on it. After that all is set again.
type sparedServer struct {
	sysvar.Server
	handsOff func() bool
}

func (a *Agent) unlessHandsOff(s sysvar.Server) sysvar.Server { return sparedServer{s, a.handsOff} }

func (s sparedServer) PID() int {
	if s.handsOff() {
		return 0
	}
	return s.Server.PID()
}

func (a *Agent) variableProblems() []raftfsm.Problem {
	if k := a.variables.Load(); k != nil {
		return k.Problems()
	}
	return nil
}
