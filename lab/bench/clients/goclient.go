package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	_ "github.com/go-sql-driver/mysql"

	"ha/lab/load"
)

// goClientArg, followed by a DSN, makes this program the go-sql-driver client.
const goClientArg = "go-client"

// goClient uses a [sql.Conn], because [sql.DB] silently retries on another connection after driver.ErrBadConn.
type goClient struct {
	db     *sql.DB
	conn   *sql.Conn
	insert *sql.Stmt
}

// runGoClient is a client program as described at [session].
func runGoClient(ctx context.Context, dsn string) error {
	db, err := sql.Open("mysql", dsn)
	if err != nil {
		return err
	}
	defer db.Close()
	db.SetMaxIdleConns(0)
	c := goClient{db: db}
	for {
		var attempt int64
		if _, err := fmt.Scanln(&attempt); err != nil {
			return err
		}
		err := c.transact(ctx, attempt)
		if err == nil {
			fmt.Println("ok")
			continue
		}
		if errors.Is(err, load.ErrDeadlock) {
			fmt.Println("deadlock")
			continue
		}
		if c.conn != nil {
			_ = c.conn.Close()
			c.conn = nil
		}
		fmt.Println("error", err)
	}
}

func (c *goClient) transact(ctx context.Context, attempt int64) (err error) {
	if c.conn == nil {
		c.conn, err = c.db.Conn(ctx)
		if err != nil {
			return err
		}
		c.insert, err = c.conn.PrepareContext(ctx, "INSERT INTO attempts (attempt) VALUES (?)")
		if err != nil {
			return err
		}
	}
	// A sql.Tx would prepare the statement again, but it is to outlive switchovers.
	if _, err := c.conn.ExecContext(ctx, "START TRANSACTION"); err != nil {
		return err
	}
	if _, err := c.insert.ExecContext(ctx, attempt); err != nil {
		return err
	}
	fmt.Println("commit")
	_, err = c.conn.ExecContext(ctx, "COMMIT")
	return err
}
