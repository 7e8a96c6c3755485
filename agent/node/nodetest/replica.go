package nodetest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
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
		if !s.connected() && s.ioErr.Number != 0 {
			return false, fmt.Errorf("%w: %s", mysqlctl.ErrNotConnected, s.ioErr.Text)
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
	if err := s.emptyRelayLog(ctx, src); err != nil {
		return err
	}
	err := s.change(ctx, "Follow", func() error {
		if !reflect.DeepEqual(s.Source, src) || s.Ack != ack || !s.Receiving {
			s.disconnect()
			s.Source = src
			s.Receiving = true
			s.ioErr = mysqlctl.ReplicaError{}
			s.setAck(ack)
		}
		s.ReadOnly, s.applying = true, true
		s.createRelayLog()
		return nil
	})
	if err != nil {
		return err
	}
	if err := s.awaitWillingSource(ctx); err != nil {
		return err
	}
	s.Set(func(s *State) { s.requireAcks(0) })
	return nil
}

// setAck prepares the receiver's next connection. The relay log is synced before the receiver acknowledges.
func (s *State) setAck(ack bool) {
	s.Ack, s.retryAt = ack, time.Time{}
	if ack {
		s.unsynced = 0
	}
}

// SetReplicaAck sets whether the receiver acknowledges, and reconnects it if necessary.
func (s *Server) SetReplicaAck(ctx context.Context, ack bool) error {
	receiving := false
	err := s.change(ctx, fmt.Sprintf("SetReplicaAck-%v", ack), func() error {
		if s.Ack != ack {
			s.disconnect()
			s.setAck(ack)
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
	takes, receiving := s.SealFor+s.sealDelay(), s.Receiving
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

func (s *State) position() mysqlctl.Position {
	p := mysqlctl.Position{Executed: s.Executed, Received: s.Received, ServerUUID: s.UUID}
	if s.group.MariaDB { // a commit counts before it is acknowledged
		p.Executed = p.Executed.Union(s.Logged)
	}
	return p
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

// RemoveCopiedChannel is DiscardReceived, because this server has no replication delay.
func (s *Server) RemoveCopiedChannel(ctx context.Context) error { return s.DiscardReceived(ctx) }

// DiscardReceived removes the channel and its unapplied transactions.
func (s *Server) DiscardReceived(ctx context.Context) error {
	return s.change(ctx, "DiscardReceived", s.removeChannel)
}

func (s *State) removeChannel() error {
	s.disconnect()
	s.Receiving = false
	s.applying = false
	s.Source = mysqlctl.Source{}
	s.relay = nil
	s.Received = gtid.Set{}
	if s.networked() {
		s.sourceUUID = ""
		return os.RemoveAll(s.relayLogFile())
	}
	return nil
}

// DiscardRelayLog runs STOP REPLICA and RESET REPLICA without the agent's knowledge.
func (s *Server) DiscardRelayLog() {
	s.Set(func(s *State) {
		if !s.Running || s.Source.Host == "" {
			return
		}
		source := s.Source
		if err := s.removeChannel(); err != nil {
			s.group.t.Error(err)
		}
		s.Source = source
	})
}

// relayLogFile returns the path of an empty file that exists as long as the same relay log does.
func (s *State) relayLogFile() string { return filepath.Join(s.Dir, "relay.000001") }

func (s *State) createRelayLog() {
	if !s.networked() {
		return
	}
	f, err := os.OpenFile(s.relayLogFile(), os.O_CREATE, 0o640)
	if err == nil { // there is no directory while a rebuild swaps it
		_ = f.Close()
	}
}

// NewestRelayLog returns "" for a server that runs alone.
func (s *Server) NewestRelayLog() (string, error) {
	if !s.networked() {
		return "", nil
	}
	return s.relayLogFile(), nil
}
