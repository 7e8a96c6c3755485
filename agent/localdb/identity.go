// This file gives a new identity to a server whose data directory is a copy of another member's.

package localdb

import (
	"context"
	"fmt"

	"ha/agent/component"
	"ha/agent/node/mysqld"
	"ha/config/host"
	"ha/mysqlctl"
	"ha/mysqlctl/datadir"
)

// uniqueServer wraps the member's own mysqld. Temporary servers are not checked, because they write no GTIDs.
type uniqueServer struct {
	mysqld.Lifecycle
	env *component.Env
	run mysqlctl.Config
}

// Start starts mysqld, with a new identity if another member has the present one.
func (s uniqueServer) Start(ctx context.Context) error {
	original, err := s.distrustCopy()
	if err != nil {
		return err
	}
	if original != "" {
		if err := mysqlctl.New(s.run, s.env.Log).Files.RenewIdentity(); err != nil {
			return fmt.Errorf("replace the server identity (auto.cnf) that %s has as well: %w", original, err)
		}
		s.env.Log.Warn("mysqld gets a new server identity, because another member has the one in auto.cnf", "member", original)
		s.env.Cluster.Record("mysqld gets a new server identity, because its auto.cnf was the same as that of " + original)
	}
	return s.Lifecycle.Start(ctx)
}

// Adopt attaches to a running mysqld. Its identity cannot change, so raftfsm.Fitness keeps a copy out.
func (s uniqueServer) Adopt(ctx context.Context) (bool, error) {
	if _, err := s.distrustCopy(); err != nil {
		s.env.Log.Warn("the data directory is a copy of another member's", "err", err)
	}
	return s.Lifecycle.Adopt(ctx)
}

// distrustCopy returns the name of the member whose identity the data directory has, or "". It marks such data as
// unverified, because a server may have run on them and written other rows under that member's GTIDs.
func (s uniqueServer) distrustCopy() (original string, err error) {
	state, dir := s.env.Cluster.CachedState(), s.run.DataDir
	uuid, _ := mysqlctl.ServerUUIDIn(dir) // a start reports an unreadable file
	m, copied := state.CopiedFrom(s.env.ID, uuid)
	if !copied {
		return "", nil
	}
	if _, named := host.ClusterOfData(dir); !named && len(host.UserSchemas(dir)) == 0 || host.Unverified(s.env.Config) {
		return m.Name, nil
	}
	return m.Name, datadir.Distrust(dir, "they are a copy of the disk of "+m.Name)
}
