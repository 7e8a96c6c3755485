// This file creates the replication channel, or points it at another source without losing the relay log.

package mysqlctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl/flavor"
)

// Follow makes the server a replica of src: read-only, semi-sync source off, one channel with
// auto-positioning, the receiver connected and acknowledging according to ack, and the applier running.
// It changes only what differs.
//
// An existing channel is repointed in 20 to 30 ms by stopping only the receiver. With both threads
// stopped, CHANGE REPLICATION SOURCE would discard unapplied transactions, so a stopped applier is
// started first. A server without flavor.KeepsRelayLog applies its whole relay log first. If the applier has failed
// with transactions left to apply, the error is ErrApplier.
//
// A channel that the server cannot open (its repository and relay logs disagree) is recreated only if
// ack is false, because an acker may hold the only copy of a transaction.
//
// It returns ErrNotFenced and ErrWaitingCommits if the server may be a primary with commits in
// progress, and ErrNotConnected if the channel is set up but the source has not answered within ctx.
func (s *Replica) Follow(ctx context.Context, src Source, ack bool) error {
	if err := s.source.dismissWriters(ctx); err != nil {
		return fmt.Errorf("follow: %w", err)
	}
	// Fence first to prove that no commit is waiting, because disabling semi-sync would return OK for such a commit.
	if err := s.source.Fence(ctx); err != nil {
		return fmt.Errorf("follow: %w", err)
	}
	if err := s.conn.awaitPending(ctx, flavor.ChangesChannel|flavor.ChangesSource); err != nil {
		return fmt.Errorf("follow: %w", err)
	}
	st, err := s.monitor.Status(ctx)
	if err != nil {
		return fmt.Errorf("follow: %w", err)
	}
	// transaction_read_only also applies to replication threads, and would keep them from recording their position.
	if err := s.conn.exec(ctx, "SET GLOBAL "+s.conn.flavor().Name(flavor.TransactionReadOnly)+" = OFF"); err != nil {
		return fmt.Errorf("follow: %w", err)
	}
	known := true
	if st.Replica != nil && follows(st.Replica, src) { // a channel to a different source is reconfigured anyway, so its TLS settings need no check
		if known, err = s.verifies(ctx, src.Trust); err != nil {
			return fmt.Errorf("follow: %w", err)
		}
	}
	switch r := st.Replica; {
	case r == nil:
		err = s.followFirst(ctx, src, ack)
	case r.Channels > 1:
		err = fmt.Errorf("%w: %d", ErrChannels, r.Channels)
	case !r.AutoPos && !ack: // the channel was set up before GTIDs were enabled
		st.Replica = nil // the applier is removed with the channel
		if err = s.DiscardReceived(ctx); err == nil {
			err = s.followFirst(ctx, src, ack)
		}
	case !r.AutoPos:
		err = fmt.Errorf("%w: the replication channel does not use GTID auto-positioning: reset the channel first", ErrApplier)
	case follows(r, src) && known:
		err = s.followOn(ctx, st, ack)
	default:
		err = s.repoint(ctx, src, ack)
	}
	if !ack && flavor.Is(err, flavor.ChannelUnreadable) { // no commit depends on this replica's relay log
		st.Replica = nil
		if err = s.discardUnreadable(ctx); err == nil {
			err = s.followFirst(ctx, src, ack)
		}
	}
	if !src.Probe && (err == nil || errors.Is(err, ErrNotConnected) && ctx.Err() == nil) { // apply what was received even if the source is unreachable
		err = errors.Join(err, s.delayAndApply(ctx, st))
	}
	if err != nil {
		return fmt.Errorf("follow %s:%d: %w", src.Host, src.Port, err)
	}
	return nil
}

// delayAndApply starts the applier once the channel has its delay, because what it applies too early cannot be undone.
func (s *Replica) delayAndApply(ctx context.Context, st Status) error {
	if err := s.delay(ctx, &st); err != nil {
		return err
	}
	return s.startApplying(ctx, st)
}

// restoreDelay gives a new channel the delay of the one that was discarded, which an operator may have set by hand.
func (s *Replica) restoreDelay(ctx context.Context) error {
	delay := time.Duration(s.removedDelay.Load())
	if delay == 0 {
		return nil
	}
	if err := s.changeChannel(ctx, s.conn.flavor().SetDelay(delay)); err != nil {
		return err
	}
	s.removedDelay.Store(0)
	return nil
}

// delay sets the replication delay if the channel lacks it, as it does when it is new or after a clone. Without a configured
// delay, it sets that of a discarded channel, in case restoreDelay was interrupted.
func (s *Replica) delay(ctx context.Context, st *Status) error {
	wanted := cmp.Or(s.cfg.Delay, time.Duration(s.removedDelay.Load()))
	if wanted == 0 || st.Replica != nil && st.Replica.Delay == wanted {
		s.removedDelay.Store(0)
		return nil
	}
	fl := s.conn.flavor()
	stop := relayPolicyOf(fl).stopForDelay()
	if err := s.changeChannel(ctx, fl.StopReplica(stop), fl.SetDelay(wanted)); err != nil {
		return err
	}
	s.removedDelay.Store(0)
	if st.Replica != nil {
		st.Replica.SQLState = "No"
	}
	if stop == flavor.BothThreads {
		return s.startThread(ctx, flavor.ReceiverThread)
	}
	return nil
}

// KeepDelay applies the configured replication delay to a running replica.
func (s *Replica) KeepDelay(ctx context.Context) error {
	if s.cfg.Delay == 0 {
		return nil
	}
	st, err := s.monitor.Status(ctx)
	if err != nil || st.Replica == nil || st.Replica.Delay == s.cfg.Delay || st.Replica.SQLState != "Yes" {
		return err
	}
	return errors.Join(s.delay(ctx, &st), s.startApplier(ctx))
}

