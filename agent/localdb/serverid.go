package localdb

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"ha/agent/cluster/rpc"
	"ha/agent/component"
	"ha/agent/node/mysqld"
	"ha/api"
	"ha/config/host"
	"ha/internal/coded"
	"ha/mysqlctl"
)

// pingTimeout is how long to wait for another agent to return its server_id. It is short because no query is needed.
const pingTimeout = 500 * time.Millisecond

// ServerIDs keeps the server_id of this node's mysqld unique in the cluster.
type ServerIDs struct {
	*component.Env
	// Used is mysqld's current server_id, and Wanted is the ID that mysqld is about to start with. Other agents read both.
	Used, Wanted atomic.Uint32
}

// Checking wraps a server so that its server_id and inherited settings are checked before it starts.
func (ids *ServerIDs) Checking(server Base) *mysqld.Server {
	wrapped := *server.Server
	wrapped.Lifecycle = checkedServer{server.Lifecycle, server, ids}
	if server.Admin != nil {
		wrapped.Events = recordedEvents{server.Events, server.Admin.Events, ids.Cluster}
	}
	return &wrapped
}

type checkedServer struct {
	mysqld.Lifecycle
	base Base
	ids  *ServerIDs
}

// claim fails if another member has the same server_id, because such replicas disconnect each other. It asks
// the other members only if this server has not run with that ID before.
func (ids *ServerIDs) claim(ctx context.Context, server Base) error {
	id, kept, err := server.ReadID()
	if err != nil || id == 0 {
		return nil // starting mysqld reports the error
	}
	if !kept {
		ids.Wanted.Store(id)
		defer ids.Wanted.Store(0)
		if other := ids.memberWithID(ctx, id); other != "" {
			return coded.Refused(coded.CodeServerID,
				"the mysqld of %s has server_id %d as well, and replicas with the same server_id disconnect each other", other, id).
				WithHint("set another server_id in this server's my.cnf, or remove it so that ha generates one. " +
					"mysql.server_id in the agent's configuration takes precedence")
		}
	}
	ids.Used.Store(id)
	return nil
}

// memberWithID returns the name of another member that uses a server_id, or "". If an unreachable member
// uses it, mysqld reports the conflict later. If two nodes want the same ID, the lower node ID wins.
func (ids *ServerIDs) memberWithID(ctx context.Context, id uint32) string {
	s := ids.Cluster.CachedState()
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	var asking sync.WaitGroup
	var mu sync.Mutex
	found := ""
	for _, m := range s.DataMembers() {
		if m.ID == ids.ID {
			continue
		}
		asking.Go(func() {
			p, err := rpc.Call[api.Ping](ctx, ids.HTTP, m.Address, api.PathPing, nil)
			if err == nil && p.Node == m.ID && (p.ServerID == id || p.WantsID == id && p.Node < ids.ID) {
				mu.Lock()
				defer mu.Unlock()
				found = m.Name
			}
		})
	}
	asking.Wait()
	return found
}

// Start starts mysqld. It fails if another member has the same server_id, or if the settings that were saved
// when ha took over the server cannot be read.
func (v checkedServer) Start(ctx context.Context) error {
	if err := v.ids.claim(ctx, v.base); err != nil {
		return component.WithCodeInText(err)
	}
	if _, err := host.ReadInheritance(v.ids.Config); err != nil {
		return fmt.Errorf("the settings that were saved when ha took over this server cannot be read: %w", err)
	}
	return v.Lifecycle.Start(ctx)
}

// Adopt attaches to a running mysqld and records its server_id, so that other agents can check for duplicates.
func (v checkedServer) Adopt(ctx context.Context) (bool, error) {
	found, err := v.Lifecycle.Adopt(ctx)
	if found {
		if id, _, err := v.base.ReadID(); err == nil {
			v.ids.Used.Store(id)
		}
	}
	return found, err
}

// recordedEvents wraps the scheduled events of a real server.
type recordedEvents struct {
	mysqld.Events
	events  *mysqlctl.Events
	cluster component.Cluster
}

// EnableEvents enables the scheduled events, and records in the cluster's history which of them stay disabled.
func (r recordedEvents) EnableEvents(ctx context.Context) error {
	unknown, err := r.events.RestoreEvents(ctx)
	if len(unknown) > 0 {
		r.cluster.Record("events stay disabled because their state on the previous primary is unknown (ALTER EVENT ... ENABLE starts them): " +
			coded.List(unknown))
	}
	return err
}
