package mysqlctl

import (
	"context"
	"errors"
	"fmt"

	"ha/mysqlctl/compare"
	"ha/mysqlctl/conn"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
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
		err = fmt.Errorf("%w: mysqld was started by an older agent, so the agent's account lacks the SELECT privilege: restart mysqld (ha mysqld restart)", ErrUnsupported)
	}
	if err != nil {
		r.Close()
		return nil, conn.OrDeadline(ctx, err)
	}
	return r, nil
}

// unmanaged is the flavor of an external server, whose position is read with the rights of an ordinary account.
type unmanaged struct{ flavor.Flavor }

func (u unmanaged) Executed(ctx context.Context, q flavor.Querier) (gtid.Set, error) {
	return u.Committed(ctx, q)
}

// Reader opens a new session on the external server for comparing table data. The account needs [ComparePrivileges].
func (f *Foreign) Reader(ctx context.Context) (*compare.Reader, error) {
	db := f.db // OpenWrites may replace f.db
	c, err := db.Conn(ctx)
	if err != nil {
		return nil, err
	}
	var id uint64
	if err := c.QueryRowContext(ctx, "SELECT CONNECTION_ID()").Scan(&id); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	killed := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(killed)
		ctx, cancel := context.WithTimeout(context.Background(), conn.ConnectTimeout)
		defer cancel()
		_, _ = db.ExecContext(ctx, fmt.Sprintf("KILL %d", id)) // an error is ignored because the session may already have ended
	})
	return compare.NewReader(ctx, c, unmanaged{f.flavor}, func() {
		_ = c.Close()
		if !stop() {
			<-killed
		}
	})
}
