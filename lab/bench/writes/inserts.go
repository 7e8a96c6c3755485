package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ha/lab/stage"
)

const (
	row      = "('a row as many have it, of no great length')"
	bulkRows = 3000
)

// finish ends a workload and returns the latencies of its transactions.
type finish func() ([]time.Duration, error)

func (c *column) createTables(ctx context.Context, workloads []string) error {
	for _, statement := range []string{
		"CREATE TABLE app.writes (id BIGINT AUTO_INCREMENT PRIMARY KEY, v VARCHAR(200) NOT NULL)",
		"CREATE TABLE app.imported LIKE app.writes",
		"CREATE TABLE app.audit LIKE app.writes",
		// With a trigger, each row is an event of its own in the binary log.
		"CREATE TRIGGER app.audited AFTER INSERT ON app.imported FOR EACH ROW INSERT INTO app.audit (v) VALUES (NEW.v)",
	} {
		if _, err := c.servers[0].db.ExecContext(ctx, statement); err != nil {
			return fmt.Errorf("%s: %w", statement, err)
		}
	}
	if slices.Contains(workloads, sysbench) {
		if _, err := stage.Output(c.sysbench(ctx, "prepare")); err != nil {
			return err
		}
	}
	return c.catchUp(ctx)
}

// startInserts starts clients that insert one row at a time. The commits that end during the warm-up are not recorded.
func (c *column) startInserts(ctx context.Context, clients int, warm time.Duration) (finish, error) {
	db, err := sql.Open("mysql", c.login.DSN())
	if err != nil {
		return nil, err
	}
	var from time.Time
	var stop atomic.Bool
	var connected, all sync.WaitGroup
	begin := make(chan struct{})
	took, errs := make([][]time.Duration, clients), make([]error, clients)
	connected.Add(clients)
	for i := range clients {
		all.Go(func() {
			conn, err := db.Conn(ctx)
			if err == nil {
				defer conn.Close()
			}
			connected.Done()
			<-begin
			for err == nil && !stop.Load() {
				sent := time.Now()
				if _, err = conn.ExecContext(ctx, "INSERT INTO writes (v) VALUES "+row); time.Now().After(from) {
					took[i] = append(took[i], time.Since(sent))
				}
			}
			errs[i] = err
		})
	}
	connected.Wait()
	from = time.Now().Add(warm)
	close(begin)
	return func() ([]time.Duration, error) {
		defer db.Close()
		stop.Store(true)
		all.Wait()
		return slices.Concat(took...), errors.Join(errs...)
	}, nil
}

// insertBulk commits one large transaction, and waits for the replicas, since their lag can delay commits too.
func (c *column) insertBulk(ctx context.Context) error {
	if _, err := c.servers[0].db.ExecContext(ctx, "INSERT INTO app.imported (v) VALUES "+row+strings.Repeat(","+row, bulkRows-1)); err != nil {
		return err
	}
	return c.catchUp(ctx)
}
