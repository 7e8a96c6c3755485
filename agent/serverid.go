package agent

import (
	"context"
	"sync"

	"ha/api"
	"ha/coded"
)

// ownServerID refuses a server_id that another member has: replicas of one source with the same
// one throw each other out. Who has had it stays, so others are asked before a first start only.
func (a *Agent) ownServerID(ctx context.Context, server baseServer) error {
	id, kept, err := server.serverID()
	if err != nil || id == 0 {
		return nil //nolint:nilerr // the start says so itself
	}
	if !kept {
		a.wantsID.Store(id)
		defer a.wantsID.Store(0)
		if other := a.whoHasID(ctx, id); other != "" {
			return coded.Refused(coded.CodeServerID, "the mysqld of %s has server_id %d as well, and replicas with the same one throw each other out", other, id).
				WithHint("give this one another in my.cnf, or none: ha makes one up then. mysql.server_id in the agent's configuration goes before it")
		}
	}
	a.usedID.Store(id)
	return nil
}

// whoHasID asks the other members. One that does not answer is met later, if it has it: mysqld
// itself tells then. Of two that want it the first by id gets it.
func (a *Agent) whoHasID(ctx context.Context, id uint32) string {
	s := a.fsm.State()
	ctx, cancel := context.WithTimeout(ctx, certificatesAsk)
	defer cancel()
	var asking sync.WaitGroup
	var mu sync.Mutex
	found := ""
	for _, m := range s.DataMembers() {
		if m.ID == a.id {
			continue
		}
		asking.Go(func() {
			p, err := call[api.Ping](ctx, a.client, m.Address, api.PathPing, nil)
			if err == nil && p.Node == m.ID && (p.ServerID == id || p.WantsID == id && p.Node < a.id) {
				mu.Lock()
				defer mu.Unlock()
				found = m.Name
			}
		})
	}
	asking.Wait()
	return found
}
