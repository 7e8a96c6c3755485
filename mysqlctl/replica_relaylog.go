package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// This file keeps the relay log of a server that lacks flavor.KeepsRelayLog. On an acker, that log may hold the
// only copy of an acknowledged transaction. Every start of a replication thread goes through startThread.

// relayScan caches the transactions that were found in the relay log of a stopped receiver.
type relayScan struct {
	mu       sync.Mutex
	last     string // the last file, and its size
	size     int64
	received gtid.Set

	// begun and ended count the statements that may discard the relay log.
	begun, ended atomic.Uint64
}

// relayFiles lists the relay logs, oldest first.
func (s *dataFiles) relayFiles() ([]string, error) {
	w, err := s.currentSettings()
	if err != nil {
		return nil, err
	}
	files, err := s.logFiles(s.indexOf(w.Relay, w.ID))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return files, err
}

// readRelay reads the relay log. It reads it again if the applier has purged a file meanwhile.
func (s *dataFiles) readRelay(executed gtid.Set) (binlog.Relay, error) {
	files, err := s.relayFiles()
	for err == nil {
		relay, unread := binlog.ReadRelay(files, executed)
		before := files
		if files, err = s.relayFiles(); unread == nil || slices.Equal(files, before) {
			return relay, unread
		}
	}
	return binlog.Relay{}, err
}

// completeReceived adds to received the transactions that the relay log of a stopped receiver holds.
func (s *dataFiles) completeReceived(received, executed gtid.Set) (gtid.Set, error) {
	c := &s.relayScan
	ended := c.ended.Load()
	files, err := s.relayFiles()
	if err != nil || len(files) == 0 {
		return received, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	last := files[len(files)-1]
	if size := fileSize(last); c.last != last || c.size != size {
		relay, err := s.readRelay(executed)
		if errors.Is(err, fs.ErrNotExist) && c.begun.Load() != ended { // mysqld deletes the files before it updates their index
			return received, nil
		}
		if err != nil {
			return received, fmt.Errorf("read the received GTIDs from the relay log: %w", err)
		}
		c.last, c.size, c.received = last, size, relay.Received
	}
	return received.Union(c.received.Pending(executed)), nil
}

// discarding must surround a statement that may discard the relay log. end forgets the cached transactions, because
// a new file may get the same name.
func (c *relayScan) discarding() (end func()) {
	c.begun.Add(1)
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.last = ""
		c.ended.Add(1)
	}
}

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
	defer s.files.relayScan.discarding()()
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
	relay, err := s.files.readRelay(a.Executed)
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
	defer s.files.relayScan.discarding()()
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
