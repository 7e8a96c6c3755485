package acks

import (
	"context"

	"ha/mysqlctl"
)

// unsyncedFile is there while mysqld's relay logs may hold what was not synced, as the agent acknowledges. After a
// loss of power they have holes, at which an applier would stand for good.
const unsyncedFile = "relay-logs-unsynced"

// relaySynced notes that all relay logs are synced, as mysqld acknowledges.
func (s *Server) relaySynced() {
	if err := s.unsynced.clear(); err != nil {
		s.log.Debug("not noted that relay logs are synced", "err", err)
	}
}

// dropUnsynced throws relay logs away that may have holes, once mysqld was started. The agent has what was
// acknowledged of them.
func (s *Server) dropUnsynced(ctx context.Context) error {
	if !s.unsynced.present() {
		return nil
	}
	for s.own.Verified(ctx) != nil { // they are the only copy if the log is damaged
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

// follow has mysqld follow and acknowledge, and notes that it syncs what it receives.
func (s *Server) follow(ctx context.Context, src mysqlctl.Source) error {
	err := s.Mysqld.Follow(ctx, src, true)
	if err == nil {
		s.relaySynced()
	}
	return err
}
