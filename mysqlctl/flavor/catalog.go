package flavor

import (
	"context"
	"database/sql"
	"errors"
	"strings"

	"ha/internal/catalog"
	"ha/internal/sqllex"
)

// Catalog lists the definitions from which the routers' catalog is made.
type Catalog interface {
	// Routines, Triggers and UnusualTables open no table, because opening a MEMORY table can log a transaction.
	Routines(ctx context.Context, q Querier) ([]Stored, error)
	Triggers(ctx context.Context, q Querier) ([]Stored, error)
	// UnusualTables returns the tables of other engines than InnoDB, the defaults that use a sequence, and the
	// foreign keys that can fire triggers.
	UnusualTables(ctx context.Context, q Querier) ([]Stored, error)
}

// Stored is a definition as the server lists it.
type Stored struct {
	catalog.Definition
	// Created tells it from an equal definition that it has replaced. It may be empty.
	Created string
	// Show is its name for SHOW CREATE, if only that statement returns the exact text.
	Show string
}

// ListStored runs a query for the kind, schema, name, text, sql_mode, unreadability, time of creation and [Stored.Show].
func ListStored(ctx context.Context, q Querier, query string) ([]Stored, error) {
	all, err := Collect(ctx, q, func(rows *sql.Rows, s *Stored) error {
		var text, created sql.NullString
		err := rows.Scan(&s.Kind, &s.Schema, &s.Name, &text, &s.SQLMode, &s.Unreadable, &created, &s.Show)
		s.Text, s.Created = text.String, created.String
		return err
	}, query)
	if err != nil {
		return nil, err
	}
	warnings, err := q.Text(ctx, "SHOW WARNINGS")
	for _, w := range warnings {
		if w[1] == "1205" || w[1] == "1213" || w[1] == "1684" { // MariaDB skips a table that it cannot lock
			return nil, errors.New(w[2])
		}
	}
	return all, err
}

// Views lists the views. Servers print their queries in the default sql_mode.
func Views(ctx context.Context, q Querier) ([]Stored, error) {
	return ListStored(ctx, q,
		"SELECT 'VIEW', TABLE_SCHEMA, TABLE_NAME, VIEW_DEFINITION, '', 0, '', '' FROM information_schema.VIEWS WHERE TABLE_SCHEMA"+HasData)
}

// HasData is a condition on the name of a schema.
const HasData = " NOT IN ('information_schema', 'performance_schema')"

// DDLCounts returns how many DDL statements have begun, by names such as create_view.
func DDLCounts(ctx context.Context, q Querier) (map[string]int64, error) {
	rows, err := q.Text(ctx, "SHOW GLOBAL STATUS LIKE 'Com\\_%'")
	counts := map[string]int64{}
	for _, r := range rows {
		counts[strings.TrimPrefix(r[0], "Com_")] = Number(r[1])
	}
	return counts, err
}

// RunningDDL returns the sessions that may be running a DDL statement.
func RunningDDL(ctx context.Context, q Querier) (sessions []string, err error) {
	rows, err := q.Text(ctx, "SELECT ID, LEFT(INFO, 1000) FROM information_schema.PROCESSLIST WHERE INFO IS NOT NULL OR COMMAND IN ('Execute', 'Busy')")
	for _, r := range rows {
		lexer := sqllex.New([]byte(r[1]), sqllex.Mode{})
		first := lexer.Next()
		if lexer.Peek().Kind == sqllex.End && !first.Is("COMMIT", "BEGIN") || lexer.SawConditional ||
			first.Is("CREATE", "ALTER", "DROP", "RENAME", "IMPORT", "INSTALL", "UNINSTALL", "EXECUTE", "SET") {
			sessions = append(sessions, r[0])
		}
	}
	return sessions, err
}
