// This file serves and fetches the rows of MEMORY tables.

package transfer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"ha/agent/component"
	"ha/agent/localdb"
	"ha/api"
	"ha/api/stream"
	"ha/health/verify"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl/memtable"
	"ha/raftfsm"
)

// NewMemoryDonor returns the component that serves this primary's MEMORY tables to replicas.
func NewMemoryDonor(env *component.Env) component.Component {
	return &memoryDonor{Env: env, reader: &localdb.Reader{Env: env}}
}

type memoryDonor struct {
	*component.Env
	component.Defaults
	reader *localdb.Reader
}

func (m *memoryDonor) Routes(mux *http.ServeMux) {
	mux.HandleFunc("POST "+api.PathMemory, verify.Notes(m.memory))
}

// memory serves the rows of this primary's MEMORY tables.
func (m *memoryDonor) memory(ctx context.Context, q api.AskMemory, send func(api.MemoryNote)) {
	r, err := m.memoryRows(ctx, q)
	if err != nil {
		e := coded.From(err)
		send(api.MemoryNote{Error: &e})
		return
	}
	send(api.MemoryNote{Refill: &r})
}

func (m *memoryDonor) memoryRows(ctx context.Context, q api.AskMemory) (memtable.Refill, error) {
	if s := m.Cluster.CachedState(); s.Primary != m.ID || s.Phase != raftfsm.PhaseSettled {
		return memtable.Refill{}, coded.Busy("%s is not the primary, or a change of primary is in progress", m.Config.Name)
	}
	if why, _ := localdb.Unreadable(m.Env); why != "" { // fail at once, because the requesting replica is starting its mysqld and must not be delayed
		return memtable.Refill{}, coded.Busy("%s cannot be read: %s", m.Config.Name, why)
	}
	own, free, err := m.reader.Open(ctx)
	if err != nil {
		return memtable.Refill{}, err
	}
	defer free()
	return own.Tables.MemoryRows(ctx, q.Tables)
}

const (
	// refillRetry and refillTimeout are the retry interval and timeout for an unresponsive primary.
	refillRetry   = 100 * time.Millisecond
	refillTimeout = time.Second
	// lateState is how long to wait until the local Raft state is as recent as the order that started mysqld.
	lateState = 2 * time.Second
)

// RefillRows fetches the rows of MEMORY tables from the primary; order is the token of this node's last order. It
// fails at once if there is no primary, because this server may be about to be promoted.
func (svc *Service) RefillRows(ctx context.Context, order raftfsm.Token, tables []memtable.Table) (*memtable.Refill, error) {
	var last error
	for began := time.Now(); ; {
		s, timeout := svc.Cluster.CachedState(), refillTimeout
		p, known := s.Member(s.Primary)
		switch {
		case s.Epoch < order.Epoch || s.Epoch == order.Epoch && s.AuthIndex < order.Index:
			last, timeout = errors.New("this node did not yet know which node is the primary"), lateState
		case !known || s.Phase != raftfsm.PhaseSettled:
			return nil, errors.New("there was no primary when mysqld started")
		case p.ID == svc.ID:
			return nil, errors.New("this node was the primary")
		default:
			r, err := askMemory(ctx, svc.Streams, p.Address, tables)
			if err == nil {
				return r, nil
			}
			last = fmt.Errorf("%s: %w", p.Name, err)
		}
		if time.Since(began) > timeout || wait.For(ctx, refillRetry) != nil {
			return nil, last
		}
	}
}

func askMemory(ctx context.Context, client *http.Client, addr string, tables []memtable.Table) (*memtable.Refill, error) {
	in, err := stream.Open(ctx, client, addr, api.PathMemory, api.AskMemory{Tables: tables})
	if err != nil {
		return nil, err
	}
	defer in.Close()
	var reply api.MemoryNote
	switch err := json.NewDecoder(in).Decode(&reply); {
	case err != nil:
		return nil, in.Because(err)
	case reply.Error != nil:
		return nil, reply.Error
	case reply.Refill == nil:
		return nil, errors.New("empty response")
	}
	return reply.Refill, nil
}
