package conn

import (
	"context"
	"database/sql/driver"
	"fmt"
	"io"
	"log"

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

// NewConfig returns the driver's configuration for a login over the network "unix" or "tcp".
func NewConfig(network, address, user, password string) *mysql.Config {
	cfg := mysql.NewConfig()
	cfg.Net, cfg.Addr = network, address
	cfg.User, cfg.Passwd = user, password
	cfg.Timeout = ConnectTimeout
	cfg.Logger = log.New(io.Discard, "", 0) // otherwise the driver logs each closed connection to stderr
	return cfg
}

// NewConnector returns a connector that applies [flavor.SessionSetup]. agent is true for the agent's account.
func NewConnector(cfg *mysql.Config, agent bool) (driver.Connector, error) {
	c, err := mysql.NewConnector(cfg)
	if err != nil {
		return nil, err
	}
	return connector{c, flavor.SessionSetup(agent)}, nil
}
