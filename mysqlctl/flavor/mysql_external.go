package flavor

import (
	"context"
	"database/sql"
	"net"

	"ha/mysqlctl/gtid"
)

type mysqlExternal struct{ dialect }

func (mysqlExternal) HasGTIDs(ctx context.Context, q Querier) (has bool, err error) {
	err = q.One(ctx, []any{&has}, "SELECT @@GLOBAL.gtid_mode = 'ON'")
	return has, err
}

func (mysqlExternal) Committed(ctx context.Context, q Querier) (gtid.Set, error) {
	return ReadSet(ctx, q, "SELECT @@GLOBAL.gtid_executed")
}

func (mysqlExternal) ActiveSources(ctx context.Context, q Querier) ([]string, error) {
	return Collect(ctx, q, func(rows *sql.Rows, address *string) error {
		var host, port string
		err := rows.Scan(&host, &port)
		*address = net.JoinHostPort(host, port)
		return err
	}, "SELECT HOST, PORT FROM performance_schema.replication_connection_configuration c JOIN performance_schema.replication_connection_status s USING (CHANNEL_NAME) WHERE s.SERVICE_STATE <> 'OFF' AND HOST <> ''")
}

func (mysqlExternal) ReplicationError(ctx context.Context, q Querier) (text string, stopped bool) {
	_ = q.One(ctx, []any{&text}, "SELECT CONCAT(LAST_ERROR_NUMBER, ' ', LAST_ERROR_MESSAGE) FROM performance_schema.replication_applier_status_by_worker WHERE LAST_ERROR_NUMBER <> 0 LIMIT 1")
	if text != "" {
		return text, true
	}
	var state string
	_ = q.One(ctx, []any{&state, &text}, "SELECT SERVICE_STATE, CONCAT(LAST_ERROR_NUMBER, ' ', LAST_ERROR_MESSAGE) FROM performance_schema.replication_connection_status LIMIT 1")
	return text, state == "OFF"
}

// RequiredAcks reads the semi-sync variables under their old and new names, because either plugin may be loaded.
func (mysqlExternal) RequiredAcks(ctx context.Context, q Querier) (acks, replicas int, err error) {
	for _, word := range []string{"master", "source"} {
		replica := map[string]string{"master": "slave", "source": "replica"}[word]
		var a, r int
		err := q.One(ctx, []any{&a, &r}, "SELECT COALESCE(SUM(v.VARIABLE_VALUE), 0), COALESCE((SELECT VARIABLE_VALUE FROM performance_schema.global_status WHERE VARIABLE_NAME = ?), 0) "+
			"FROM performance_schema.global_variables e JOIN performance_schema.global_variables v ON v.VARIABLE_NAME = ? WHERE e.VARIABLE_NAME = ? AND e.VARIABLE_VALUE = 'ON'",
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

func (mysqlExternal) DisableAcks(ctx context.Context, q Querier, exec Execer) error {
	for _, name := range []string{"rpl_semi_sync_slave_enabled", "rpl_semi_sync_replica_enabled"} {
		has, err := mysqlServer{}.HasVariable(ctx, q, name)
		if err == nil && has {
			err = exec(ctx, "SET GLOBAL "+name+" = OFF")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (mysqlExternal) IsReadOnly(ctx context.Context, q Querier) (is bool, err error) {
	err = q.One(ctx, []any{&is}, "SELECT @@GLOBAL.read_only OR @@GLOBAL.super_read_only")
	return is, err
}

func (d mysqlExternal) ReadOnlyRules() ReadOnlyRules {
	return ReadOnlyRules{Variable: "super_read_only", Durable: d.atLeast(8, 0, 0), Undo: "RESET PERSIST super_read_only; SET GLOBAL super_read_only=OFF, read_only=OFF"}
}

func (mysqlExternal) ExemptAccounts(context.Context, Querier) ([]string, error) { return nil, nil }

func (d mysqlExternal) MakeReadOnly(ctx context.Context, _ Querier, exec Execer) error {
	if d.atLeast(8, 0, 0) {
		return exec(ctx, "SET PERSIST super_read_only = ON")
	}
	return exec(ctx, fenceStatement)
}

func (d mysqlExternal) MakeWritable(ctx context.Context, _ Querier, exec Execer) error {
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

func (mysqlExternal) CountsApplied(context.Context, Querier) (bool, error) { return true, nil }

func (mysqlExternal) StartFollowing(ctx context.Context, _ Querier, exec Execer, statements ...string) error {
	return exec.Each(ctx, statements...)
}

func (d mysqlExternal) ShowsChanges(variables map[string]string) bool {
	return variables["performance_schema"] == "ON" && d.atLeast(8, 0, 0)
}

func (d mysqlExternal) ValidationOptions() []string {
	if !d.atLeast(8, 0, 16) {
		return nil
	}
	return []string{"--validate-config"}
}

func (mysqlExternal) Applied(context.Context, Querier) (*Applied, error) { return nil, nil }

func (mysqlExternal) PositionAt(context.Context, Querier, string, int64) (gtid.Set, error) {
	return gtid.Set{}, ErrUnsupported
}

func (mysqlExternal) RecordApplied(gtid.Set, bool) []string { return nil }
