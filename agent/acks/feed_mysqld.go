// This file makes mysqld fetch and apply, before a promotion, the transactions that only the agent's log has.

package acks

import (
	"context"
	"fmt"
	"sync"
	"time"

	"ha/agent/acks/agentlog"
	"ha/agent/node"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
)

// Drain has mysqld apply all received transactions, including those that only the agent has.
func (s *Server) Drain(ctx context.Context) (gtid.Set, error) {
	if err := s.Feed(ctx); err != nil {
		return *s.executed.Load(), err
	}
	return s.md.Replica.Drain(ctx)
}

// Feed has mysqld receive the transactions that only the agent has.
func (s *Server) Feed(ctx context.Context) error { return s.feed(ctx, gtid.Set{}) }

// Skip has mysqld apply all received transactions, except those in set that only the agent has. It then moves the files
// of the agent's log aside, where an operator can still read them. If there is nothing to skip, it does nothing.
func (s *Server) Skip(ctx context.Context, set gtid.Set) error {
	pos, err := s.md.Replica.Position(ctx)
	if err != nil || s.agentOnly(pos).Intersect(set).IsEmpty() {
		return err
	}
	if err := s.feed(ctx, set); err != nil {
		return err
	}
	executed, err := s.md.Replica.Drain(ctx)
	if err != nil {
		return err
	}
	defer s.lock.acquire()()
	if has, _ := s.own.Position(); !has.Minus(set).Ahead(executed).IsEmpty() {
		return fmt.Errorf("mysqld has not applied transactions %s from the agent's own log", has.Minus(set).Beyond(executed))
	}
	s.log.Warn("skipping transactions that an earlier failover abandoned; their files are kept", "gtid", set, "below", s.cfg.Log.Dir)
	return s.own.Reset(executed)
}

// feed has mysqld receive the transactions that only the agent has, except those in skip.
func (s *Server) feed(ctx context.Context, skip gtid.Set) error {
	pos, err := s.md.Replica.Position(ctx)
	if err != nil {
		return err
	}
	if missing := s.agentOnly(pos).Minus(skip); !pos.All().Contains(missing) {
		s.own.Omit(skip)
		s.executed.Store(&pos.Executed)
		if err := s.fetchMissing(ctx, missing); err != nil {
			return fmt.Errorf("mysqld cannot fetch transactions %s from the agent's own log: %w", missing, err)
		}
	} else if s.logServer.end() { // the transfer that an earlier call began has finished meanwhile
		_, err = s.md.Replica.SealReplica(ctx)
	}
	return err
}

// fetchMissing has mysqld replicate the missing transactions from the agent's log.
func (s *Server) fetchMissing(ctx context.Context, missing gtid.Set) error {
	began := time.Now()
	port, err := s.logServer.begin(ctx, s.own)
	if err != nil {
		return err
	}
	if err := node.Fetch(ctx, s.md.Replica, s.md.Monitor, s.ownSource(port), missing); err != nil {
		return err
	}
	s.logServer.end()
	s.log.Info("mysqld fetched missing transactions from the agent's log", "gtid", missing, "took", time.Since(began).Round(time.Millisecond))
	return nil
}

// ownSource returns the agent's log on the given port as a source for mysqld.
func (s *Server) ownSource(port int) mysqlctl.Source {
	src := mysqlctl.Source{Host: s.cfg.Log.Host, Port: port}
	src.User, src.Password = s.cfg.Account()
	return src
}

// logServer serves the agent's log to the local mysqld. It keeps serving after an order times out, so that
// the next order does not have to transfer a large transaction again from its first byte.
type logServer struct {
	mu   sync.Mutex
	port int
	stop func() // nil while the log is not served
}

func (l *logServer) begin(ctx context.Context, log *agentlog.Log) (port int, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stop == nil {
		l.port, l.stop, err = log.Listen(context.WithoutCancel(ctx), 0)
	}
	return l.port, err
}

// end stops serving the agent's log to mysqld, and reports whether the log was being served.
func (l *logServer) end() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stop == nil {
		return false
	}
	l.stop()
	l.stop = nil
	return true
}
