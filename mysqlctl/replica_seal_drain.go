// This file stops a replica from receiving and acknowledging (seal), and applies its relay log (drain).

package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// drainSlice is how long Drain waits between checks of the applier's health.
const drainSlice = 50 * time.Millisecond

// applierStopGrace is how long the applier may take to stop before its threads are killed. Without a
// partial transaction it takes 2 to 4 ms.
const applierStopGrace = 40 * time.Millisecond

// nontransactionalGrace is how long an applier may go on before it is stopped inside a change that it cannot roll back.
const nontransactionalGrace = time.Second

// Position reads the GTIDs that the server has received, and then those that it has executed. The sets
// can still grow unless the receiver and writes have been stopped: see SealReplica and Fence.
func (s *Replica) Position(ctx context.Context) (Position, error) {
	pos, _, err := s.position(ctx)
	return pos, err
}

// position also returns the number of running receivers.
func (s *Replica) position(ctx context.Context) (pos Position, receivers int, err error) {
	pos, receivers, err = s.conn.flavor().Position(ctx, s.conn.read)
	if err == nil && pos.Partial {
		pos.Partial = false
		pos.Received, err = s.relay.completeReceived(pos.Received, pos.Executed)
	}
	return pos, receivers, err
}

// SealReplica stops the receiver of every channel, confirms that, and then reads the position. Nothing
// is acknowledged afterwards, so the position is final. The applier keeps running. It takes 5 ms, and
// returns ErrNotSealed if a receiver still runs.
func (s *Replica) SealReplica(ctx context.Context) (Position, error) {
	fl := s.conn.flavor()
	if err := s.conn.awaitPending(ctx, flavor.StartsReceiver); err != nil {
		return Position{}, fmt.Errorf("stop receiver: %w", err)
	}
	if len(s.conn.pending.with(flavor.ChangesChannel)) > 0 { // STOP REPLICA would block behind the unfinished statement, even if no receiver runs
		if pos, running, err := s.position(ctx); err != nil || running == 0 {
			return pos, s.checkRelayEnd(ctx, pos, err)
		}
	}
	if err := s.stopReceiver(ctx); err != nil {
		return Position{}, fmt.Errorf("stop receiver: %w", err)
	}
	pos, running, err := s.position(ctx)
	if err == nil && running > 0 {
		return Position{}, fmt.Errorf("%w: %d replication I/O threads are still running", ErrNotSealed, running)
	}
	s.monitor.skips.check(fl, pos.ServerUUID, false)
	return pos, s.checkRelayEnd(ctx, pos, err)
}

// checkRelayEnd looks for a partly received change, unless err says that the position could not be read.
func (s *Replica) checkRelayEnd(ctx context.Context, pos Position, err error) error {
	if err != nil {
		return err
	}
	return s.monitor.cutoffs.receiverStopped(ctx, pos.Received, pos.Executed)
}

func (s *Replica) applier(ctx context.Context) (flavor.ApplierStatus, error) {
	a, err := s.conn.flavor().ApplierStatus(ctx, s.conn.read)
	if err == nil && a.Partial {
		a.Received, err = s.relay.completeReceived(a.Received, a.Executed)
	}
	return a, err
}

// Drain waits until everything received before the call is executed, and returns the executed set. It
// starts a stopped applier and does not wait for a partly received transaction. It returns ErrApplier
// if the applier stops with an error, and takes 1 ms if there is nothing to drain.
func (s *Replica) Drain(ctx context.Context) (gtid.Set, error) {
	first, receivers, err := s.position(ctx)
	if err != nil {
		return gtid.Set{}, err
	}
	executed, err := s.drain(ctx, first)
	if err != nil || receivers > 0 {
		return executed, err
	}
	return executed, s.monitor.cutoffs.receiverStopped(ctx, first.Received, executed)
}

