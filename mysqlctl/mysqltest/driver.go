package mysqltest

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"

	"github.com/go-sql-driver/mysql"
)

// Driver is the name of a database/sql driver that is like "mysql", but passes every statement through
// [ForVersion]. With it, one test runs on all flavors and versions.
const Driver = "mysqltest"

func init() { sql.Register(Driver, translatingDriver{}) }

type translatingDriver struct{ mysql.MySQLDriver }

func (d translatingDriver) OpenConnector(dsn string) (driver.Connector, error) {
	c, err := d.MySQLDriver.OpenConnector(dsn)
	return translatingConnector{c}, err
}

type translatingConnector struct{ driver.Connector }

func (c translatingConnector) Connect(ctx context.Context) (driver.Conn, error) {
	opened, err := c.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	inner := opened.(mysqlConn)
	version, err := serverVersion(ctx, inner)
	if err != nil {
		return nil, errors.Join(err, inner.Close())
	}
	return translatingConn{inner, version}, nil
}

func serverVersion(ctx context.Context, c mysqlConn) (string, error) {
	rows, err := c.QueryContext(ctx, "SELECT @@version LIMIT 1", nil) // the limit overrides sql_select_limit
	if err != nil {
		return "", err
	}
	defer rows.Close()
	row := make([]driver.Value, 1)
	err = rows.Next(row)
	return fmt.Sprintf("%s", row[0]), err
}

// mysqlConn lists the interfaces that the MySQL driver's connections implement.
type mysqlConn interface {
	driver.Conn
	driver.ConnBeginTx
	driver.ConnPrepareContext
	driver.ExecerContext
	driver.QueryerContext
	driver.NamedValueChecker
	driver.Pinger
	driver.SessionResetter
	driver.Validator
}

type translatingConn struct {
	mysqlConn
	version string
}

func (c translatingConn) PrepareContext(ctx context.Context, query string) (driver.Stmt, error) {
	return c.mysqlConn.PrepareContext(ctx, ForVersion(c.version, query))
}

func (c translatingConn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	return c.mysqlConn.ExecContext(ctx, ForVersion(c.version, query), args)
}

func (c translatingConn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	return c.mysqlConn.QueryContext(ctx, ForVersion(c.version, query), args)
}
