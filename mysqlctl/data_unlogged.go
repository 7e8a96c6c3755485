package mysqlctl

import (
	"context"
)

// UnloggedSessions describes the client sessions that have sql_log_bin=0. It reads the variables
// of every session, so it is only for times when a load is suspected.
func (s *statusMonitor) UnloggedSessions(ctx context.Context) ([]string, error) {
	fl, err := s.conn.flavor()
	if err != nil {
		return nil, err
	}
	return fl.UnloggedSessions(ctx, s.conn.read, s.cfg.Account.User)
}

// DumpLoads returns a number that grows whenever the output of mysqldump is loaded with the binary
// log switched off.
func (s *statusMonitor) DumpLoads(ctx context.Context) (int64, error) {
	fl, err := s.conn.flavor()
	if err != nil {
		return 0, err
	}
	return fl.DumpLoads(ctx, s.conn.read)
}