const (
	// ackersLeave is how long a source may keep listing a semi-sync replica that has disconnected.
	ackersLeave = 1500 * time.Millisecond
	ackersPoll  = 50 * time.Millisecond
	// ackListenerLinger is how long a source keeps listening for acknowledgements after its last semi-sync replica has left.
	ackListenerLinger = 1050 * time.Millisecond

	// MaxFollowDelay is about how long a former primary waits before it follows a new source.
	// Callers that wait for it to catch up derive their timeouts from this.
	MaxFollowDelay = ackersLeave + ackListenerLinger
)

// awaitAckListenerIdle waits until a former primary stops listening for semi-sync acknowledgements. It
// gives up after ackersLeave if a semi-sync replica stays connected.
func (s *Replica) awaitAckListenerIdle(ctx context.Context) error {
	for end := time.Now().Add(ackersLeave); time.Now().Before(end); {
		st, err := s.monitor.Status(ctx)
		if err != nil {
			return err
		}
		if !st.hasAckers() {
			wait.Sleep(ctx, ackListenerLinger)
			break
		}
		wait.Sleep(ctx, ackersPoll)
	}
	return ctx.Err()
}

func (st *Status) hasAckers() bool {
	return slices.ContainsFunc(st.DumpThreads, func(d DumpThread) bool { return d.SemiSync })
}

// startApplying disables the source side of semi-sync and starts the applier. On a former primary, it first waits
// until mysqld stops listening for acknowledgements. Disabling semi-sync sooner would block logins and reads of
// global variables for up to a second, which would delay clients that search for the new primary.
func (s *Replica) startApplying(ctx context.Context, st Status) error {
	if st.Source.Enabled {
		if st.hasAckers() && s.conn.flavor().Has(flavor.AckListenerLingers) {
			if err := s.awaitAckListenerIdle(ctx); err != nil {
				return err
			}
		}
		if err := s.source.ConfigureSource(ctx, 0); err != nil {
			return err
		}
	}
	return s.policy().resumeApplier(ctx, s, st)
}

// follows reports whether the channel is configured for src. The password cannot be read back, so a
// channel whose login is denied counts as not configured.
func follows(r *ReplicaStatus, src Source) bool {
	denied := r.IOState != "Yes" && r.IOError.Class() == flavor.AccessDenied
	// Outdated DNS can lead the receiver to another server, where it would stay for as long as the connection lasts.
	misdirected := r.IOState == "Yes" && src.UUID != "" && r.SourceUUID != "" && r.SourceUUID != src.UUID
	return r.SourceHost == src.Host && r.SourcePort == src.Port && r.User == src.User && !denied && !misdirected
}

// changeSource points the channel at src, with the TLS verification that src.Trust asks for.
func (s *Replica) changeSource(ctx context.Context, statement func(Source, *flavor.TLS) string, src Source) error {
	var verify *flavor.TLS
	if src.Trust != nil {
		if err := s.SaveTrust(*src.Trust); err != nil {
			return err
		}
		settings := channelTLS(*src.Trust)
		verify = &settings
	}
	return s.changeChannel(ctx, statement(src, verify))
}

// followFirst creates the replication channel on a server that has none, and starts the receiver.
func (s *Replica) followFirst(ctx context.Context, src Source, ack bool) error {
	if err := s.settlePosition(ctx); err != nil { // so that a former primary's writes are not taken for its applier's
		return err
	}
	pos, err := s.Position(ctx)
	if err != nil {
		return err
	}
	if err := s.applied.NoteNewChannel(ctx, pos.Executed); err != nil { // likewise in an encrypted log
		return err
	}
	// Set the position first, because with a channel the server would count a stale one as executed.
	if err := s.resumeByGTID(ctx); err != nil {
		return err
	}
	if err := s.changeSource(ctx, s.conn.flavor().CreateChannel, src); err != nil {
		return err
	}
	if err := s.restoreDelay(ctx); err != nil {
		return err
	}
	if err := s.setAckFlag(ctx, ack); err != nil {
		return err
	}
	return s.startReceiver(ctx, ack)
}

// followOn starts the stopped receiver of a correctly configured channel.
func (s *Replica) followOn(ctx context.Context, st Status, ack bool) error {
	if err := s.SetReplicaAck(ctx, ack); err != nil {
		return err
	}
	if st.Replica.IOState == "No" {
		return s.startReceiver(ctx, ack)
	}
	return nil
}

// repoint points an existing channel at another source.
func (s *Replica) repoint(ctx context.Context, src Source, ack bool) error {
	before, err := s.SealReplica(ctx)
	if err != nil {
		return err
	}
	if err := s.policy().keepReceived(ctx, s); err != nil {
		return err
	}
	if err := s.LogPassed(ctx); err != nil { // commits may be waiting for this replica
		s.log.Warn("this replica may lack a GTID that changes no rows", "err", err)
	}
	if err := s.changeSource(ctx, s.conn.flavor().RepointChannel, src); err != nil {
		return err
	}
	if err := s.setAckFlag(ctx, ack); err != nil {
		return err
	}
	after, err := s.Position(ctx)
	if err != nil {
		return err
	}
	if lost := before.All().Minus(after.All()); !lost.IsEmpty() && !s.policy().fetchesAgain(s.cfg.Delay) {
		// The applier stopped just before the change, so mysqld discarded the relay log. This replica must not acknowledge.
		return errors.Join(fmt.Errorf("%w: %s", ErrReceivedLost, lost), s.setAckFlag(ctx, false))
	}
	return s.startReceiver(ctx, ack)
}
