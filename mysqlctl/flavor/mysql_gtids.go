package flavor

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
	"time"

	"ha/mysqlctl/gtid"
)

type mysqlGTIDs struct{}

// ReadSet returns the GTID set that a query selects.
func ReadSet(ctx context.Context, q Querier, query string) (gtid.Set, error) {
	var text string
	if err := q.One(ctx, []any{&text}, query); err != nil {
		return gtid.Set{}, err
	}
	return gtid.Parse(text)
}

func (mysqlGTIDs) Executed(ctx context.Context, q Querier) (gtid.Set, error) {
	return ReadSet(ctx, q, "SELECT @@global.gtid_executed")
}

func (mysqlGTIDs) History(ctx context.Context, q Querier) (executed, purged gtid.Set, err error) {
	var texts [2]string
	if err = q.One(ctx, []any{&texts[0], &texts[1]}, "SELECT @@global.gtid_executed, @@global.gtid_purged"); err != nil {
		return executed, purged, fmt.Errorf("read gtid_executed and gtid_purged: %w", err)
	}
	if executed, err = gtid.Parse(texts[0]); err == nil {
		purged, err = gtid.Parse(texts[1])
	}
	return executed, purged, err
}

func (mysqlGTIDs) Position(ctx context.Context, q Querier) (pos Position, running int, err error) {
	err = q(ctx, func(rows *sql.Rows) error {
		pos, running = Position{}, 0
		for {
			for rows.Next() {
				var kind, text string
				if err := rows.Scan(&kind, &text); err != nil {
					return err
				}
				if kind == "uuid" {
					pos.ServerUUID = text
					continue
				}
				set, err := gtid.Parse(text)
				if err != nil {
					return err
				}
				if kind == "executed" {
					pos.Executed = set
					continue
				}
				pos.Received = pos.Received.Union(set)
				if kind != "OFF" {
					running++
				}
			}
			if !rows.NextResultSet() {
				return rows.Err()
			}
		}
	}, `SELECT SERVICE_STATE, RECEIVED_TRANSACTION_SET FROM performance_schema.replication_connection_status; SELECT 'executed', @@global.gtid_executed UNION ALL SELECT 'uuid', @@global.server_uuid`)
	return pos, running, err
}

// Committing finds nothing, because MySQL adds a GTID to gtid_executed after the commit.
func (g mysqlGTIDs) Committing(ctx context.Context, q Querier) (executed, committing gtid.Set, err error) {
	executed, err = g.Executed(ctx, q)
	return executed, committing, err
}

// LogPassed returns nothing, because MySQL logs an empty transaction for each GTID that changes nothing.
func (mysqlGTIDs) LogPassed(context.Context, Querier) ([]string, error) { return nil, nil }

func (mysqlGTIDs) WaitExecuted(ctx context.Context, q Querier, set gtid.Set, timeout time.Duration) error {
	return q.One(ctx, []any{new(int)}, "SELECT WAIT_FOR_EXECUTED_GTID_SET(?, ?)", set.String(), timeout.Seconds())
}

func (mysqlGTIDs) AddExecuted(ctx context.Context, exec Execer, missing gtid.Set) error {
	return exec(ctx, "SET GLOBAL gtid_purged = "+Quote("+"+missing.String()))
}

func (mysqlGTIDs) CommitEmpty(ctx context.Context, commit Execer, gtids []string) error {
	var all strings.Builder
	for _, one := range gtids {
		all.WriteString("SET gtid_next = " + Quote(one) + "; BEGIN; COMMIT; ")
	}
	return commit(ctx, all.String()+"SET gtid_next = 'AUTOMATIC'")
}
