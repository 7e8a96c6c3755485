package acks

import (
	"context"
	"time"

	"ha/agent/node/mysqld"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// Mysqld returns the server that the node must use: the wrapped one, with the methods of s in the place of its own.
func (s *Server) Mysqld() *mysqld.Server {
	md := *s.md
	md.Lifecycle = lifecycle{md.Lifecycle, s}
	md.Files = files{md.Files, s}
	md.Monitor = monitor{md.Monitor, s}
	md.Replica = replica{md.Replica, s}
	md.AgentLog = s
	return &md
}

// WithoutLog returns the replica that knows only its relay log.
func (s *Server) WithoutLog() mysqld.Replica { return s.md.Replica }

// InspectSource asks a source what it has committed, and whether it accepts writes and waits for acknowledgements.
func (s *Server) InspectSource(ctx context.Context, src raftfsm.Source, connectWithin time.Duration) (*raftfsm.SourceState, error) {
	return s.own.InspectSource(ctx, src, connectWithin)
}

type lifecycle struct {
	mysqld.Lifecycle
	s *Server
}

func (l lifecycle) Start(ctx context.Context) error { return l.s.Start(ctx) }

type files struct {
	mysqld.Files
	s *Server
}

func (f files) OfflineReceived() (gtid.Set, error) { return f.s.OfflineReceived() }

type monitor struct {
	mysqld.Monitor
	s *Server
}

func (m monitor) Status(ctx context.Context) (mysqlctl.Status, error) { return m.s.Status(ctx) }

type replica struct {
	mysqld.Replica
	s *Server
}

func (r replica) Position(ctx context.Context) (mysqlctl.Position, error) { return r.s.Position(ctx) }
func (r replica) SetReplicaAck(ctx context.Context, ack bool) error {
	return r.s.SetReplicaAck(ctx, ack)
}
func (r replica) DiscardReceived(ctx context.Context) error   { return r.s.DiscardReceived(ctx) }
func (r replica) ResetReplica(ctx context.Context) error      { return r.s.ResetReplica(ctx) }
func (r replica) Drain(ctx context.Context) (gtid.Set, error) { return r.s.Drain(ctx) }

func (r replica) RemoveCopiedChannel(ctx context.Context) error { return r.s.RemoveCopiedChannel(ctx) }

func (r replica) Follow(ctx context.Context, src mysqlctl.Source, ack bool) error {
	return r.s.Follow(ctx, src, ack)
}

func (r replica) SealReplica(ctx context.Context) (mysqlctl.Position, error) {
	return r.s.SealReplica(ctx)
}
