package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"ha/internal/wait"
	"ha/lab/stage"
)

const (
	// concurrency is the number of idle sessions that the router moves at a time.
	concurrency = 16
	// writerRest is an active session's rest between rows.
	writerRest = 20 * time.Millisecond
)

// sessionSet holds connections that database/sql cannot replace.
type sessionSet struct {
	db    *sql.DB
	conns []*sql.Conn
}

// logIn opens n sessions without TLS.
func logIn(ctx context.Context, addr string, n int) (*sessionSet, error) {
	db, err := sql.Open("mysql", stage.App(addr).DSN())
	if err != nil {
		return nil, err
	}
	s := &sessionSet{db, make([]*sql.Conn, n)}
	err = s.each(ctx, func(ctx context.Context, i int) (err error) {
		s.conns[i], err = db.Conn(ctx)
		return err
	})
	if err != nil {
		s.close()
		return nil, fmt.Errorf("log in at %s: %w", addr, err)
	}
	return s, nil
}

func (s *sessionSet) each(ctx context.Context, f func(context.Context, int) error) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(concurrency)
	for i := range s.conns {
		group.Go(func() error {
			if err := f(ctx, i); err != nil {
				return fmt.Errorf("session %d of %d: %w", i+1, len(s.conns), err)
			}
			return nil
		})
	}
	return group.Wait()
}

// check verifies that every session works and is on the primary.
func (s *sessionSet) check(ctx context.Context) error {
	return s.each(ctx, func(ctx context.Context, i int) error {
		return writable(s.conns[i].QueryRowContext(ctx, readOnlyQuery))
	})
}

const readOnlyQuery = "SELECT @@global.read_only"

func writable(row *sql.Row) error {
	var readOnly bool
	if err := row.Scan(&readOnly); err != nil || !readOnly {
		return err
	}
	return errors.New("the server is read-only")
}

// writeDuring inserts rows in all sessions while f runs, and returns the time of the slowest insert.
func (s *sessionSet) writeDuring(ctx context.Context, f func() error) (time.Duration, error) {
	writing, stop := context.WithCancel(ctx)
	slowest, errs := make([]time.Duration, len(s.conns)), make([]error, len(s.conns))
	var writers sync.WaitGroup
	for i, conn := range s.conns {
		writers.Go(func() {
			for wait.Sleep(writing, writerRest) {
				start := time.Now()
				if _, err := conn.ExecContext(ctx, "INSERT INTO writes VALUES ()"); err != nil {
					errs[i] = fmt.Errorf("active session: %w", err)
					return
				}
				slowest[i] = max(slowest[i], time.Since(start))
			}
		})
	}
	err := f()
	stop()
	writers.Wait()
	return slices.Max(slowest), errors.Join(append(errs, err)...)
}

func (s *sessionSet) close() {
	for _, conn := range s.conns {
		if conn != nil {
			_ = conn.Close()
		}
	}
	_ = s.db.Close()
}
