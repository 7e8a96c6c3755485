// Package firststart creates a new cluster's first database and accounts, from the environment variables of the
// official MySQL and MariaDB images. variables.go reads them, and service.go applies them on the primary. The SQL is in
// mysqlctl/account_first.go.
package firststart

import (
	"context"
	"sync/atomic"
	"time"

	"ha/agent/component"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/raftfsm"
)

const (
	attemptTimeout = 30 * time.Second
	maxRetryDelay  = time.Minute
)

// New returns the component, or nil if there is nothing to create or no server.
func New(env *component.Env, server *mysqlctl.Server, wanted mysqlctl.FirstStart) component.Component {
	if server == nil || wanted == (mysqlctl.FirstStart{}) {
		return nil
	}
	return &service{env: env, server: server, wanted: wanted}
}

type service struct {
	env     *component.Env
	server  *mysqlctl.Server
	wanted  mysqlctl.FirstStart
	failure atomic.Pointer[error]
}

// Run checks once in each epoch in which this node is the primary.
func (svc *service) Run(ctx context.Context) error {
	var checked uint64
	for failures := 0; ; {
		s, changed := svc.env.Cluster.Watch()
		var retry <-chan time.Time
		switch {
		case s.Primary != svc.env.ID || s.Phase != raftfsm.PhaseSettled || s.External != nil || s.Epoch == checked:
			svc.failure.Store(nil)
		case !svc.env.MysqldRuns() || !svc.env.Node().MayBeWritable():
			retry = time.After(time.Second)
		case svc.apply(ctx):
			checked, failures = s.Epoch, 0
		default:
			failures++
			retry = time.After(wait.Backoff(failures, time.Second, maxRetryDelay))
		}
		select {
		case <-changed:
		case <-retry:
		case <-ctx.Done():
			return nil
		}
	}
}

func (svc *service) apply(ctx context.Context) (ok bool) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	applied, err := svc.wanted.Apply(ctx, svc.server)
	switch {
	case err != nil:
		svc.env.Log.Warn("cannot create the first database and accounts yet", "err", err)
		svc.failure.Store(&err)
		return false
	case applied:
		svc.env.Log.Info("created the first database and accounts", "database", svc.wanted.Database, "user", svc.wanted.User)
		svc.env.Cluster.Record("created the first database and accounts")
	default:
		svc.env.Log.Info("MYSQL_DATABASE and the account variables have no effect, because the cluster is not new")
	}
	svc.failure.Store(nil)
	return true
}

// Problems reports the failure of the last attempt.
func (svc *service) Problems() []raftfsm.Problem {
	if err := svc.failure.Load(); err != nil {
		return []raftfsm.Problem{{Code: coded.CodeFirstStart, Text: "cannot create the first database and accounts: " + (*err).Error()}}
	}
	return nil
}
