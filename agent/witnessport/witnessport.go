// Package witnessport checks that this data host can log in to each witness that keeps the log. A candidate fetches
// rows from there only in a failover, so a firewall would otherwise go unnoticed until then. Start at [New].
package witnessport

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"ha/agent/cluster/rpc"
	"ha/agent/component"
	"ha/api"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/raftfsm"
)

const (
	checkEvery = 10 * time.Second
	timeout    = 3 * time.Second
	// reportAfter is how many logins in a row must fail before that is reported.
	reportAfter = 3
)

// errAgentDown means that the witness's agent does not answer either, which the status shows already.
var errAgentDown = errors.New("the witness's agent does not answer")

type service struct {
	component.Defaults
	*component.Env
	failures    map[raftfsm.NodeID]int
	unreachable atomic.Pointer[map[raftfsm.NodeID]string]
}

// New returns the component, or nil for a node without a real server.
func New(env *component.Env, admin *mysqlctl.Server) component.Component {
	if admin == nil {
		return nil
	}
	return &service{Env: env}
}

func (svc *service) Run(ctx context.Context) error {
	for wait.Idle(ctx, checkEvery) == nil {
		s := svc.Cluster.CachedState()
		if self, ok := s.Member(svc.ID); ok && !self.Follower && !self.NoPromote {
			svc.check(s.Members, func(witness raftfsm.Member) error { return svc.visit(ctx, self, witness) })
		}
	}
	return nil
}

// check visits the witnesses that keep the log, and records the failures that have lasted.
func (svc *service) check(members []raftfsm.Member, visit func(raftfsm.Member) error) {
	failures, unreachable := map[raftfsm.NodeID]int{}, map[raftfsm.NodeID]string{}
	for _, m := range members {
		if !m.KeepsLog {
			continue
		}
		err := visit(m)
		if err == nil || errors.Is(err, errAgentDown) {
			continue
		}
		failures[m.ID] = svc.failures[m.ID] + 1
		if failures[m.ID] >= reportAfter {
			unreachable[m.ID] = err.Error()
		}
	}
	svc.failures = failures
	svc.unreachable.Store(&unreachable)
}

// visit logs in to a witness and out again. The witness would log a bare connection as a rejected login.
func (svc *service) visit(ctx context.Context, self, witness raftfsm.Member) error {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	certs, err := rpc.Call[mysqlctl.Certificates](limited, svc.HTTP, witness.Address, api.PathCertificates, nil)
	if err != nil {
		return errAgentDown
	}
	trust, err := certs.Trust(witness.MySQLHost, time.Now())
	if err != nil {
		return err
	}
	verify, err := mysqlctl.TLSConfig(trust, witness.MySQLHost)
	if err != nil {
		return err
	}
	ips, err := svc.Names.Lookup(limited, witness.MySQLHost)
	for _, ip := range ips {
		attempt, cancel := context.WithTimeout(ctx, timeout)
		err = mysqlctl.LogIn(attempt, svc.Dial, mysqlctl.Source{
			Host:     ip.String(),
			Port:     witness.MySQLPort,
			User:     self.ReplicationUser(),
			Password: self.ReplicationPassword,
		}, verify)
		cancel()
		if err == nil {
			break
		}
	}
	return err
}

// FillReport adds the failures. They are not among this node's problems, because its own data are fit for any use.
func (svc *service) FillReport(r *raftfsm.Report) {
	if found := svc.unreachable.Load(); found != nil && len(*found) > 0 {
		r.UnreachableLogs = *found
	}
}
