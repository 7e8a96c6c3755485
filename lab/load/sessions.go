package load

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/go-sql-driver/mysql"

	"ha/internal/wait"
)

// ErrDeadlock matches error 1213, with which a router also reports a transaction that was lost in a crash.
var ErrDeadlock error = &mysql.MySQLError{Number: 1213}

// Style is the way in which a writer of [Sessions] inserts its rows.
type Style int

// The styles.
const (
	Autocommit  Style = iota
	Prepared          // one prepared statement for the whole session
	Variable          // the writer's number comes from a user variable
	Transaction       // two rows in each transaction, with the numbers Seq and -Seq
)

// Styles lists all styles.
var Styles = []Style{Autocommit, Prepared, Variable, Transaction}

// Sessions is a load for proxies. Each writer keeps its session until it gets an error other than a deadlock, and never
// repeats a statement. No key of the table prevents a duplicate, so a statement that a proxy repeats leaves a second row.
type Sessions struct {
	mu         sync.Mutex
	writers    []writer // indexed by Row.Writer
	acked      []Row
	rolledBack []Row // answered with error 1213
	broken     int
}

type writer struct {
	style Style
	wrote time.Time // when its last acknowledged row was sent
	err   error     // its last error
}

// NewSessions creates the table through db.
func NewSessions(ctx context.Context, db *sql.DB) (*Sessions, error) {
	_, err := db.ExecContext(ctx, "CREATE TABLE session_rows (id BIGINT AUTO_INCREMENT PRIMARY KEY, writer BIGINT, seq BIGINT)")
	return &Sessions{}, err
}

// Write runs one writer until ctx ends. It waits pace between rows, on average.
func (s *Sessions) Write(ctx context.Context, dsn string, style Style, pace time.Duration) {
	s.mu.Lock()
	row := Row{Writer: int64(len(s.writers))}
	s.writers = append(s.writers, writer{style: style})
	s.mu.Unlock()
	for {
		before := row
		err := s.session(ctx, dsn, style, pace, &row)
		if ctx.Err() != nil {
			return
		}
		s.mu.Lock()
		s.writers[row.Writer].err = err
		if row != before {
			s.broken++
		}
		s.mu.Unlock()
		wait.Sleep(ctx, 50*time.Millisecond)
	}
}

// session writes the rows after row until the first error.
func (s *Sessions) session(ctx context.Context, dsn string, style Style, pace time.Duration, row *Row) error {
	db, err := sql.Open("mysql", dsn)
	if err != nil {
		return err
	}
	defer db.Close()
	c, err := db.Conn(ctx) // unlike db, c never retries on another connection
	if err != nil {
		return err
	}
	defer c.Close()
	insert, err := style.prepare(ctx, c, row.Writer)
	if err != nil {
		return err
	}
	for wait.Sleep(ctx, rand.N(2*pace+1)) {
		row.Seq++
		sent := time.Now()
		err := insert(row.Seq)
		if err != nil && !errors.Is(err, ErrDeadlock) {
			return err
		}
		s.mu.Lock()
		if err == nil {
			s.acked, s.writers[row.Writer].wrote = append(s.acked, *row), sent
		} else {
			s.rolledBack, s.writers[row.Writer].err = append(s.rolledBack, *row), err
		}
		s.mu.Unlock()
	}
	return ctx.Err()
}

// prepare sets up a new session, and returns the function that commits one row.
func (style Style) prepare(ctx context.Context, c *sql.Conn, writer int64) (func(seq int64) error, error) {
	insert := func(writer, seq any) string {
		return fmt.Sprintf("INSERT INTO session_rows (writer, seq) VALUES (%v, %v)", writer, seq)
	}
	exec := func(statements ...string) error {
		for _, statement := range statements {
			if _, err := c.ExecContext(ctx, statement); err != nil {
				return err
			}
		}
		return nil
	}
	switch style {
	case Prepared:
		stmt, err := c.PrepareContext(ctx, insert("?", "?")) // closed with the session
		return func(seq int64) error { _, err := stmt.ExecContext(ctx, writer, seq); return err }, err
	case Variable:
		return func(seq int64) error { return exec(insert("@writer", seq)) }, exec(fmt.Sprint("SET @writer = ", writer))
	case Transaction:
		return func(seq int64) error { return exec("BEGIN", insert(writer, seq), insert(writer, -seq), "COMMIT") }, nil
	}
	return func(seq int64) error { return exec(insert(writer, seq)) }, nil
}

// AllWroteSince returns an error unless every writer has sent a row after t that was acknowledged.
func (s *Sessions) AllWroteSince(t time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, w := range s.writers {
		if !w.wrote.After(t) {
			return fmt.Errorf("writer %d does not write; its last error: %s", i, fmt.Sprint(w.err))
		}
	}
	return nil
}

// Counts returns the number of acknowledged commits, and of sessions that ended with an error in a write.
func (s *Sessions) Counts() (acked, broken int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.acked), s.broken
}

// RolledBack returns the number of transactions that got error 1213.
func (s *Sessions) RolledBack() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.rolledBack)
}

// Check returns an error if the primary lacks an acknowledged row, or has a row twice, half of a transaction, a row
// that was reported as rolled back, or one from a session that had lost its variable. The writers may keep running.
func (s *Sessions) Check(ctx context.Context, primary *sql.DB) error {
	s.mu.Lock()
	acked := slices.Clone(s.acked)
	s.mu.Unlock()
	copies, err := countCopies(ctx, primary)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for row, n := range copies {
		switch {
		case row.Writer < 0 || row.Writer >= int64(len(s.writers)):
			return fmt.Errorf("row %+v is from a session that had lost its variable", row)
		case n > 1:
			return fmt.Errorf("row %+v was written %d times", row, n)
		case s.writers[row.Writer].style == Transaction && copies[Row{row.Writer, -row.Seq}] == 0:
			return fmt.Errorf("row %+v is only half of a transaction", row)
		}
	}
	for _, row := range s.rolledBack {
		if copies[row] > 0 {
			return fmt.Errorf("row %+v was committed, but its writer got error 1213", row)
		}
	}
	for _, row := range acked {
		if copies[row] == 0 {
			return fmt.Errorf("acknowledged row %+v is missing", row)
		}
	}
	return nil
}

func countCopies(ctx context.Context, db *sql.DB) (map[Row]int, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	rows, err := db.QueryContext(ctx, "SELECT COALESCE(writer, -1), seq FROM session_rows")
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	copies := map[Row]int{}
	for rows.Next() {
		var row Row
		if err := rows.Scan(&row.Writer, &row.Seq); err != nil {
			return nil, err
		}
		copies[row]++
	}
	return copies, rows.Err()
}
