// This file commits one row, and proves that it was logged and acknowledged.

package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl/conn"
	"ha/mysqlctl/flavor"
)

const (
	barrierRows = 64 // number of rows in ha.barrier; a waiting commit keeps its row locked, so the next one uses another row
	maxBarriers = 4  // how many commits to ha.barrier may wait for acknowledgements at the same time
	// remindEvery is how often Barrier checks for newly connected replicas while its commit waits.
	remindEvery = 400 * time.Millisecond
)

// ErrUnproven means that a commit to ha.barrier succeeded, but without proof that replicas acknowledged it.
var ErrUnproven = errors.New("cannot confirm that replicas acknowledged the test commit to ha.barrier")

// barriers counts the commits to ha.barrier that are waiting for acknowledgements.
type barriers struct {
	next      atomic.Uint64
	waiting   atomic.Int64
	reminders atomic.Int64 // how many of the extra commits started by remind are waiting
}

// Barrier commits one row to ha.barrier. Success proves that the required number of attached replicas
// hold every earlier transaction: the server returned the row's GTID, has executed it, and waited for
// acknowledgements throughout. Otherwise the error is ErrUnproven. If ctx ends first, the commit keeps
// waiting in the server and cannot be killed; with maxBarriers waiting, the error is ErrBusy. It returns
// ErrReadOnly on a read-only server.
func (s *Primary) Barrier(ctx context.Context, epoch, index uint64) error {
	if s.barriers.waiting.Add(1) > maxBarriers {
		s.barriers.waiting.Add(-1)
		return fmt.Errorf("barrier: %w", ErrBusy)
	}
	p, err := s.conn.connected()
	if err != nil {
		s.barriers.waiting.Add(-1)
		return err
	}
	before, err := s.conn.flavor().CommitEvidence(ctx, s.conn.read, "")
	if err != nil {
		s.barriers.waiting.Add(-1)
		return fmt.Errorf("barrier: %w", err)
	}
	c, err := p.GetTracker(ctx)
	if err != nil {
		s.barriers.waiting.Add(-1)
		return fmt.Errorf("barrier: %w", err)
	}
	type result struct {
		gtid string
		err  error
	}
	done := make(chan result, 1)
	go func() {
		defer s.barriers.waiting.Add(-1)
		gtid, err := s.barrier(c, epoch, index)
		p.PutTracker(c, err == nil)
		done <- result{gtid, err}
	}()
	reminding, stop := context.WithCancel(ctx)
	defer stop()
	go s.remind(reminding, p.Flavor, epoch, index)
	select {
	case r := <-done:
		stop()
		if r.err != nil {
			return fmt.Errorf("barrier: %w", readOnly(r.err))
		}
		after, err := s.conn.flavor().CommitEvidence(ctx, s.conn.read, r.gtid)
		if err == nil {
			err = proves(before, after, r.gtid)
		}
		if err != nil {
			return fmt.Errorf("barrier: %w", err)
		}
		return nil
	case <-ctx.Done():
		return fmt.Errorf("barrier: %w", ctx.Err())
	}
}

// remind makes an extra commit to ha.barrier if a replica connects while an earlier commit is waiting. A
// replica never acknowledges a transaction that it received before it turned semi-sync on, and all clients
// may be queued behind that transaction. Acknowledging any later commit releases them.
func (s *Primary) remind(ctx context.Context, fl flavor.Flavor, epoch, index uint64) {
	var seen, reminded uint64 // IDs of the newest Binlog Dump thread that was seen, and of the newest that got an extra commit
	for began := time.Now(); wait.Sleep(ctx, remindEvery); {
		if seen > reminded { // the new replica has had one interval to acknowledge, but the commit still waits
			reminded = seen
			go s.reminder(ctx, epoch, index)
		}
		if id, err := fl.NewestDump(ctx, s.conn.read, time.Since(began)); err == nil {
			seen = id
		}
	}
}

func (s *Primary) reminder(ctx context.Context, epoch, index uint64) {
	defer s.barriers.reminders.Add(-1)
	p, err := s.conn.connected()
	if s.barriers.reminders.Add(1) > maxBarriers || err != nil {
		return
	}
	if c, err := p.GetTracker(ctx); err == nil {
		_, err = s.barrier(c, epoch, index)
		p.PutTracker(c, err == nil)
	}
}

// barrier commits one row to ha.barrier, blocks until the commit is acknowledged, and returns its GTID.
func (s *Primary) barrier(c *conn.Tracker, epoch, index uint64) (gtid string, err error) {
	for try := 0; ; try++ {
		row := s.barriers.next.Add(1) % barrierRows
		gtid, err = c.Commit(fmt.Sprintf("REPLACE INTO ha.barrier (id, epoch, token, ts) VALUES (%d, %d, %d, NOW(6))", row, epoch, index))
		// On a lock timeout, try the next row: a waiting commit of an earlier agent may still lock this one.
		if !flavor.Is(err, flavor.LockTimeout) || try == barrierRows {
			return gtid, err
		}
	}
}

// proves returns ErrUnproven unless the server's state before and after a commit shows that the commit
// was logged, was executed, and received the required acknowledgements.
func proves(before, after flavor.CommitEvidence, gtid string) error {
	switch {
	case gtid == "":
		return fmt.Errorf("%w: the commit was not written to the binary log: check binlog_do_db, binlog_ignore_db and sql_log_bin", ErrUnproven)
	case !after.Executed:
		return fmt.Errorf("%w: %s is not in gtid_executed", ErrUnproven, gtid)
	case !before.Enabled && !after.Enabled:
		return nil // no acknowledgement is required
	case !before.Enabled || !after.Enabled || !before.On || !after.On || before.Fallbacks != after.Fallbacks || before.Acks != after.Acks:
		return fmt.Errorf("%w: semi-sync was inactive for part of the commit", ErrUnproven)
	}
	return nil
}
