package mysqlctl

import (
	"context"
	"fmt"
)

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
