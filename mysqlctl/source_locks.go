package mysqlctl

import "context"

// KillReadLocks ends the client sessions that hold FLUSH TABLES WITH READ LOCK or LOCK TABLES ... READ,
// as dumps of a replica do. On a primary those locks stop writes. It returns the sessions' IDs.
func (s *sourceRole) KillReadLocks(ctx context.Context) ([]uint64, error) {
	p, err := s.conn.connected()
	if err != nil {
		return nil, err
	}
	ids, err := p.flavor.ReadLockHolders(ctx, s.conn.read, s.cfg.Account.User)
	if err == nil {
		err = p.kill(ctx, ids)
	}
	return ids, orDeadline(ctx, err)
}
