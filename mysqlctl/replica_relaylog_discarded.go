// This file has the relayPolicy of MariaDB, which applies the relay log before a start or a change of source would
// discard it.

package mysqlctl

import (
	"context"
	"fmt"
	"time"

	"ha/mysqlctl/applied"
	"ha/mysqlctl/flavor"
)

// discardedRelayLog is the relayPolicy of a server that discards its relay log when a replication thread starts
// while both are stopped, and when its channel is changed. Its steps for MEMORY tables are in memory_catchup.go.
type discardedRelayLog struct{}

func (p discardedRelayLog) start(ctx context.Context, s *Replica, thread flavor.Threads) error {
	if thread == flavor.ReceiverThread {
		if started, err := p.receiveToRefill(ctx, s); started || err != nil {
			return err
		}
	}
	if err := p.protectRelayLog(ctx, s, thread); err != nil {
		return err
	}
	return s.execStart(ctx, s.conn.flavor().StartReplica(thread))
}

// protectRelayLog prepares the start of a thread. If both threads are stopped and the relay log is not applied yet,
// it makes the applier continue in that log, and lets the receiver start only when the applier has finished. A
// delayed replica never acknowledges, so it fetches its relay log again instead. It also clears a skip counter,
// which would drop the next transaction; a running applier is stopped for that before the receiver starts.
func (p discardedRelayLog) protectRelayLog(ctx context.Context, s *Replica, thread flavor.Threads) error {
	fl := s.conn.flavor()
	a, err := fl.ApplierStatus(ctx, s.conn.read)
	if err == nil && a.Skips && a.Running == 0 {
		s.log.Warn("setting sql_slave_skip_counter to 0, because a replica must not skip changes")
		err = s.changeChannel(ctx, fl.ClearSkipCounter()...)
	}
	switch {
	case err != nil:
		return err
	case a.Receivers > 0, a.Running > 0 && (thread == flavor.ApplierThread || !a.ByPosition && !a.Skips && a.Error.Number == 0):
		return nil // the running thread keeps the relay log, but an applier with an error is about to stop
	case thread == flavor.ReceiverThread:
		if err := p.finishRelayLog(ctx, s); err != nil {
			return err
		}
		return s.resumeByGTID(ctx)
	case s.cfg.Delay > 0:
		return s.resumeByGTID(ctx)
	}
	if _, mismatched := s.Mismatch(); mismatched {
		a.Executed = applied.Recorded(a)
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
func (discardedRelayLog) finishRelayLog(ctx context.Context, s *Replica) error {
	if s.cfg.Delay == 0 {
		if _, err := s.Drain(ctx); err != nil {
			return fmt.Errorf("apply the relay log: %w", err)
		}
	}
	if err := s.StopApplier(ctx); err != nil {
		return err
	}
	return s.settlePosition(ctx)
}

// resumeApplier ignores the earlier status, because the applier may have been stopped since.
func (discardedRelayLog) resumeApplier(ctx context.Context, s *Replica, _ Status) error {
	return s.startApplier(ctx)
}

func (p discardedRelayLog) keepReceived(ctx context.Context, s *Replica) error {
	return p.finishRelayLog(ctx, s)
}

func (discardedRelayLog) fetchesAgain(delay time.Duration) bool { return delay != 0 }

func (discardedRelayLog) stopForDelay() flavor.Threads { return flavor.BothThreads }
