// This file keeps this host in the host cache of each server that may become the primary. Otherwise a new primary looks up
// the name of a replica before it answers, and with DNS silent its first commits would not be acknowledged in time.

package certs

import (
	"context"
	"strconv"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// loginInterval is how long this host may be missing from a host cache that a restart or FLUSH PRIVILEGES has emptied.
const loginInterval = time.Minute

// stayInHostCaches logs in to the other ackers from time to time, while this node is one.
func (t *Service) stayInHostCaches(ctx context.Context) {
	last := map[raftfsm.NodeID]time.Time{}
	for wait.Idle(ctx, peerInterval) == nil {
		s := t.Cluster.State()
		self, _ := s.Member(t.ID)
		for _, m := range s.DataMembers() {
			if m.ID == t.ID || !s.IsAcker(t.ID) || !s.IsAcker(m.ID) {
				delete(last, m.ID)
			} else if time.Since(last[m.ID]) >= loginInterval {
				last[m.ID] = time.Now()
				if err := t.logIn(ctx, self, m); err != nil {
					t.Log.Debug("cannot log in to another member's mysqld", "name", m.Name, "err", err)
				}
			}
		}
	}
}

func (t *Service) logIn(ctx context.Context, self, to raftfsm.Member) error {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	ip, err := t.Names.Choose(ctx, to.MySQLHost, strconv.Itoa(to.MySQLPort))
	if err != nil || ip.IsLoopback() { // mysqld does not look up 127.0.0.1
		return err
	}
	verify, err := t.WitnessTLS(ctx, to.MySQLHost, to.MySQLPort) // with the current certificates
	if err != nil {
		return err
	}
	return mysqlctl.LogIn(ctx, mysqlctl.Source{Host: ip.String(), Port: to.MySQLPort, User: self.ReplicationUser(), Password: self.ReplicationPassword}, verify)
}
