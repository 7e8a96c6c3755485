package mysqlctl

import "context"

// UnreadableTablespaces names the first few tablespaces whose file is missing or cannot be decrypted;
// "" if there is none. mysqld starts without them, and CLONE leaves them out without an error. One that
// is being created or dropped may be named too. It takes seconds where there are very many tables.
func (s *statusMonitor) UnreadableTablespaces(ctx context.Context) (string, error) {
	fl, err := s.conn.flavor()
	if err != nil {
		return "", err
	}
	names, err := fl.UnreadableTablespaces(ctx, s.conn.read)
	return listed(names), err
}
