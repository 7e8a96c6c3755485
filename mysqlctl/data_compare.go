package mysqlctl

import (
	"context"
	"fmt"

	"ha/mysqlctl/compare"
	"ha/mysqlctl/conn"
)

// Reader opens a session for comparing table data between servers. The values that it reads do not
// depend on the server's settings.
func (s *Tables) Reader(ctx context.Context) (*compare.Reader, error) {
	p, err := s.conn.connected()
	if err != nil {
		return nil, err
	}
	c, err := p.GetBare(ctx)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = s.conn.killSession(c.ID, 0) })
	r, err := compare.NewReader(ctx, c.Conn, p.Flavor, func() { stop(); p.Put(c, false) })
	if err != nil {
		return nil, err
	}
	r.DataDir = s.cfg.DataDir
	// If an older agent started mysqld, the agent's account lacks SELECT, and mysqld would silently hide tables from it.
	var may int
	err = c.Conn.QueryRowContext(ctx, `SELECT COUNT(*) FROM information_schema.USER_PRIVILEGES
 WHERE PRIVILEGE_TYPE = 'SELECT' AND GRANTEE = CONCAT('''', REPLACE(CURRENT_USER(), '@', '''@'''), '''')`).Scan(&may)
	if err == nil && may == 0 {
		err = fmt.Errorf("%w: mysqld was started by an older agent, so the agent's account lacks the SELECT privilege: restart mysqld (ha mysqld restart)",
			ErrUnsupported)
	}
	if err != nil {
		r.Close()
		return nil, conn.OrDeadline(ctx, err)
	}
	return r, nil
}