func (s *Replica) drain(ctx context.Context, first Position) (gtid.Set, error) {
	fl := s.conn.flavor()
	if first.Executed.Contains(first.Received) {
		return first.Executed, nil
	}
	started, checked := false, time.Now()
	var startedAt gtid.Set
	for {
		a, err := s.applier(ctx)
		if a.ByPosition && !a.Executed.Equal(startedAt) { // it also stops at each executed transaction of another domain
			started = false
		}
		switch {
		case err != nil:
			return gtid.Set{}, err
		case a.Executed.Contains(first.Received):
			return a.Executed, nil
		case a.Channels == 0:
			return a.Executed, fmt.Errorf("%w: the server has no replication channel", ErrApplier)
		case a.Running < a.Channels && a.Error.Number != 0 && started: // an error counts only after the applier was restarted, because its cause may be gone
			return a.Executed, fmt.Errorf("%w: %d %s", ErrApplier, a.Error.Number, a.Error.Text)
		case a.Running < a.Channels:
			if err := s.disableSemiSyncSource(ctx); err != nil {
				return a.Executed, fmt.Errorf("start applier: %w", err)
			}
			if err := s.startApplier(ctx); err != nil {
				return a.Executed, fmt.Errorf("start applier: %w", err)
			}
			started, startedAt = true, a.Executed
		}
		if err := fl.WaitExecuted(ctx, s.conn.read, first.Received, drainSlice); err != nil {
			return a.Executed, fmt.Errorf("drain: %w", err)
		}
		if time.Since(checked) > time.Second {
			if err := s.disableSemiSyncSource(ctx); err != nil {
				s.log.Debug("cannot make sure that the source side of semi-sync is off; if it is on, it blocks the applier", "err", err)
			}
			checked = time.Now()
		}
	}
}

// disableSemiSyncSource turns off the source side of semi-sync on a replica, where it would make the
// applier wait forever for an acknowledgement. It can be on because an operator enabled it, or because a
// former primary was interrupted while becoming a replica.
func (s *Replica) disableSemiSyncSource(ctx context.Context) error {
	st, err := s.monitor.Status(ctx)
	if err != nil || !st.Source.Enabled {
		return err
	}
	if err := s.source.Fence(ctx); err != nil { // make sure that no commit is waiting, because disabling semi-sync would return OK for it
		return err
	}
	return s.source.ConfigureSource(ctx, 0)
}

// StopApplier stops the applier without waiting for the rest of a partly received transaction, for
// which STOP REPLICA waits a minute. It kills the threads that have such a transaction open, which rolls
// it back; it is applied again once it is complete. The receiver must be stopped. If that may leave a part of a change in
// a nontransactional table, the data are marked as unverified.
func (s *Replica) StopApplier(ctx context.Context) error {
	fl, cutoffs := s.conn.flavor(), s.monitor.cutoffs
	if fl.Has(flavor.KeepsRelayLog) { // its applier finishes a complete transaction unless it is killed
		return s.stopApplier(ctx)
	}
	if err := s.conn.awaitPending(ctx, flavor.ChangesChannel); err != nil {
		return fmt.Errorf("stop applier: %w", err)
	}
	before, err := s.applier(ctx)
	if before.Running == 0 || !before.Parallel || err == nil && before.Drained() {
		return errors.Join(s.stopApplier(ctx), cutoffs.lookAtApplier(ctx))
	}
	// A parallel applier abandons the transaction that it is handing to a worker, so give it time to finish that.
	if len(cutoffs.next(before.Executed)) > 0 {
		if err := fl.WaitExecuted(ctx, s.conn.read, before.Received, nontransactionalGrace); err != nil {
			return fmt.Errorf("stop applier: %w", err)
		}
	}
	cutoffs.stopping(before)
	stopErr := s.stopApplier(ctx)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), nontransactionalGrace) // the stop outlasts ctx too
	defer cancel()
	return errors.Join(stopErr, cutoffs.lookAtApplier(ctx))
}

