package acks

import (
	"context"

	"ha/mysqlctl"
)

// unsyncedFile exists while the relay logs may hold unsynced data because the agent acknowledges.
// After a power loss they can have holes, which would block the applier forever.
const unsyncedFile = "relay-logs-unsynced"

// relaySynced records that all relay logs are synced because mysqld acknowledges.
func (s *Server) relaySynced() {
	if err := s.unsynced.clear(); err != nil {
		s.log.Debug("cannot record that relay logs are synced", "err", err)
	}
}

// dropUnsynced discards relay logs that may have holes after mysqld starts. The agent's log has
// every acknowledged transaction in them.
func (s *Server) dropUnsynced(ctx context.Context) error {
	if !s.unsynced.present() {
		return nil
	}
	for s.own.Verified(ctx) != nil { // the relay logs are the only copy if the agent's log is damaged
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	pos, err := s.Mysqld.Position(ctx)
	if err != nil {
		return err
	}
	has, _ := s.own.Position()
	if s.owner.text() != pos.ServerUUID || !has.Union(pos.Executed).Contains(pos.Received) {
		return nil
	}
	return s.Mysqld.DiscardReceived(ctx)
}

// follow has mysqld replicate from src and acknowledge, and records that the relay logs are synced.
func (s *Server) follow(ctx context.Context, src mysqlctl.Source) error {
	err := s.Mysqld.Follow(ctx, src, true)
	if err == nil {
		s.relaySynced()
	}
	return err
}
