package state

import (
	"testing"
	"testing/synctest"
	"time"

	"ha/router/sqlscan"
)

func TestStatementsOfALostTransaction(t *testing.T) {
	statements := []string{"DELETE FROM t", "COMMIT", "SAVEPOINT s", "SET autocommit = 1", "TABLE t", "SET @a = (TABLE t)", "BEGIN", "SET a = 1", "ROLLBACK"}
	synctest.Test(t, func(t *testing.T) {
		for name, c := range map[string]struct {
			loss    loss
			refused int // the first of the statements
		}{
			"not reported":       {loss{due: true}, 7},
			"reported at a read": {loss{due: true, refusals: 1}, 4},
			"just reported":      {loss{refusals: 1, refusedAt: time.Now()}, 3},
			"after a pause":      {loss{refusals: 1, refusedAt: time.Now().Add(-time.Second)}, 0},
		} {
			for i, sql := range statements {
				if got := c.loss.refuses(new(sqlscan.Scan([]byte(sql), sqlscan.Mode{}))); got != (i < c.refused) {
					t.Errorf("%s: %s is refused: %v", name, sql, got)
				}
			}
		}
	})
}
