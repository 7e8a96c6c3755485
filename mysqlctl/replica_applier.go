package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"os"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// WorkerError puts the error that a worker stands on, with its own number and the table,
// in the place of what the applier's coordinator says in Status: only that one of them failed. It keeps that
// where the workers say nothing.
func (s *replicaRole) WorkerError(ctx context.Context, e ReplicaError) ReplicaError {
	fl, err := s.conn.flavor()
	if err != nil {
		return e
	}
	return fl.WorkerError(ctx, s.conn.read, e)
}

// removeLoadFile removes what an applier left that was ended while it started: an applier
// tries the directory for its files with one of this name, and applies nothing where there is
// one already (seen in 9.7.4: "Can't create/write to file", error 17).
func (s *replicaRole) removeLoadFile(ctx context.Context, fl flavor.Flavor) error {
	file, err := fl.LoadFile(ctx, s.conn.read)
	if err != nil {
		return err
	}
	switch err := os.Remove(file); {
	case err == nil:
		s.log.Info("removed what an applier left in its own way", "file", file)
	case !errors.Is(err, os.ErrNotExist):
		s.log.Warn("a file is in the applier's way and cannot be removed", "file", file, "err", err)
	}
	return nil
}

// DiscardReceived throws away what was received and is not applied, and the
// channel with it. The caller knows that it was never acknowledged to a client.
// Nothing to do where there is no channel.
func (s *replicaRole) DiscardReceived(ctx context.Context) error {
	fl, err := s.conn.flavor()
	if err != nil {
		return err
	}
	if _, err := s.SealReplica(ctx); err != nil {
		return err
	}
	if a, err := s.applier(ctx); err != nil || a.Channels == 0 {
		return err
	}
	if err := s.StopApplier(ctx); err != nil {
		return err
	}
	if err := s.conn.execWhole(ctx, fl.ResetReplica()); err != nil {
		return fmt.Errorf("discard received: %w", err)
	}
	return nil
}

// AddExecuted has the server take transactions for executed whose rows it has: those of
// set that it does not know of yet. It writes no GTID of its own and may be read-only.
// To add what is there is no error.
func (s *replicaRole) AddExecuted(ctx context.Context, set gtid.Set) error {
	fl, err := s.conn.flavor()
	if err != nil {
		return err
	}
	st, err := s.monitor.Status(ctx)
	if err != nil {
		return err
	}
	missing := set.Minus(st.Executed)
	if missing.IsEmpty() {
		return nil
	}
	if err := fl.AddExecuted(ctx, s.conn.exec, missing); err != nil {
		return fmt.Errorf("add %s to what was executed: %w", missing, err)
	}
	return nil
}
