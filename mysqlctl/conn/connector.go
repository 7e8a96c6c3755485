package conn

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"

	"github.com/go-sql-driver/mysql"

	"ha/mysqlctl/flavor"
)

// connector gives connections that begin with a statement.
type connector struct {
	driver.Connector
	first string
}

// Connect implements [driver.Connector].
func (c connector) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := c.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	if _, err := conn.(driver.ExecerContext).ExecContext(ctx, c.first, nil); err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("begin a session: %w", err)
	}
	return conn, nil
}

// NewConnector returns what opens sessions that inherit nothing; agent: of the agent's account.
func NewConnector(cfg *mysql.Config, agent bool) (driver.Connector, error) {
	c, err := mysql.NewConnector(cfg)
	if err != nil {
		return nil, err
	}
	return connector{c, flavor.SessionSetup(agent)}, nil
}

// OpenDB is sql.Open of go-sql-driver for an ordinary account, with sessions that inherit
// nothing that would change what ordinary statements do.
func OpenDB(dsn string) (*sql.DB, error) {
	cfg, err := mysql.ParseDSN(dsn)
	if err != nil {
		return nil, err
	}
	c, err := NewConnector(cfg, false)
	if err != nil {
		return nil, err
	}
	return sql.OpenDB(c), nil
}
