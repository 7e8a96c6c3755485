package mysql

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
	"time"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

type gtidsPart struct{}

func (gtidsPart) Executed(ctx context.Context, q flavor.Querier) (gtid.Set, error) {
	return flavor.ReadSet(ctx, q, "SELECT @@global.gtid_executed")
}

func (gtidsPart) History(ctx context.Context, q flavor.Querier) (executed, purged gtid.Set, err error) {
	var texts [2]string
	if err = q.One(ctx, []any{&texts[0], &texts[1]}, "SELECT @@global.gtid_executed, @@global.gtid_purged"); err != nil {
		return executed, purged, fmt.Errorf("read gtid_executed and gtid_purged: %w", err)
	}
	if executed, err = gtid.Parse(texts[0]); err == nil {
		purged, err = gtid.Parse(texts[1])
	}
	return executed, purged, err
}

func (gtidsPart) Position(ctx context.Context, q flavor.Querier) (pos flavor.Position, running int, err error) {
	err = q(ctx, func(rows *sql.Rows) error {
		pos, running = flavor.Position{}, 0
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
func (g gtidsPart) Committing(ctx context.Context, q flavor.Querier) (executed, committing gtid.Set, err error) {
	executed, err = g.Executed(ctx, q)
	return executed, committing, err
}

// Interrupted finds nothing, because MySQL's applier has no position apart from gtid_executed.
func (gtidsPart) Interrupted(context.Context, flavor.Querier) (gtid.Set, error) {
	return gtid.Set{}, nil
}

// LogPassed returns nothing, because MySQL logs an empty transaction for each GTID that changes nothing.
func (gtidsPart) LogPassed(context.Context, flavor.Querier) ([]string, error) { return nil, nil }

func (gtidsPart) WaitExecuted(ctx context.Context, q flavor.Querier, set gtid.Set, timeout time.Duration) error {
	return q.One(ctx, []any{new(int)}, "SELECT WAIT_FOR_EXECUTED_GTID_SET(?, ?)", set.String(), timeout.Seconds())
}

func (gtidsPart) AddExecuted(ctx context.Context, exec flavor.Execer, missing gtid.Set) error {
	return exec(ctx, "SET GLOBAL gtid_purged = "+flavor.Quote("+"+missing.String()))
}

func (gtidsPart) CommitEmpty(ctx context.Context, commit flavor.Execer, gtids []string) error {
	var all strings.Builder
	for _, one := range gtids {
		all.WriteString("SET gtid_next = " + flavor.Quote(one) + "; BEGIN; COMMIT; ")
	}
	return commit(ctx, all.String()+"SET gtid_next = 'AUTOMATIC'")
}
