// This file tracks the relay logs that are not synced while the agent acknowledges, and discards them when mysqld
// starts.

package acks

import (
	"context"
	"errors"

	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

// markUnsynced records that mysqld may not sync its relay logs, which is the case when the agent acknowledges. After a
// power loss such relay logs can have gaps, which would block the applier forever. The mark lists what mysqld had
// received until then, and may have acknowledged itself.
func (s *Server) markUnsynced(ctx context.Context) error {
	if s.unsynced.present() {
		return s.unsynced.set(s.unsynced.text()) // fails if the last write has failed
	}
	pos, err := s.md.Replica.Position(ctx)
	if err != nil {
		return err
	}
	return s.unsynced.set(pos.Received.String())
}

// relaySynced removes that mark. It is called when mysqld acknowledges commits, and so syncs its relay logs, again.
func (s *Server) relaySynced() {
	if err := s.unsynced.clear(); err != nil {
		s.log.Debug("cannot record that relay logs are synced", "err", err)
	}
}

// dropUnsynced runs after mysqld has started, and discards relay logs that a power loss may have damaged.
// It does so only if the agent's log has all their unapplied transactions.
func (s *Server) dropUnsynced(ctx context.Context) error {
	if !s.unsynced.present() {
		return nil
	}
	for s.own.Verified(ctx) != nil { // the relay logs are the only copy if the agent's log is damaged
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	pos, err := s.md.Replica.Position(ctx)
	if errors.Is(err, binlog.ErrUnreadable) && !s.lost.present() { // only what mysqld has acknowledged itself matters then
		pos.Received, err = gtid.Parse(s.unsynced.text())
	}
	if err != nil {
		return err
	}
	has, _ := s.own.Position()
	if s.owner.text() != pos.ServerUUID || !has.Union(pos.Executed).Contains(pos.Received) {
		return nil
	}
	return s.md.Replica.DiscardReceived(ctx)
}

// follow has mysqld replicate from src and acknowledge, and records that the relay logs are synced.
func (s *Server) follow(ctx context.Context, src mysqlctl.Source) error {
	err := s.md.Replica.Follow(ctx, src, true)
	if err == nil {
		s.relaySynced()
	}
	return err
}
