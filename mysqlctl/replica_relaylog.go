package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl/flavor"
)

// This file keeps the relay log of a server that lacks flavor.KeepsRelayLog. On an acker, that log may hold the
// only copy of an acknowledged transaction. Every start of a replication thread goes through startThread.

// startThread starts the receiver or the applier, and loses no received transaction.
func (s *replicaRole) startThread(ctx context.Context, thread flavor.Threads) error {
	// A thread that is being stopped still shows as running, but would be gone when the other one starts.
	if err := s.conn.awaitPending(ctx, flavor.ChangesChannel); err != nil {
		return err
	}
	if thread == flavor.ReceiverThread {
		if started, err := s.receiveToRefill(ctx); started || err != nil {
			return err
		}
	}
	if err := s.protectRelayLog(ctx, thread); err != nil {
		return err
	}
	defer s.relay.discarding()()
	return s.conn.exec(ctx, s.conn.flavor().StartReplica(thread))
}

// protectRelayLog prepares the start of a thread. If both threads are stopped and the relay log is not applied yet,
// it makes the applier continue in that log, and lets the receiver start only when the applier has finished. A
// delayed replica never acknowledges, so it fetches its relay log again instead.
func (s *replicaRole) protectRelayLog(ctx context.Context, thread flavor.Threads) error {
	fl := s.conn.flavor()
	if fl.Has(flavor.KeepsRelayLog) {
		return nil
	}
	a, err := fl.ApplierStatus(ctx, s.conn.read)
	switch {
	case err != nil:
		return err
	case a.Receivers > 0, a.Running > 0 && (thread == flavor.ApplierThread || !a.ByPosition && a.Error.Number == 0):
		return nil // the running thread keeps the relay log, but an applier with an error is about to stop
	case thread == flavor.ReceiverThread:
		if err := s.finishRelayLog(ctx); err != nil {
			return err
		}
		return s.resumeByGTID(ctx)
	case s.cfg.Delay > 0:
		return s.resumeByGTID(ctx)
	}
	relay, err := s.relay.readRelay(a.Executed)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrApplier, err)
	}
	if relay.File == "" {
		return s.resumeByGTID(ctx)
	}
	s.log.Info("applying the relay log before replication starts", "transactions", a.Executed.Union(relay.Received).Beyond(a.Executed))
	at := flavor.RelayPosition{File: relay.File, Offset: relay.Offset, SourceFile: relay.SourceFile, SourceOffset: relay.SourceOffset}
	return s.changeChannel(ctx, fl.ApplyRelayLog(at)...)
}

// finishRelayLog applies the relay log of a stopped receiver, and stops the applier. After that, nothing is lost
// if the server discards the log.
func (s *replicaRole) finishRelayLog(ctx context.Context) error {
	if s.cfg.Delay == 0 {
		if _, err := s.Drain(ctx); err != nil {
			return fmt.Errorf("apply the relay log: %w", err)
		}
	}
	return s.StopApplier(ctx)
}

func (s *replicaRole) resumeByGTID(ctx context.Context) error {
	statements, err := s.conn.flavor().ResumeByGTID(ctx, s.conn.read)
	if err != nil {
		return err
	}
	return s.changeChannel(ctx, statements...)
}

// changeChannel runs statements that change or remove the replication channel.
func (s *replicaRole) changeChannel(ctx context.Context, statements ...string) error {
	defer s.relay.discarding()()
	for _, statement := range statements {
		if err := s.conn.execUninterrupted(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

const (
	// sourceCatchUp is how long a replica keeps asking a source that lacks its last transaction.
	sourceCatchUp = time.Second
	refusedRetry  = 20 * time.Millisecond
)

// errSourceBehind means that the source refuses a replica whose last transaction it does not have.
var errSourceBehind = errors.New("the source lacks this replica's last transaction")

// startReceiver starts the receiver, and waits until it is connected with semi-sync on or off, as ack requests.
// The target of a switchover may be a moment behind this replica, and MariaDB then refuses the replica.
func (s *replicaRole) startReceiver(ctx context.Context, ack bool) error {
	for end := time.Now().Add(sourceCatchUp); ; {
		if err := s.startThread(ctx, flavor.ReceiverThread); err != nil {
			return err
		}
		err := s.awaitReceiver(ctx, ack)
		if !errors.Is(err, errSourceBehind) || time.Now().After(end) || !wait.Sleep(ctx, refusedRetry) {
			return err
		}
	}
}