// stopApplier is StopApplier without the check for a partly applied change.
func (s *Replica) stopApplier(ctx context.Context) error {
	fl := s.conn.flavor()
	if err := s.conn.awaitPending(ctx, flavor.ChangesChannel); err != nil {
		return fmt.Errorf("stop applier: %w", err)
	}
	a, err := fl.ApplierStatus(ctx, s.conn.read)
	if err != nil {
		return err
	}
	if a.Running == 0 {
		return nil
	}
	stopped := make(chan error, 1)
	go func() { stopped <- s.conn.exec(ctx, fl.StopReplica(flavor.ApplierThread)) }()
	began := time.Now()
	killTimer := time.NewTimer(applierStopGrace)
	defer killTimer.Stop()
	for {
		select {
		case err := <-stopped:
			if err != nil {
				return fmt.Errorf("stop applier: %w", err)
			}
			return nil
		case <-killTimer.C:
			// The applier has not stopped, so assume a partial transaction. After a restart, performance_schema cannot show one.
			if err := s.killApplier(ctx, fl); err != nil && ctx.Err() == nil {
				s.log.Warn("cannot kill applier threads", "err", err)
			}
			killTimer.Reset(max(applierStopGrace, time.Since(began)/4)) // a long statement may take hours
		}
	}
}

// killApplier kills the coordinator thread and the workers that apply a partly received transaction.
// The other workers stop at the end of their transactions.
func (s *Replica) killApplier(ctx context.Context, fl flavor.Flavor) error {
	pos, err := s.Position(ctx)
	if err != nil {
		return err
	}
	if fl.Has(flavor.KeepsRelayLog) && !pos.Executed.Contains(pos.Received) {
		// A worker would not get the rest of a change that it cannot roll back.
		if busy, err := s.monitor.cutoffs.busy(ctx); busy || err != nil {
			return err
		}
	}
	ids, err := fl.ApplierSessions(ctx, s.conn.read, pos.All())
	if err != nil {
		return err
	}
	for _, id := range ids {
		if err := s.conn.killSession(id, 0); err != nil {
			return fmt.Errorf("kill applier thread %d: %w", id, err)
		}
	}
	return nil
}

// ResetReplica removes the replication channels of a new primary that already accepts writes. It takes 30 ms.
// If received transactions are not executed yet, it keeps the channels and returns ErrApplier.
func (s *Replica) ResetReplica(ctx context.Context) error {
	s.removedDelay.Store(0)
	if _, err := s.SealReplica(ctx); err != nil {
		return err
	}
	a, err := s.applier(ctx)
	if err != nil || a.Channels == 0 {
		return err
	}
	if !a.Drained() {
		return fmt.Errorf("%w: the transactions %s were received but not executed", ErrApplier, a.Received.Minus(a.Executed))
	}
	if err := s.StopApplier(ctx); err != nil {
		return err
	}
	if err := s.changeChannel(ctx, s.conn.flavor().ResetReplica()); err != nil {
		return fmt.Errorf("reset replica: %w", err)
	}
	if err := s.policy().clearFilter(ctx, s); err != nil {
		return err
	}
	return s.refills.forgetRefill() // a primary's MEMORY tables never need to be reloaded from another server
}

// SetReplicaAck turns the receiver's semi-sync acknowledgements on or off and verifies the result. The
// setting takes effect only when the receiver starts, so a running receiver is restarted if necessary.
// Avoid that on the only acknowledging replica, because commits then wait for up to a second. A stopped
// receiver stays stopped. Turning acknowledgements off succeeds even if the receiver cannot reconnect.
func (s *Replica) SetReplicaAck(ctx context.Context, on bool) error {
	if err := s.conn.awaitPending(ctx, flavor.ChangesChannel); err != nil {
		return err
	}
	st, err := s.monitor.Status(ctx)
	if err != nil {
		return err
	}
	runs := st.Replica != nil && st.Replica.IOState != "No"
	if runs && st.ReplicaAckWanted == on && st.ReplicaAck == on && st.Replica.IOState == "Yes" {
		return nil
	}
	if runs {
		if err := s.stopReceiver(ctx); err != nil {
			return fmt.Errorf("stop receiver: %w", err)
		}
	}
	if runs && s.conn.flavor().Has(flavor.KeepsRelayLog) {
		pos, err := s.Position(ctx)
		if err := s.checkRelayEnd(ctx, pos, err); err != nil {
			return err
		}
	}
	if err := s.setAckFlag(ctx, on); err != nil {
		return err
	}
	if !runs {
		return nil
	}
	err = s.startReceiver(ctx, on)
	if !on && errors.Is(err, ErrNotConnected) {
		return nil
	}
	if err == nil { // an agent that is stopping does not look again
		s.monitor.cutoffs.unseen.noteStart(ctx)
	}
	return err
}

