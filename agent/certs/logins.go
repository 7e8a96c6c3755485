// This file logs in to each server that may become the primary. That shows before a failover whether its port is open,
// and keeps this host in its host cache. Otherwise a new primary looks up the name of a replica before it answers, and
// with DNS silent its first commits would not be acknowledged in time.

package certs

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"

	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/raftfsm"
)

const (
	// loginInterval is how long this host may be missing from a host cache that a restart or FLUSH PRIVILEGES has emptied.
	loginInterval = time.Minute
	// unreachableAfter is how many connections in a row must fail before that is reported. A server that is down has
	// left the ack set by then.
	unreachableAfter = 3
)

// logins holds the outcome of the last logins to a server.
type logins struct {
	last     time.Time
	failures int // consecutive attempts that got no connection
}

func (l logins) due(now time.Time) bool { return l.failures > 0 || now.Sub(l.last) >= loginInterval }

func (l logins) after(now time.Time, err error) logins {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return logins{now, l.failures + 1}
	}
	return logins{last: now}
}

// visitAckers logs in to the other ackers from time to time, while this node is one.
func (t *Service) visitAckers(ctx context.Context) {
	all := map[raftfsm.NodeID]logins{}
	for wait.Idle(ctx, peerInterval) == nil {
		s := t.Cluster.CachedState()
		self, _ := s.Member(t.ID)
		var found []raftfsm.Problem
		for _, m := range s.DataMembers() {
			if m.ID == t.ID || !s.IsAcker(t.ID) || !s.IsAcker(m.ID) {
				delete(all, m.ID)
				continue
			}
			if !all[m.ID].due(time.Now()) {
				continue
			}
			err := t.logIn(ctx, self, m)
			if err != nil {
				t.Log.Debug("cannot log in to another member's mysqld", "name", m.Name, "err", err)
			}
			all[m.ID] = all[m.ID].after(time.Now(), err)
			if all[m.ID].failures >= unreachableAfter && !m.NoPromote {
				found = append(found, raftfsm.Problem{Code: coded.CodeUnreachable,
					Text: fmt.Sprintf("cannot connect to the mysqld of %s, and so could not replicate from it after a failover: %v", m.Name, err)})
			}
		}
		t.mu.Lock()
		t.unreachable = found
		t.mu.Unlock()
	}
}

func (t *Service) logIn(ctx context.Context, self, to raftfsm.Member) error {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	ip, err := t.Names.Choose(ctx, to.MySQLHost, strconv.Itoa(to.MySQLPort))
	if err != nil || ip.IsLoopback() { // mysqld does not look up 127.0.0.1
		return err
	}
	verify, err := t.currentTLS(ctx, to.MySQLHost, to.MySQLPort, nil)
	if err != nil {
		return err
	}
	return mysqlctl.LogIn(ctx, t.Dial, mysqlctl.Source{
		Host:     ip.String(),
		Port:     to.MySQLPort,
		User:     self.ReplicationUser(),
		Password: self.ReplicationPassword,
	}, verify)
}
