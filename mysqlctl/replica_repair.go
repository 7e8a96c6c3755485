package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"os"

	"ha/mysqlctl/binlog"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// WorkerError returns the specific error of a failed applier worker, which is more useful than the
// generic error e that Status shows for the coordinator thread. It returns e if no worker has an error.
func (s *Replica) WorkerError(ctx context.Context, e ReplicaError) ReplicaError {
	return s.conn.flavor().WorkerError(ctx, s.conn.read, e)
}

// removeLoadFile removes the SQL_LOAD file left by an applier that was killed while it started. The
// applier tests its temporary directory by creating that file, and fails if the file exists (seen in
// 9.7.4: "Can't create/write to file", error 17).
func (s *Replica) removeLoadFile(ctx context.Context, fl flavor.Flavor) error {
	file, err := fl.LoadFile(ctx, s.conn.read)
	if err != nil || file == "" {
		return err
	}
	switch err := os.Remove(file); {
	case err == nil:
		s.log.Info("removed stale SQL_LOAD file", "file", file)
	case !errors.Is(err, os.ErrNotExist):
		s.log.Warn("cannot remove stale SQL_LOAD file", "file", file, "err", err)
	}
	return nil
}

// DiscardReceived removes the channel, if any, with its unapplied transactions. The caller must know
// that no client received OK for them. The next channel gets the same delay.
func (s *Replica) DiscardReceived(ctx context.Context) error {
	if _, err := s.SealReplica(ctx); err != nil && !errors.Is(err, binlog.ErrUnreadable) {
		return err
	}
	if a, err := s.conn.flavor().ApplierStatus(ctx, s.conn.read); err != nil || a.Channels == 0 {
		return err
	}
	return s.removeChannel(ctx)
}

// RemoveCopiedChannel removes the channel that came with a copy of another server, and does not keep its delay.
func (s *Replica) RemoveCopiedChannel(ctx context.Context) error {
	defer s.removedDelay.Store(0)
	return s.DiscardReceived(ctx)
}

// discardUnreadable is DiscardReceived for a channel that the server cannot open. MariaDB does not list such a channel.
func (s *Replica) discardUnreadable(ctx context.Context) error {
	if _, err := s.SealReplica(ctx); err != nil && !errors.Is(err, binlog.ErrUnreadable) {
		return err
	}
	return s.removeChannel(ctx)
}

// removeChannel removes the channel of a sealed replica.
func (s *Replica) removeChannel(ctx context.Context) error {
	if err := s.StopApplier(ctx); err != nil {
		return err
	}
	if err := s.settlePosition(ctx); err != nil {
		return err
	}
	st, err := s.monitor.Status(ctx)
	if err != nil {
		return err
	}
	if st.Replica != nil && st.Replica.Delay != 0 {
		s.removedDelay.Store(int64(st.Replica.Delay))
	}
	if err := s.changeChannel(ctx, s.conn.flavor().ResetReplica()); err != nil {
		return fmt.Errorf("discard the relay log: %w", err)
	}
	return nil
}

// AddExecuted marks the transactions in set as executed, for a server that already has their rows. It
// skips those that are executed, writes no GTID of its own, and works on a read-only server.
func (s *Replica) AddExecuted(ctx context.Context, set gtid.Set) error {
	st, err := s.monitor.Status(ctx)
	if err != nil {
		return err
	}
	missing := set.Minus(st.Executed)
	if missing.IsEmpty() {
		return nil
	}
	if err := s.conn.flavor().AddExecuted(ctx, s.conn.exec, missing); err != nil {
		return fmt.Errorf("add %s to the executed set: %w", missing, err)
	}
	return nil
}
