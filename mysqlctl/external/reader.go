package external

import (
	"context"
	"errors"
	"fmt"

	"ha/mysqlctl/compare"
	"ha/mysqlctl/conn"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// Reader opens a new session on the external server for comparing table data. The account needs [ComparePrivileges].
func (s *Server) Reader(ctx context.Context) (*compare.Reader, error) {
	db := s.db // OpenWrites may replace s.db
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
	return compare.NewReader(ctx, c, unmanaged{s.flavor}, func() {
		_ = c.Close()
		if !stop() {
			<-killed
		}
	})
}

// unmanaged is the flavor of an external server, whose position is read with the rights of an ordinary account.
type unmanaged struct{ flavor.Flavor }

func (u unmanaged) Executed(ctx context.Context, q flavor.Querier) (gtid.Set, error) {
	return u.Committed(ctx, q)
}
