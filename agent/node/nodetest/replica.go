package nodetest

import (
	"context"
	"fmt"
	"reflect"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
)

// connected reports whether the receiver has a connection to its source.
func (s *State) connected() bool { return s.link != nil || s.Receiving && !s.networked() }

// awaitConnection waits until a running receiver has connected or failed to connect.
func (s *Server) awaitConnection(ctx context.Context) error {
	return s.await(ctx, func() (bool, error) {
		if !s.connected() && s.ioErr != "" {
			return false, fmt.Errorf("%w: %s", mysqlctl.ErrNotConnected, s.ioErr)
		}
		return s.connected(), nil
	})
}

// Follow makes the server a read-only replica of src.
func (s *Server) Follow(ctx context.Context, src mysqlctl.Source, ack bool) error {
	if s.networked() { // clients may be writing
		if err := s.Fence(ctx); err != nil {
			return err
		}
	}
	s.delay(10 * time.Millisecond)
	err := s.change(ctx, "Follow", func() error {
		if !reflect.DeepEqual(s.Source, src) || s.Ack != ack || !s.Receiving {
			s.disconnect()
			s.Source, s.Ack, s.Receiving, s.ioErr, s.retryAt = src, ack, true, "", time.Time{}
		}
		s.ReadOnly, s.applying = true, true
		return nil
	})
	if err != nil {
		return err
	}
	if err := s.awaitConnection(ctx); err != nil {
		return err
	}
	s.Set(func(s *State) { s.requireAcks(0) })
	return nil
}

// SetReplicaAck sets whether the receiver acknowledges, and reconnects it if necessary.
func (s *Server) SetReplicaAck(ctx context.Context, ack bool) error {
	receiving := false
	err := s.change(ctx, fmt.Sprintf("SetReplicaAck-%v", ack), func() error {
		if s.Ack != ack {
			s.disconnect()
			s.Ack, s.retryAt = ack, time.Time{}
		}
		receiving = s.Receiving
		return nil
	})
	if err != nil || !receiving {
		return err
	}
	return s.awaitConnection(ctx)
}

// SealReplica stops the receiver.
func (s *Server) SealReplica(ctx context.Context) (p mysqlctl.Position, err error) {
	unlock := s.lock()
	takes, receiving := s.SealFor, s.Receiving
	unlock()
	if receiving && takes > 0 && !wait.Sleep(ctx, takes) {
		return p, ctx.Err()
	}
	err = s.change(ctx, "SealReplica", func() error {
		s.Receiving, p = false, s.position()
		s.disconnect()
		return nil
	})
	return p, err
}

// Position returns what the server has executed and received.
func (s *Server) Position(ctx context.Context) (p mysqlctl.Position, err error) {
	err = s.read(ctx, "Position", func() { p = s.position() })
	return p, err
}

// CurrentPosition is like Position, but ignores faults and also works on a stopped server.
func (s *Server) CurrentPosition() mysqlctl.Position {
	defer s.lock()()
	return s.position()
}

func (d *Data) position() mysqlctl.Position {
	return mysqlctl.Position{Executed: d.Executed, Received: d.Received, ServerUUID: d.UUID}
}

// Drain applies all received transactions.
func (s *Server) Drain(ctx context.Context) (gtid.Set, error) {
	var received gtid.Set
	err := s.change(ctx, "Drain", func() error {
		if s.Source.Host == "" && len(s.relay) > 0 {
			return mysqlctl.ErrApplier
		}
		s.applying, received = s.Source.Host != "", s.Received
		if !s.networked() {
			s.Executed = s.Executed.Union(received)
		}
		return nil
	})
	if err != nil {
		return s.CurrentPosition().Executed, err
	}
	return s.WaitExecuted(ctx, received)
}

// WaitReceived waits until the server has received or executed set.
func (s *Server) WaitReceived(ctx context.Context, set gtid.Set) error {
	if err := s.read(ctx, "Position", nil); err != nil {
		return err
	}
	return s.await(ctx, func() (bool, error) { return s.position().All().Contains(set), nil })
}

// WaitExecuted waits until the server has executed set.
func (s *Server) WaitExecuted(ctx context.Context, set gtid.Set) (executed gtid.Set, err error) {
	if err = s.read(ctx, "wait", nil); err == nil {
		err = s.await(ctx, func() (bool, error) { executed = s.Executed; return executed.Contains(set), nil })
	}
	return executed, err
}

// StopApplier stops the applier.
func (s *Server) StopApplier(ctx context.Context) error {
	return s.change(ctx, "StopApplier", func() error { s.applying = false; return nil })
}

// ResetReplica removes the channel, unless it has transactions to apply.
func (s *Server) ResetReplica(ctx context.Context) error {
	return s.change(ctx, "ResetReplica", func() error {
		if len(s.relay) > 0 {
			return mysqlctl.ErrApplier
		}
		return s.removeChannel()
	})
}

// DiscardReceived removes the channel and its unapplied transactions.
func (s *Server) DiscardReceived(ctx context.Context) error {
	return s.change(ctx, "DiscardReceived", s.removeChannel)
}

func (s *State) removeChannel() error {
	s.disconnect()
	s.Receiving, s.applying, s.Source, s.relay, s.Received = false, false, mysqlctl.Source{}, nil, gtid.Set{}
	if s.networked() {
		s.sourceUUID = ""
	}
	return nil
}
