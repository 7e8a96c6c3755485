// Package tablecopy has the SQL that copies tables from one server to another, compares a copy with the live table, and
// writes the statements that put rows back. Start at table.go and rows.go, and at journal.go for the reversal of one
// transaction. trial.go tests the statements. Package tables decides which steps run.
package tablecopy

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"github.com/go-sql-driver/mysql"

	"ha/mysqlctl/conn"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/flavor/detect"
)

// exactMode is the sql_mode that stores every value that a table can hold, such as a zero date.
const exactMode = "NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES,NO_ENGINE_SUBSTITUTION"

// setup overrides more global settings. The long network timeout lets a reader wait for the replicas.
const setup = "SET SESSION sql_mode = '" + exactMode + "', sql_quote_show_create = 1, lock_wait_timeout = 60, net_write_timeout = 86400"

// optionalSetup lists the settings that need a privilege or a recent version.
var optionalSetup = []string{
	"binlog_format = 'ROW'", "explicit_defaults_for_timestamp = 1", "sql_require_primary_key = 0",
	"sql_generate_invisible_primary_key = 0", "show_gipk_in_create_table_and_information_schema = 1",
}

// Session is one connection to a server. It never reconnects, so all its statements reach the same server.
type Session struct {
	config    *mysql.Config
	db        *sql.DB
	c         *sql.Conn
	flavor    flavor.Flavor
	isolation string // the name of the variable that sets the isolation level
}

// Open logs in to a server.
func Open(ctx context.Context, cfg *mysql.Config) (*Session, error) {
	cfg.MaxAllowedPacket = 0 // use the server's limit
	connector, err := conn.NewConnector(cfg, false)
	if err != nil {
		return nil, err
	}
	s := &Session{config: cfg, db: sql.OpenDB(connector)}
	s.c, err = s.db.Conn(ctx)
	if err != nil {
		return nil, errors.Join(err, s.db.Close())
	}
	if err = s.identify(ctx); err == nil {
		err = s.exec(ctx, setup)
	}
	for _, setting := range optionalSetup {
		if failed := s.exec(ctx, "SET SESSION "+setting); err == nil && !flavor.Is(failed, flavor.UnknownVariable, flavor.PrivilegeMissing) {
			err = failed
		}
	}
	if err != nil {
		s.Close()
		return nil, fmt.Errorf("set up session: %w", err)
	}
	return s, nil
}

// identify finds out what kind of server this is.
func (s *Session) identify(ctx context.Context) (err error) {
	var version string
	if err := s.c.QueryRowContext(ctx, "SELECT @@version").Scan(&version); err != nil {
		return err
	}
	s.flavor, err = detect.ForVersion(version)
	if err != nil {
		return err
	}
	s.isolation = "transaction_isolation"
	if err = s.exec(ctx, "DO @@"+s.isolation); flavor.Is(err, flavor.UnknownVariable) {
		s.isolation, err = "tx_isolation", nil
	}
	return err
}

// BacksUpAllEngines reports whether a backup of this server has the rows of tables outside InnoDB.
func (s *Session) BacksUpAllEngines() bool { return !s.flavor.Has(flavor.Clone) }

// Close ends the session.
func (s *Session) Close() {
	_ = s.c.Close()
	_ = s.db.Close()
}

// IsDenied reports whether the server refused a login or a statement because of the account.
func IsDenied(err error) bool {
	return flavor.Is(err, flavor.AccessDenied, flavor.AccountLocked, flavor.AccountUnusable, flavor.PrivilegeMissing, flavor.TableDenied)
}

func (s *Session) exec(ctx context.Context, statements ...string) error {
	for _, statement := range statements {
		if _, err := s.c.ExecContext(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

func (s *Session) count(ctx context.Context, query string) (n int64, err error) {
	err = s.c.QueryRowContext(ctx, query).Scan(&n)
	return n, err
}

// text returns a small result as strings. NULL becomes "".
func (s *Session) text(ctx context.Context, query string) (all [][]string, err error) {
	rows, err := s.c.QueryContext(ctx, query)
	if err != nil {
		return nil, err
	}
	err = scan(rows, func(values []sql.NullString) error {
		row := make([]string, len(values))
		for i, v := range values {
			row[i] = v.String
		}
		all = append(all, row)
		return nil
	})
	return all, err
}

// column returns the first column of a small result.
func (s *Session) column(ctx context.Context, query string) ([]string, error) {
	rows, err := s.text(ctx, query)
	return mapped(rows, func(row []string) string { return row[0] }), err
}

// scan calls each for every row, and closes rows. The slice is reused, but its values are not.
func scan[T any](rows *sql.Rows, each func([]T) error) error {
	defer rows.Close()
	names, err := rows.Columns()
	if err != nil {
		return err
	}
	values, targets := make([]T, len(names)), make([]any, len(names))
	for i := range values {
		targets[i] = &values[i]
	}
	for rows.Next() {
		if err := rows.Scan(targets...); err != nil {
			return err
		}
		if err := each(values); err != nil {
			return err
		}
	}
	return rows.Err()
}

func mapped[T any](all []T, f func(T) string) []string {
	var out []string
	for _, v := range all {
		out = append(out, f(v))
	}
	return out
}

// joined joins the results of f with sep.
func joined[T any](all []T, sep string, f func(T) string) string {
	return strings.Join(mapped(all, f), sep)
}
