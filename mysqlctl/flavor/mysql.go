package flavor

import (
	"context"
	"slices"
	"strings"
)

// mysqlFlavor implements [Flavor] for MySQL and Percona Server, from 5.7 on.
type mysqlFlavor struct {
	mysqlServer
	mysqlMonitor
	mysqlGTIDs
	mysqlReplication
	mysqlApplier
	mysqlSemiSync
	mysqlReadOnly
	mysqlSessions
	mysqlAccounts
	mysqlCloning
	mysqlBinlog
	mysqlDiagnostics
	mysqlExternal
	mysqlMemory
}

func newMySQL(d dialect) Flavor {
	return &mysqlFlavor{
		mysqlServer{d}, mysqlMonitor{d}, mysqlGTIDs{}, mysqlReplication{d}, mysqlApplier{d}, mysqlSemiSync{d}, mysqlReadOnly{},
		mysqlSessions{}, mysqlAccounts{d}, mysqlCloning{}, mysqlBinlog{d}, mysqlDiagnostics{d}, mysqlExternal{d}, mysqlMemory{},
	}
}

// inspect returns the dialect with the variables and plugins of a running server.
func (d dialect) inspect(ctx context.Context, q Querier, watched []string) (dialect, error) {
	names := slices.Concat([]string{"read_only", "super_read_only", autoPurge, expireSeconds, expireDays}, watched)
	rows, err := q.Text(ctx, "SELECT VARIABLE_NAME, VARIABLE_VALUE FROM performance_schema.global_variables WHERE VARIABLE_NAME IN ('"+
		strings.Join(names, "', '")+"') OR VARIABLE_NAME LIKE 'rpl_semi_sync%'")
	if err != nil {
		return d, err
	}
	d.variables = make(map[string]bool)
	for _, v := range rows {
		d.variables[strings.ToLower(v[0])] = v[1] == "ON" || v[1] == "OFF"
	}
	plugins, err := Column[string](ctx, q, "SELECT PLUGIN_NAME FROM information_schema.PLUGINS WHERE PLUGIN_STATUS = 'ACTIVE' AND PLUGIN_LIBRARY IS NOT NULL")
	for _, name := range plugins {
		d.sourcePlugin = d.sourcePlugin || strings.HasPrefix(name, "rpl_semi_sync_"+d.source)
		d.replicaPlugin = d.replicaPlugin || strings.HasPrefix(name, "rpl_semi_sync_"+d.replica)
		d.clonePlugin = d.clonePlugin || name == "clone"
	}
	return d, err
}

func (d dialect) selectVariables() string { return SelectVariables(d.variables) }

func (d dialect) globals(sets map[string][]Row) map[string]string { return Globals(sets, d.variables) }
