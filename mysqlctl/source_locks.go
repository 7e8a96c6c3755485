package mysqlctl

import "context"

// KillReadLocks ends the client sessions that hold FLUSH TABLES WITH READ LOCK or LOCK TABLES ... READ,
// as dumps of a replica do. On a primary those locks stop writes. It returns the sessions' IDs.
func (s *Server) KillReadLocks(ctx context.Context) ([]uint64, error) {
	p, err := s.connected()
	if err != nil {
		return nil, err
	}
	ids, err := s.ids(ctx, `SELECT DISTINCT t.PROCESSLIST_ID
 FROM performance_schema.metadata_locks m JOIN performance_schema.threads t ON t.THREAD_ID = m.OWNER_THREAD_ID
 WHERE (m.OBJECT_TYPE IN ('GLOBAL', 'COMMIT') AND m.LOCK_TYPE = 'SHARED' OR m.OBJECT_TYPE = 'TABLE' AND m.LOCK_TYPE = 'SHARED_READ_ONLY')
 AND `+isClient+` AND t.PROCESSLIST_USER <> ?`, s.cfg.Account.User)
	if err == nil {
		err = p.kill(ctx, ids)
	}
	return ids, orDeadline(ctx, err)
}
