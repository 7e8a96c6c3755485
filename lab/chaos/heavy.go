package main

import (
	"context"
	"database/sql"
	"fmt"
	"sync"
	"time"
)

const (
	// heavyEvery is the pause between two heavy statements.
	heavyEvery = 5 * time.Second
	// heavyTimeout is the client's timeout for a heavy statement.
	heavyTimeout = 30 * time.Second
	// largeRows rows of largeRowSize bytes make one large transaction.
	largeRows    = 250
	largeRowSize = 8000
)

// heavy is a client that sends what is slow to apply and hard to interrupt: large transactions,
// long statements that hold locks, and table rebuilds that keep the replicas' appliers busy.
type heavy struct {
	db *sql.DB

	mu    sync.Mutex
	acked []int // the large transactions that were acknowledged
	long  int   // number of acknowledged long statements
}

func (h *heavy) createTables(ctx context.Context) error {
	for _, statement := range []string{
		"CREATE TABLE large (id INT PRIMARY KEY, batch INT NOT NULL, v BLOB)",
		"CREATE TABLE batches (batch INT PRIMARY KEY)",
		// Each rebuild of this table computes a hash of 2 MB for each row.
		"CREATE TABLE slow (id INT PRIMARY KEY, v CHAR(128) AS (SHA2(REPEAT(LPAD(id, 4, '0'), 500000), 512)) STORED)",
		fmt.Sprintf("INSERT INTO large (id, batch) WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) SELECT i, 0 FROM n",
			largeRows),
		"INSERT INTO slow (id) SELECT id FROM large WHERE id <= 150",
	} {
		if _, err := h.db.ExecContext(ctx, statement); err != nil {
			return fmt.Errorf("create the tables of the heavy load: %w", err)
		}
	}
	return nil
}

// run sends statements until ctx ends. They may fail: the cluster is being broken meanwhile.
func (h *heavy) run(ctx context.Context) {
	long := []string{"UPDATE large SET batch = batch + SLEEP(5) WHERE id = 1", "ALTER TABLE slow FORCE, ALGORITHM=COPY"}
	for batch := 1; ctx.Err() == nil; batch++ {
		if h.writeLarge(ctx, batch) == nil {
			h.mu.Lock()
			h.acked = append(h.acked, batch)
			h.mu.Unlock()
		}
		pause(ctx, heavyEvery)
		if _, err := h.db.ExecContext(ctx, long[batch%len(long)]); err == nil {
			h.mu.Lock()
			h.long++
			h.mu.Unlock()
		}
		pause(ctx, heavyEvery)
	}
}

func (h *heavy) writeLarge(ctx context.Context, batch int) error {
	tx, err := h.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }() // it fails after the commit
	if _, err := tx.ExecContext(ctx, "UPDATE large SET batch = ?, v = REPEAT(RANDOM_BYTES(1000), ?)", batch, largeRowSize/1000); err != nil {
		return err
	}
	if _, err := tx.ExecContext(ctx, "INSERT INTO batches VALUES (?)", batch); err != nil {
		return err
	}
	return tx.Commit()
}

// check fails if the primary lacks a large transaction that was acknowledged.
func (h *heavy) check(ctx context.Context, primary *sql.DB) error {
	h.mu.Lock()
	acked := h.acked
	h.mu.Unlock()
	for _, batch := range acked {
		if err := primary.QueryRowContext(ctx, "SELECT batch FROM batches WHERE batch = ?", batch).Scan(new(int)); err != nil {
			return fmt.Errorf("the acknowledged large transaction %d: %w", batch, err)
		}
	}
	return nil
}

func (h *heavy) String() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return fmt.Sprintf("%d large transactions and %d long statements acknowledged", len(h.acked), h.long)
}