// lazyRelaySync is the value of sync_relay_log on a replica that does not acknowledge. If that replica synced
// after every event, it could never catch up with a busy primary, which it must do to join the ack set.
const lazyRelaySync = 10000

// setAckFlag sets rpl_semi_sync_replica_enabled while the receiver is stopped. When enabling, it first
// syncs the relay logs, so that an acknowledgement also covers everything received earlier.
func (s *Replica) setAckFlag(ctx context.Context, on bool) error {
	fl, err := s.conn.runningFlavor()
	if err != nil {
		return err
	}
	if !fl.Has(flavor.SemiSyncReplicaLoaded) {
		if on {
			return fmt.Errorf("%w: the semi-sync replica plugin is not loaded", ErrUnsupported)
		}
		return nil
	}
	value := "OFF"
	if on {
		value = "ON"
		if err := s.syncRelayLogs(ctx); err != nil {
			return err
		}
	} else if err := s.conn.exec(ctx, "SET GLOBAL sync_relay_log = "+strconv.Itoa(lazyRelaySync)); err != nil {
		return err
	}
	return s.conn.exec(ctx, "SET GLOBAL "+fl.Name(flavor.SemiSyncReplicaEnabled)+" = "+value)
}

// syncRelayLogs sets sync_relay_log to 1 and syncs the existing relay log files to disk.
func (s *Replica) syncRelayLogs(ctx context.Context) error {
	var base string
	if err := s.conn.readOne(ctx, []any{&base}, "SELECT @@global.relay_log_basename"); err != nil {
		return err
	}
	// Sync the files even if sync_relay_log is already 1, because they may have been written with another value.
	if err := s.conn.exec(ctx, "SET GLOBAL sync_relay_log = 1"); err != nil {
		return err
	}
	files, err := filepath.Glob(base + ".*")
	if err != nil {
		return fmt.Errorf("relay logs %s: %w", base, err)
	}
	channel, _ := filepath.Glob(filepath.Join(s.cfg.DataDir, "*.info")) // MariaDB does not sync the files that describe its channel
	for _, name := range append(files, channel...) {
		if err := syncFile(name); err != nil && !errors.Is(err, fs.ErrNotExist) { // the applier may have purged the file in the meantime
			return fmt.Errorf("sync relay log: %w", err)
		}
	}
	return nil
}

func syncFile(name string) error {
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// receiverPoll is the poll interval of awaitReceiver.
const receiverPoll = 2 * time.Millisecond

// awaitReceiver waits until the receiver is connected with semi-sync on or off, as ack requests. It returns a
// receiver or connection error at once. It uses a query ten times cheaper than Status, because several
// replicas poll here while clients wait for a new primary.
func (s *Replica) awaitReceiver(ctx context.Context, ack bool) error {
	fl := s.conn.flavor()
	last := errors.New("the server has no replication channel")
	for {
		r, err := fl.Receiver(ctx, s.conn.read)
		switch {
		case err != nil && ctx.Err() == nil:
			return err
		case err != nil, r.State == "":
		case r.State == "ON" && r.Acks == ack:
			return nil
		case r.State == "ON":
			last = ErrNotAcking
		case r.Error.SourceBehind():
			return fmt.Errorf("%w: %w: %d %s", ErrNotConnected, errSourceBehind, r.Error.Number, r.Error.Text)
		case r.Error.Number != 0:
			return fmt.Errorf("%w: %d %s", ErrNotConnected, r.Error.Number, r.Error.Text)
		default:
			last = fmt.Errorf("%w: %s", ErrNotConnected, strings.ToLower(r.State))
		}
		if !wait.Sleep(ctx, receiverPoll) {
			return errors.Join(last, ctx.Err())
		}
	}
}
