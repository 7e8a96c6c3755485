package mysql

import (
	"context"
	"database/sql"
	"net"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

type externalPart struct{ dialect }

func (externalPart) HasGTIDs(ctx context.Context, q flavor.Querier) (has bool, err error) {
	err = q.One(ctx, []any{&has}, "SELECT @@GLOBAL.gtid_mode = 'ON'")
	return has, err
}

func (externalPart) Committed(ctx context.Context, q flavor.Querier) (gtid.Set, error) {
	return flavor.ReadSet(ctx, q, "SELECT @@GLOBAL.gtid_executed")
}

func (externalPart) ActiveSources(ctx context.Context, q flavor.Querier) ([]string, error) {
	return flavor.Collect(ctx, q, func(rows *sql.Rows, address *string) error {
		var host, port string
		err := rows.Scan(&host, &port)
		*address = net.JoinHostPort(host, port)
		return err
	}, "SELECT HOST, PORT FROM performance_schema.replication_connection_configuration c JOIN "+
		"performance_schema.replication_connection_status s USING (CHANNEL_NAME) WHERE s.SERVICE_STATE <> 'OFF' AND HOST <> ''")
}

func (externalPart) ReplicationError(ctx context.Context, q flavor.Querier) (text string, stopped bool) {
	_ = q.One(ctx, []any{&text},
		"SELECT CONCAT(LAST_ERROR_NUMBER, ' ', LAST_ERROR_MESSAGE) FROM performance_schema.replication_applier_status_by_worker WHERE "+
			"LAST_ERROR_NUMBER <> 0 LIMIT 1")
	if text != "" {
		return text, true
	}
	var state string
	_ = q.One(ctx, []any{&state, &text},
		"SELECT SERVICE_STATE, CONCAT(LAST_ERROR_NUMBER, ' ', LAST_ERROR_MESSAGE) FROM performance_schema.replication_connection_status LIMIT 1")
	return text, state == "OFF"
}

// RequiredAcks reads the semi-sync variables under their old and new names, because either plugin may be loaded.
func (externalPart) RequiredAcks(ctx context.Context, q flavor.Querier) (acks, replicas int, err error) {
	for _, word := range []string{"master", "source"} {
		replica := map[string]string{"master": "slave", "source": "replica"}[word]
		var a, r int
		err := q.One(ctx, []any{&a, &r},
			"SELECT COALESCE(SUM(v.VARIABLE_VALUE), 0), COALESCE((SELECT VARIABLE_VALUE FROM performance_schema.global_status WHERE VARIABLE_NAME = ?), 0) "+
				"FROM performance_schema.global_variables e JOIN performance_schema.global_variables v ON v.VARIABLE_NAME = ? WHERE "+
				"e.VARIABLE_NAME = ? AND e.VARIABLE_VALUE = 'ON'",
			"Rpl_semi_sync_"+word+"_clients", "rpl_semi_sync_"+word+"_wait_for_"+replica+"_count", "rpl_semi_sync_"+word+"_enabled")
		if err != nil {
			return 0, 0, err
		}
		if a > 0 {
			return a, r, nil
		}
	}
	return 0, 0, nil
}

func (externalPart) DisableAcks(ctx context.Context, q flavor.Querier, exec flavor.Execer) error {
	for _, name := range []string{"rpl_semi_sync_slave_enabled", "rpl_semi_sync_replica_enabled"} {
		has, err := serverPart{}.HasVariable(ctx, q, name)
		if err == nil && has {
			err = exec(ctx, "SET GLOBAL "+name+" = OFF")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (externalPart) IsReadOnly(ctx context.Context, q flavor.Querier) (is bool, err error) {
	err = q.One(ctx, []any{&is}, "SELECT @@GLOBAL.read_only OR @@GLOBAL.super_read_only")
	return is, err
}

func (d externalPart) ReadOnlyRules() flavor.ReadOnlyRules {
	return flavor.ReadOnlyRules{
		Variable: "super_read_only",
		Durable:  d.atLeast(8, 0, 0),
		Undo:     "RESET PERSIST super_read_only; SET GLOBAL super_read_only=OFF, read_only=OFF",
	}
}

func (externalPart) ExemptAccounts(context.Context, flavor.Querier) ([]string, error) {
	return nil, nil
}

func (d externalPart) MakeReadOnly(ctx context.Context, _ flavor.Querier, exec flavor.Execer) error {
	if d.atLeast(8, 0, 0) {
		return exec(ctx, "SET PERSIST super_read_only = ON")
	}
	return exec(ctx, fenceStatement)
}

func (d externalPart) MakeWritable(ctx context.Context, _ flavor.Querier, exec flavor.Execer) error {
	if d.atLeast(8, 0, 0) {
		if err := exec(ctx, "RESET PERSIST IF EXISTS super_read_only"); err != nil {
			return err
		}
	}
	for _, name := range []string{"super_read_only", "read_only"} {
		if err := exec(ctx, "SET GLOBAL "+name+" = OFF"); err != nil {
			return err
		}
	}
	return nil
}

func (externalPart) CountsApplied(context.Context, flavor.Querier) (bool, error) { return true, nil }

func (externalPart) StartFollowing(ctx context.Context, _ flavor.Querier, exec flavor.Execer, statements ...string) error {
	return exec.Each(ctx, statements...)
}

func (d externalPart) ShowsChanges(variables map[string]string) bool {
	return variables["performance_schema"] == "ON" && d.atLeast(8, 0, 0)
}

func (d externalPart) ValidationOptions() []string {
	if !d.atLeast(8, 0, 16) {
		return nil
	}
	return []string{"--validate-config"}
}

func (externalPart) Applied(context.Context, flavor.Querier) (*flavor.Applied, error) {
	return nil, nil
}

func (externalPart) PositionAt(context.Context, flavor.Querier, string, int64) (gtid.Set, error) {
	return gtid.Set{}, flavor.ErrUnsupported
}

func (externalPart) RecordApplied(gtid.Set, bool) []string { return nil }
