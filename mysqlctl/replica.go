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

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// drainSlice is how long one wait for the applier lasts before its health is
// looked at again.
const drainSlice = 50 * time.Millisecond

// stopPatience is how long an applier may take to stop before its threads are KILLed.
// Without half a transaction it takes 2 to 4 ms.
const stopPatience = 40 * time.Millisecond

// Position reads what the server has received and executed, in this order. It is
// a final position only where nothing can be added: see SealReplica and Fence.
func (s *replicaRole) Position(ctx context.Context) (Position, error) {
	fl, err := s.conn.flavor()
	if err != nil {
		return Position{}, err
	}
	pos, _, err := fl.Position(ctx, s.conn.read)
	return pos, err
}

// SealReplica stops the receiver of every channel, sees that it is stopped, and
// then reads the position. Nothing is acknowledged after it returned: the position
// is final. The applier goes on. Takes 5 ms. ErrNotSealed if a receiver still runs.
func (s *replicaRole) SealReplica(ctx context.Context) (Position, error) {
	fl, err := s.conn.flavor()
	if err != nil {
		return Position{}, err
	}
	if err := s.conn.awaitPending(ctx, flavor.StartsReceiver); err != nil {
		return Position{}, fmt.Errorf("stop receiver: %w", err)
	}
	if len(s.conn.pending.with(flavor.ChangesChannel)) > 0 { // STOP would wait for that, even with nothing to stop
		if pos, running, err := fl.Position(ctx, s.conn.read); err != nil || running == 0 {
			return pos, err
		}
	}
	if err := s.conn.exec(ctx, fl.StopReplica(flavor.ReceiverThread)); err != nil {
		return Position{}, fmt.Errorf("stop receiver: %w", err)
	}
	pos, running, err := fl.Position(ctx, s.conn.read)
	if err == nil && running > 0 {
		return Position{}, fmt.Errorf("%w: %d receivers run", ErrNotSealed, running)
	}
	return pos, err
}

func (s *replicaRole) applier(ctx context.Context) (flavor.ApplierStatus, error) {
	fl, err := s.conn.flavor()
	if err != nil {
		return flavor.ApplierStatus{}, err
	}
	return fl.ApplierStatus(ctx, s.conn.read)
}

// Drain waits until everything that was received when it began is executed, and
// returns the executed set. It starts an applier that is stopped without an error.
// A transaction that was received in part does not hold it up. ErrApplier if the
// applier stands on an error. 1 ms where there is nothing to drain.
func (s *replicaRole) Drain(ctx context.Context) (gtid.Set, error) {
	fl, err := s.conn.flavor()
	if err != nil {
		return gtid.Set{}, err
	}
	first, err := s.Position(ctx)
	if err != nil {
		return gtid.Set{}, err
	}
	if first.Executed.Contains(first.Received) {
		return first.Executed, nil
	}
	started, checked := false, time.Now()
	for {
		a, err := s.applier(ctx)
		switch {
		case err != nil:
			return gtid.Set{}, err
		case a.Executed.Contains(first.Received):
			return a.Executed, nil
		case a.Channels == 0:
			return a.Executed, fmt.Errorf("%w: no channel", ErrApplier)
		case a.Running < a.Channels && a.Error.Number != 0 && started: // an earlier error may be gone
			return a.Executed, fmt.Errorf("%w: %d %s", ErrApplier, a.Error.Number, a.Error.Text)
		case a.Running < a.Channels:
			if err := s.noLongerSource(ctx); err != nil {
				return a.Executed, fmt.Errorf("start applier: %w", err)
			}
			if err := s.startApplier(ctx); err != nil {
				return a.Executed, fmt.Errorf("start applier: %w", err)
			}
			started = true
		}
		if err := fl.WaitExecuted(ctx, s.conn.read, first.Received, drainSlice); err != nil {
			return a.Executed, fmt.Errorf("drain: %w", err)
		}
		if time.Since(checked) > time.Second {
			if err := s.noLongerSource(ctx); err != nil {
				s.log.Debug("semi-sync not checked during a drain", "err", err)
			}
			checked = time.Now()
		}
	}
}

// noLongerSource switches the source side of semi-sync off: the applier would wait for ever for an
// acknowledgement. It is on if somebody set it, or if a seal overtook a former primary's Follow.
func (s *replicaRole) noLongerSource(ctx context.Context) error {
	st, err := s.monitor.Status(ctx)
	if err != nil || !st.Source.Enabled {
		return err
	}
	if err := s.source.Fence(ctx); err != nil { // no client's commit may be let go by it
		return err
	}
	return s.source.ConfigureSource(ctx, 0)
}

// StopApplier stops the applier without a wait for the rest of a transaction that
// was received in part: STOP REPLICA waits a minute for it. So the threads that have
// such a transaction open are KILLed, which rolls it back; it is applied anew when it
// is complete. The receiver has to be stopped.
func (s *replicaRole) StopApplier(ctx context.Context) error {
	fl, err := s.conn.flavor()
	if err != nil {
		return err
	}
	if err := s.conn.awaitPending(ctx, flavor.ChangesChannel); err != nil {
		return fmt.Errorf("stop applier: %w", err)
	}
	a, err := s.applier(ctx)
	if err != nil {
		return err
	}
	if a.Running == 0 {
		return nil
	}
	stopped := make(chan error, 1)
	go func() { stopped <- s.conn.exec(ctx, fl.StopReplica(flavor.ApplierThread)) }()
	began := time.Now()
	patience := time.NewTimer(stopPatience)
	defer patience.Stop()
	for {
		select {
		case err := <-stopped:
			if err != nil {
				return fmt.Errorf("stop applier: %w", err)
			}
			return nil
		case <-patience.C:
			// Not only what performance_schema calls half received: after a restart it
			// does not know that any more.
			if err := s.killApplier(ctx, fl); err != nil && ctx.Err() == nil {
				s.log.Warn("applier threads not ended", "err", err)
			}
			patience.Reset(max(stopPatience, time.Since(began)/4)) // a long statement may take hours
		}
	}
}

