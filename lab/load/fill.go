package load

import (
	"context"
	"database/sql"
	"fmt"
)

// fillRow is the size of a row of Fill, in MiB.
const fillRow = 2

// Fill grows the table filler to mib MiB, as data to clone. db must have the schema selected and
// the privilege to set session variables.
func Fill(ctx context.Context, db *sql.DB, mib int) error {
	c, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	// The rows compress well, which keeps the binary logs small. Clones do not include those.
	for _, stmt := range []string{
		"/*!80020 SET SESSION binlog_transaction_compression = ON */", // MariaDB ignores this
		"CREATE TABLE IF NOT EXISTS filler (id INT AUTO_INCREMENT PRIMARY KEY, b LONGBLOB)",
	} {
		if _, err := c.ExecContext(ctx, stmt); err != nil {
			return fmt.Errorf("%s: %w", stmt, err)
		}
	}
	var rows int
	if err := c.QueryRowContext(ctx, "SELECT COUNT(*) FROM filler").Scan(&rows); err != nil {
		return err
	}
	for ; rows*fillRow < mib; rows++ {
		if _, err := c.ExecContext(ctx, fmt.Sprintf("INSERT INTO filler (b) SELECT REPEAT(CHAR(65 + RAND() * 26), %d << 20)", fillRow)); err != nil {
			return fmt.Errorf("fill: %w", err)
		}
	}
	return nil
}

// FillSum is a checksum over the rows of Fill.
func FillSum(ctx context.Context, db *sql.DB) (string, error) {
	var sum string
	err := db.QueryRowContext(ctx, "SELECT CONCAT(COUNT(*), ' ', SUM(CRC32(b))) FROM filler").Scan(&sum)
	return sum, err
}

// FillLog adds mib MiB of 8 KB events to the binary logs of a primary and its replicas, and waits
// for the replicas, with sync_relay_log off meanwhile. The connections must have the schema
// selected and the privilege to set global variables.
func FillLog(ctx context.Context, mib int, primary *sql.DB, replicas ...*sql.DB) error {
	for _, r := range replicas {
		var was string
		if err := r.QueryRowContext(ctx, "SELECT @@global.sync_relay_log").Scan(&was); err != nil {
			return err
		}
		if _, err := r.ExecContext(ctx, "SET GLOBAL sync_relay_log = 0"); err != nil {
			return err
		}
		defer func() { _, _ = r.ExecContext(context.WithoutCancel(ctx), "SET GLOBAL sync_relay_log = "+was) }()
	}
	if _, err := primary.ExecContext(ctx, "CREATE TABLE IF NOT EXISTS logged (id INT AUTO_INCREMENT PRIMARY KEY, v VARCHAR(9000))"); err != nil {
		return fmt.Errorf("fill log: %w", err)
	}
	for ; mib > 0; mib -= 8 {
		if _, err := primary.ExecContext(ctx, `INSERT INTO logged (v)
WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1000) SELECT REPEAT('x', 8000) FROM n`); err != nil {
			return fmt.Errorf("fill log: %w", err)
		}
	}
	for _, r := range replicas {
		if err := AwaitExecuted(ctx, primary, r); err != nil {
			return err
		}
	}
	return nil
}
