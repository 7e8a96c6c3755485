package mysqlctl

import "context"

// KillReadLocks ends the client sessions that hold FLUSH TABLES WITH READ LOCK or LOCK TABLES ... READ,
// as dumps of a replica do. On a primary those locks stop writes. It returns the sessions' IDs.
func (s *Server) KillReadLocks(ctx context.Context) ([]uint64, error) {
	p, err := s.connected()
	if err != nil {
		return nil, err
	}
	ids, err := p.flavor.ReadLockHolders(ctx, s.read, s.cfg.Account.User)
	if err == nil {
		err = p.kill(ctx, ids)
	}
	return ids, orDeadline(ctx, err)
}
