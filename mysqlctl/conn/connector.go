package conn

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"

	"github.com/go-sql-driver/mysql"

	"ha/mysqlctl/flavor"
)

// connector runs a setup statement on each new connection.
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
		return nil, fmt.Errorf("set up session: %w", err)
	}
	return conn, nil
}

// NewConnector returns a connector that applies [flavor.SessionSetup]. agent is true for the agent's account.
func NewConnector(cfg *mysql.Config, agent bool) (driver.Connector, error) {
	c, err := mysql.NewConnector(cfg)
	if err != nil {
		return nil, err
	}
	return connector{c, flavor.SessionSetup(agent)}, nil
}

// OpenDB is like sql.Open for an ordinary account, but its sessions apply [flavor.SessionSetup].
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
