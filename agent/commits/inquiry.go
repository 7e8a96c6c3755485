// This file gathers the evidence, once for all questions about an epoch.

package commits

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"ha/agent/cluster/rpc"
	"ha/api"
	"ha/api/routing"
	"ha/internal/wait"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

const (
	queryTimeout = 5 * time.Second
	// peerTimeout limits one request to a replica, and tailTimeout the wait for replicas to discard what the primary lacks.
	peerTimeout = time.Second
	tailTimeout = 3 * time.Second
	tailRetry   = 100 * time.Millisecond
)

// shared returns a function that starts work at its first call, and waits for the result.
func shared[T any](work func() (T, error)) func(context.Context) (T, error) {
	var result T
	var err error
	done := make(chan struct{})
	start := sync.OnceFunc(func() {
		go func() {
			defer close(done)
			result, err = work()
		}()
	})
	return func(ctx context.Context) (none T, _ error) {
		start()
		select {
		case <-done:
			return result, err
		case <-ctx.Done():
			return none, ctx.Err()
		}
	}
}

// inquiry has the parts of the evidence, each of which is fetched when a question first needs it.
type inquiry struct {
	way   succession
	begun time.Time
	has   func(context.Context) (gtid.Set, error)
	logs  []func(context.Context) (binlog.Authors, error) // each reaches further back
	tail  func(context.Context) (string, error)
}

func (svc *Service) newInquiry(s *raftfsm.State, way succession) *inquiry {
	q := &inquiry{way: way, begun: time.Now()}
	q.has = shared(func() (gtid.Set, error) {
		ctx, cancel := context.WithTimeout(context.Background(), queryTimeout)
		defer cancel()
		replica := svc.env.Node().Admin.Replica
		executed, err := replica.WaitExecuted(ctx, s.Floor)
		if way.again {
			return s.Floor, err
		}
		return s.Floor.Union(executed.Only(way.uuid)), err // on MariaDB, administrators can write after the final position
	})
	for _, tail := range []int64{shortTail, longTail} {
		q.logs = append(q.logs, shared(func() (binlog.Authors, error) { return svc.readLog(way.node == svc.env.ID, tail), nil }))
	}
	q.tail = shared(func() (string, error) {
		ctx, cancel := context.WithTimeout(context.Background(), tailTimeout)
		defer cancel()
		has, err := q.has(ctx)
		if err != nil || way.again {
			return "", err
		}
		for {
			if why := svc.tailHolder(way, has); why == "" || !wait.Sleep(ctx, tailRetry) {
				return why, nil
			}
		}
	})
	return q
}

func (q *inquiry) answer(ctx context.Context, c routing.Commit, opened time.Time) (out routing.Outcome, err error) {
	e := evidence{succession: q.way}
	e.has, err = q.has(ctx)
	if err != nil {
		return out, err
	}
	for _, read := range q.logs {
		if e.decide(c, opened).Why != whyIncomplete {
			break
		}
		e.log, err = read(ctx)
		if err != nil {
			return out, err
		}
	}
	if out = e.decide(c, opened); !out.RolledBack {
		return out, nil
	}
	e.tail, err = q.tail(ctx)
	return e.decide(c, opened), err
}

// readLog reads the end of the server's own binary log, or of its relay log.
func (svc *Service) readLog(own bool, tail int64) binlog.Authors {
	admin := svc.env.Node().Admin
	logs, list := &svc.relay, admin.Replica.RelayPaths
	if own {
		logs, list = new(heldLogs), admin.Binlogs.Paths
		defer logs.close()
	}
	paths, unlisted := list()
	logs.update(time.Now(), paths)
	authors, err := logs.read(tail)
	if err = errors.Join(unlisted, err); err != nil {
		svc.env.Log.Warn("cannot read a log: routers may close the sessions whose commits were interrupted", "err", err)
	}
	return authors
}

// holding is what a server has received or executed.
type holding struct {
	GTIDs gtid.Set `json:"gtids"`
	// Source is the server from which it may receive more, or "".
	Source string `json:"source,omitempty"`
}

// tailHolder names a replica that may have more of the former primary's transactions than has, or returns "". A replica
// that the failover did not seal could apply them, follow the new primary, and be promoted next.
func (svc *Service) tailHolder(way succession, has gtid.Set) string {
	s := svc.env.Cluster.CachedState()
	return cmp.Or(rpc.FanOut(s.DataMembers(), func(m raftfsm.Member) string {
		if m.ID == way.node || m.ID == svc.env.ID {
			return ""
		}
		switch holds, err := rpc.CallWithin[holding](context.Background(), peerTimeout, svc.env.HTTP, m.Address, api.PathHolds, nil); {
		case err != nil && s.Rebuilding(m.ID):
		case err != nil:
			return m.Name + " does not report which transactions it has"
		case holds.Source == way.uuid:
			return m.Name + " can still receive transactions from the former primary"
		case !has.Contains(holds.GTIDs.Only(way.uuid)):
			return m.Name + " has transactions of the former primary that the primary lacks"
		}
		return ""
	})...)
}
