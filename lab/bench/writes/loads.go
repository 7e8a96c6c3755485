package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"time"

	"ha/lab/stage"
)

const (
	row      = "('a row as many have it, of no great length')"
	bulkRows = 3000

	// A dump has several tables, each with statements of about 1 MB, as mysqldump writes them.
	dumpTables, dumpStatements, statementRows = 4, 3, 15000
	dumpRows                                  = dumpTables * dumpStatements * statementRows
)

// finish ends a workload and returns the latencies of its transactions.
type finish func() ([]time.Duration, error)

func (c *column) createTables(ctx context.Context, workloads []string) error {
	for _, statement := range []string{
		"CREATE TABLE app.writes (id BIGINT AUTO_INCREMENT PRIMARY KEY, v VARCHAR(200) NOT NULL)",
		"CREATE TABLE app.counter (id INT PRIMARY KEY, n BIGINT NOT NULL)",
		"INSERT INTO app.counter VALUES (1, 0)",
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

// startLoad returns when the clients have connected. They end by themselves.
func (c *column) startLoad(ctx context.Context, what cell, period time.Duration) (finish, error) {
	switch what.workload {
	case sysbench:
		return c.startSysbench(ctx, what.clients, period)
	case hotRow:
		return c.startClients(ctx, what.clients, repeat("UPDATE counter SET n = n + 1 WHERE id = 1", period))
	case dump:
		return c.startClients(ctx, 1, slices.Values(dumpScript()))
	}
	return c.startClients(ctx, what.clients, repeat("INSERT INTO writes (v) VALUES "+row, period))
}

func repeat(statement string, period time.Duration) iter.Seq[string] {
	return func(yield func(string) bool) {
		for end := time.Now().Add(period); time.Now().Before(end); {
			if !yield(statement) {
				return
			}
		}
	}
}

func dumpScript() []string {
	script := []string{"SET unique_checks = 0, foreign_key_checks = 0"}
	for t := range dumpTables {
		table := fmt.Sprintf("dumped%d", t)
		script = append(script, "DROP TABLE IF EXISTS "+table,
			"CREATE TABLE "+table+" (id INT PRIMARY KEY, k INT NOT NULL, v VARCHAR(200) NOT NULL, KEY (k))", "LOCK TABLES "+table+" WRITE")
		for n := range dumpStatements {
			rows := make([]string, statementRows)
			for i := range rows {
				id := n*statementRows + i
				rows[i] = fmt.Sprintf("(%d,%d,%s", id, id*7919%dumpRows, row[1:])
			}
			script = append(script, "INSERT INTO "+table+" VALUES "+strings.Join(rows, ","))
		}
		script = append(script, "UNLOCK TABLES")
	}
	return script
}

// startClients starts clients that each run the statements.
func (c *column) startClients(ctx context.Context, clients int, statements iter.Seq[string]) (finish, error) {
	db, err := sql.Open("mysql", c.login.DSN())
	if err != nil {
		return nil, err
	}
	var connected, all sync.WaitGroup
	took, errs := make([][]time.Duration, clients), make([]error, clients)
	connected.Add(clients)
	for i := range clients {
		all.Go(func() {
			conn, err := db.Conn(ctx)
			connected.Done()
			if err != nil {
				errs[i] = err
				return
			}
			defer conn.Close()
			connected.Wait()
			for statement := range statements {
				sent := time.Now()
				_, errs[i] = conn.ExecContext(ctx, statement)
				if errs[i] != nil {
					return
				}
				took[i] = append(took[i], time.Since(sent))
			}
		})
	}
	connected.Wait()
	return func() ([]time.Duration, error) {
		defer db.Close()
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
