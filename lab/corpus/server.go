package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"ha/lab/stage"
	"ha/mysqlctl/mysqltest"
)

// patience limits each wait. It is generous, because the suite judges results and not speed.
const patience = 8 * time.Minute

// server is root's connection to one mysqld.
type server struct{ *sql.DB }

func connect(socket string) (server, error) {
	db, err := sql.Open("mysql", "root@unix("+socket+")/?readTimeout="+patience.String()+
		"&sql_mode=''&lock_wait_timeout=60&foreign_key_checks=0&character_set_results=binary")
	return server{db}, err
}

func (s server) exec(ctx context.Context, statements ...string) error {
	for _, statement := range statements {
		if _, err := s.ExecContext(ctx, statement); err != nil {
			return fmt.Errorf("%s: %w", statement, err)
		}
	}
	return nil
}

// null stands for NULL in the result of a query.
const null = "\x00NULL\x00"

func (s server) query(ctx context.Context, query string) ([][]string, error) {
	rows, err := s.QueryContext(ctx, query)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", query, err)
	}
	defer rows.Close()
	columns, err := rows.Columns()
	if err != nil {
		return nil, err
	}
	values := make([]sql.NullString, len(columns))
	targets := make([]any, len(columns))
	for i := range values {
		targets[i] = &values[i]
	}
	var result [][]string
	for rows.Next() {
		if err := rows.Scan(targets...); err != nil {
			return nil, err
		}
		row := make([]string, len(values))
		for i, value := range values {
			row[i] = null
			if value.Valid {
				row[i] = value.String
			}
		}
		result = append(result, row)
	}
	return result, rows.Err()
}

func quote(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

// setUp creates what the tests expect on a server, and the table for marks.
func (s server) setUp(ctx context.Context, f flavor) error {
	err := s.exec(ctx, "CREATE DATABASE mtr", "CREATE PROCEDURE mtr.add_suppression(pattern TEXT) DO 0",
		"CREATE TABLE mtr.marks (id INT AUTO_INCREMENT PRIMARY KEY) ENGINE=InnoDB")
	if err != nil {
		return err
	}
	return s.exec(ctx, f.accounts...)
}

func (s server) createSchemas(ctx context.Context, tests ...*test) error {
	for _, t := range tests {
		if err := s.exec(ctx, "CREATE DATABASE "+t.schema, "CREATE DATABASE "+t.schema+keptSuffix); err != nil {
			return err
		}
	}
	return nil
}

// schemas returns the schemas that tests have created.
func (s server) schemas(ctx context.Context) ([]string, error) {
	rows, err := s.query(ctx, `SELECT schema_name FROM information_schema.schemata
		WHERE schema_name NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema', 'mtr', 'app', 'ha')`)
	var names []string
	for _, row := range rows {
		names = append(names, row[0])
	}
	return names, err
}

func (s server) dropSchemas(ctx context.Context) error {
	names, err := s.schemas(ctx)
	for _, name := range names {
		err = errors.Join(err, s.exec(ctx, "DROP DATABASE "+quote(name)))
	}
	return err
}

// endSessions ends what an interrupted test has left behind: sessions, and prepared XA transactions.
func (s server) endSessions(ctx context.Context) error {
	return stage.Await(ctx, patience, func(ctx context.Context) error {
		sessions, err := s.query(ctx, "SELECT id FROM information_schema.processlist WHERE user = 'root' AND db LIKE 'q%'")
		if err != nil {
			return err
		}
		for _, session := range sessions {
			_ = s.exec(ctx, "KILL "+session[0]) // it may just have ended
		}
		if len(sessions) > 0 {
			return errors.New("a test still has a session")
		}
		prepared, err := s.query(ctx, "XA RECOVER")
		for _, xid := range prepared {
			length, _ := strconv.Atoi(xid[1])
			commit := fmt.Sprintf("XA COMMIT X'%x', X'%x', %s", xid[3][:length], xid[3][length:], xid[0])
			err = errors.Join(err, s.exec(ctx, commit))
		}
		return err
	})
}

// mark commits a row and returns its ID.
func (s server) mark(ctx context.Context) (int64, error) {
	result, err := s.ExecContext(ctx, "INSERT INTO mtr.marks VALUES ()")
	if err != nil {
		return 0, err
	}
	return result.LastInsertId()
}

func (s server) lastMark(ctx context.Context) (id int64, err error) {
	err = s.QueryRowContext(ctx, "SELECT COALESCE(MAX(id), 0) FROM mtr.marks").Scan(&id)
	return id, err
}

var errApplier = errors.New("the applier has stopped")

// awaitReplicas waits until the replicas have applied what s has committed. It judges by a row, and not by GTIDs.
func (s server) awaitReplicas(ctx context.Context, replicas ...server) error {
	id, err := s.mark(ctx)
	if err != nil {
		return err
	}
	for _, replica := range replicas {
		if err := replica.awaitMark(ctx, id); err != nil {
			return err
		}
	}
	return nil
}

func (s server) awaitMark(ctx context.Context, want int64) error {
	var stopped error
	err := stage.Await(ctx, patience, func(ctx context.Context) error {
		have, err := s.lastMark(ctx)
		if have >= want {
			return nil
		}
		if stopped = s.applierError(ctx); stopped != nil {
			return nil
		}
		time.Sleep(10 * time.Millisecond)
		return errors.Join(errors.New("the replica is behind"), err)
	})
	return errors.Join(err, stopped)
}

func (s server) applierError(ctx context.Context) error {
	const lastErrno, lastError = 18, 19              // the same columns on both flavors
	status, _ := s.query(ctx, "SHOW REPLICA STATUS") // the server may be restarting
	if len(status) == 0 || status[0][lastErrno] == "0" {
		return nil
	}
	return fmt.Errorf("%w with error %s: %s", errApplier, status[0][lastErrno], status[0][lastError])
}

// rejected reports whether err is the server's answer to a statement, and not a failure to get one.
func rejected(err error) bool { return mysqltest.ErrorNumber(err) != 0 }
