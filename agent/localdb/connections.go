// This file reports a primary, or a possible successor, that refuses clients because of max_connections. The agent's own
// sessions stay open, so no poll notices that.

package localdb

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"ha/agent/component"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/raftfsm"
)

const connectionsInterval = 3 * time.Second

// NewConnections returns that component, or nil if admin is nil.
func NewConnections(env *component.Env, admin *mysqlctl.Server) component.Component {
	if admin == nil {
		return nil
	}
	return &connections{Env: env, monitor: admin.Monitor}
}

type connections struct {
	*component.Env
	monitor *mysqlctl.Monitor
	problem atomic.Pointer[raftfsm.Problem]
}

func (svc *connections) Run(ctx context.Context) error {
	var last *mysqlctl.ConnectionUse
	for wait.Idle(ctx, connectionsInterval) == nil {
		now := svc.read(ctx)
		svc.problem.Store(refusesClients(last, now))
		last = now
	}
	return nil
}

// read returns nil unless this node is or may become the primary, and its mysqld answers.
func (svc *connections) read(ctx context.Context) *mysqlctl.ConnectionUse {
	s := svc.Cluster.CachedState()
	self, _ := s.Member(svc.ID)
	matters := s.Primary == svc.ID || mayBePromoted(self)
	if !matters || !svc.MysqldRuns() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, connectionsInterval)
	defer cancel()
	use, err := svc.monitor.ConnectionUse(ctx)
	if err != nil {
		return nil
	}
	return &use
}

// refusesClients returns a problem if the server was full at both readings, or has refused a client between them.
func refusesClients(last, now *mysqlctl.ConnectionUse) *raftfsm.Problem {
	if last == nil || now == nil {
		return nil
	}
	staysFull := last.Connected >= last.Limit && now.Connected >= now.Limit
	if !staysFull && now.Refused <= last.Refused {
		return nil
	}
	return &raftfsm.Problem{Code: coded.CodeConnections, Text: fmt.Sprintf("it refuses new clients, because it has reached max_connections=%d", now.Limit)}
}

func (svc *connections) Problems() []raftfsm.Problem {
	if p := svc.problem.Load(); p != nil {
		return []raftfsm.Problem{*p}
	}
	return nil
}