// killApplier KILLs the coordinator, and the workers that apply what is not received
// completely. The others end by themselves, at the end of their transactions.
func (s *replicaRole) killApplier(ctx context.Context, fl flavor.Flavor) error {
	pos, err := s.Position(ctx)
	if err != nil {
		return err
	}
	ids, err := fl.ApplierSessions(ctx, s.conn.read, pos.All())
	if err != nil {
		return err
	}
	for _, id := range ids {
		if err := s.conn.killSession(id, 0); err != nil {
			return fmt.Errorf("end applier thread %d: %w", id, err)
		}
	}
	return nil
}

// ResetReplica removes the replication channels of a server that is a primary now:
// housekeeping after writes are open. 30 ms. Refused (ErrApplier) while something
// received is not executed: it would be lost.
func (s *replicaRole) ResetReplica(ctx context.Context) error {
	fl, err := s.conn.flavor()
	if err != nil {
		return err
	}
	if _, err := s.SealReplica(ctx); err != nil {
		return err
	}
	a, err := s.applier(ctx)
	if err != nil || a.Channels == 0 {
		return err
	}
	if !a.Drained() {
		return fmt.Errorf("%w: %s is received and not executed", ErrApplier, a.Received.Minus(a.Executed))
	}
	if err := s.StopApplier(ctx); err != nil {
		return err
	}
	if err := s.conn.execWhole(ctx, fl.ResetReplica()); err != nil {
		return fmt.Errorf("reset replica: %w", err)
	}
	return s.files.forgetRefill() // a primary's tables are as they are
}

// SetReplicaAck makes the receiver acknowledge, or not, and verifies it: the flag
// alone does nothing while the receiver runs, so that is restarted. As long as it
// is the only acknowledger, commits wait for up to a second meanwhile: do not do
// it then. A receiver that is stopped stays so. Nothing to do if one runs that is so already.
// Off holds for one that cannot connect too: it was started with the flag off.
func (s *replicaRole) SetReplicaAck(ctx context.Context, on bool) error {
	fl, err := s.conn.flavor()
	if err != nil {
		return err
	}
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
		if err := s.conn.exec(ctx, fl.StopReplica(flavor.ReceiverThread)); err != nil {
			return fmt.Errorf("stop receiver: %w", err)
		}
	}
	if err := s.setAckFlag(ctx, on); err != nil {
		return err
	}
	if !runs {
		return nil
	}
	if err := s.conn.exec(ctx, fl.StartReplica(flavor.ReceiverThread)); err != nil {
		return fmt.Errorf("start receiver: %w", err)
	}
	err = s.awaitReceiver(ctx, on)
	if !on && errors.Is(err, ErrNotConnected) {
		return nil
	}
	return err
}

// lazyRelaySync lets a receiver that does not acknowledge leave syncing its relay
// log to the kernel: with one fdatasync an event it is slower than a busy source
// that waits for nobody, and would never come near enough to be let in.
const lazyRelaySync = 10000

// setAckFlag sets the flag; the receiver is stopped. What it acknowledges from
// then on is on disk, with all that it received before.
func (s *replicaRole) setAckFlag(ctx context.Context, on bool) error {
	fl, err := s.conn.flavor()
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

// syncRelayLogs makes the receiver sync each event from now on, and what it has
// written already.
func (s *replicaRole) syncRelayLogs(ctx context.Context) error {
	var base string
	if err := s.conn.readOne(ctx, []any{&base}, "SELECT @@global.relay_log_basename"); err != nil {
		return err
	}
	// It may be 1 because the server was started a moment ago, and have been another while
	// it received: so the files are synced whatever it was.
	if err := s.conn.exec(ctx, "SET GLOBAL sync_relay_log = 1"); err != nil {
		return err
	}
	files, err := filepath.Glob(base + ".*")
	if err != nil {
		return fmt.Errorf("relay logs %s: %w", base, err)
	}
	for _, name := range files {
		if err := syncFile(name); err != nil && !errors.Is(err, fs.ErrNotExist) { // the applier purges them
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

// receiverPoll is how often awaitReceiver looks.
const receiverPoll = 2 * time.Millisecond

// awaitReceiver waits until the receiver is connected and acknowledges, or not, as
// wanted. An error it stands on, or has met while connecting, is returned at once.
// It asks for no more than that: Status costs the server ten times as much, and more
// than one of them waits here while clients wait for a new primary.
func (s *replicaRole) awaitReceiver(ctx context.Context, ack bool) error {
	fl, err := s.conn.flavor()
	if err != nil {
		return err
	}
	last := errors.New("no channel")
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
		case r.Error.Number != 0:
			return fmt.Errorf("%w: %d %s", ErrNotConnected, r.Error.Number, r.Error.Text)
		default:
			last = fmt.Errorf("%w: %s", ErrNotConnected, strings.ToLower(r.State))
		}
		if !sleep(ctx, receiverPoll) {
			return errors.Join(last, ctx.Err())
		}
	}
}
